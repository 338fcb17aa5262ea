package settings

import (
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/access/login"
)

// Open returns the issuer, which is not asked yet. It can be used despite an error: it reads its file again when it needs it.
func (c *IssuerConfig) Open() (login.Issuer, error) {
	issuer := login.Issuer{
		URL: c.Issuer, Audience: c.Audience, UsernameClaim: c.UsernameClaim, GroupsClaim: c.GroupsClaim, RequiredClaim: c.RequiredClaim,
		Prefix: c.Prefix, CA: textfile.AuthoritiesIn(c.CA), ClientID: c.ClientID, ClientSecretFile: c.ClientSecretFile, Scopes: c.Scopes, Name: c.Name,
	}
	var err error
	if issuer.Roots, err = issuer.CA.Pool(nil); err != nil {
		return issuer, fmt.Errorf("ca: %w", err)
	}
	return issuer, nil
}

// checkIssuers reads the files of each issuer, and asks it as a login would. An outage is no fault here, since each reload runs this
// check; the status reports it.
func (c *AuthConfig) checkIssuers(ctx context.Context) error {
	var faults []error
	fault := func(what string, err error) {
		if err != nil {
			faults = append(faults, fmt.Errorf("auth.issuers: %s: %w", what, err))
		}
	}
	for _, issuer := range c.Issuers {
		before := len(faults)
		opened, err := issuer.Open()
		fault(issuer.Issuer, err)
		if issuer.ClientSecretFile != "" {
			_, err := outside.Read(issuer.ClientSecretFile, textfile.ReadSecret)
			fault("client-secret-file of "+issuer.Issuer, err)
		}
		if c.Enabled && len(faults) == before && len(issuer.validate()) == 0 {
			if err := opened.Check(ctx); login.IsCertainMistake(err) {
				fault(issuer.Issuer, err)
			}
		}
	}
	return errors.Join(faults...)
}

// IssuerOutages asks the issuers, and returns the failures that Config.Check leaves out. A mistyped host looks like an outage, too.
func (c *AuthConfig) IssuerOutages(ctx context.Context) (outages []error) {
	for _, issuer := range c.Issuers {
		if opened, err := issuer.Open(); err == nil && c.Enabled {
			if err := opened.Check(ctx); err != nil && !login.IsCertainMistake(err) {
				outages = append(outages, fmt.Errorf("auth.issuers: %s can't be used now: %w", issuer.Issuer, err))
			}
		}
	}
	return outages
}
