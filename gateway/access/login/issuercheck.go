package login

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/rs/zerolog"
	"golang.org/x/oauth2"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// maxCheckPause bounds the pause between two checks of an issuer. It is shorter than issuerFaultLife, so that a fault stays in the status.
const maxCheckPause = 4 * time.Minute

// mistake is a failure that an operator has to correct in the issuer's settings. Unlike an outage, it does not end by itself.
type mistake struct {
	// advice says to operators what is wrong and what to do. public is for clients, who need not know hosts and files.
	advice, public string
	// doubtful says that an outage can look the same.
	doubtful bool
}

// IsCertainMistake reports whether an error of Issuer.Check is a mistake in the settings that no outage can explain.
func IsCertainMistake(err error) bool {
	wrong := mistakeIn(err)
	return wrong != nil && !wrong.doubtful
}

func (m *mistake) Error() string { return m.advice }

func mistakef(format string, args ...any) *mistake {
	return &mistake{
		advice: fmt.Sprintf(format, args...),
		public: "the registry's settings for the token's issuer are wrong: 'atoll status' tells its operator what to correct",
	}
}

// mistakeIn returns the mistake that has caused an error; nil if it is none, or if that is not known.
func mistakeIn(err error) *mistake {
	if known, ok := errors.AsType[*mistake](err); ok {
		return known
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return nil // The issuer's operator has to renew it.
	}
	if name, ok := errors.AsType[x509.HostnameError](err); ok {
		return mistakef("its TLS certificate is not for %s: write the issuer in auth.issuers with a host name that the certificate has", name.Host)
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &mistake{
			advice: fmt.Sprintf("its TLS certificate is not trusted (%v): set its ca in auth.issuers to a file with the CA's certificate", untrusted.Err),
			public: "the registry does not trust the TLS certificate of the token's issuer: its operator can set the issuer's ca in auth.issuers",
		}
	}
	if errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, &tls.RecordHeaderError{}) {
		return mistakef("its port does not speak TLS: correct the issuer's URL in auth.issuers")
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && lookup.IsNotFound {
		wrong := mistakef("DNS does not know the host %s: correct the issuer's URL in auth.issuers", lookup.Name)
		wrong.doubtful = true // The name of a container exists only while it runs.
		return wrong
	}
	// Only a 401 is certain to be about the client's credentials (RFC 6749, section 5.2).
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refused.Response != nil && refused.Response.StatusCode == http.StatusUnauthorized &&
		(refused.ErrorCode == "invalid_client" || refused.ErrorCode == "unauthorized_client") {
		return mistakef("it does not accept this registry as a client (%s): correct client-id or client-secret-file in auth.issuers", refused.ErrorCode)
	}
	return nil
}

// Check asks the issuer what a login would ask: for its discovery document and its keys, and whether it accepts the client.
// The error tells a mistake in the settings from an outage.
func (cfg Issuer) Check(ctx context.Context) error {
	cfg.Health = nil
	i := newIssuer(cfg, 0, zerolog.Nop(), time.Now)
	defer i.client.CloseIdleConnections()
	err := i.check(oidc.ClientContext(ctx, i.client))
	if wrong := mistakeIn(err); wrong != nil {
		return wrong
	}
	if err != nil {
		return fmt.Errorf("it can't be reached or does not work at present: %w", err)
	}
	return nil
}

func (i *issuer) check(ctx context.Context) error {
	known, err := i.discover(ctx)
	if err != nil {
		return err
	}
	if err := i.fetch(ctx, known.keys, &struct{}{}); err != nil || i.ClientID == "" {
		return err
	}
	if err := known.checkBrowsers(); err != nil {
		return err
	}
	secret, err := i.clientSecret()
	if err != nil {
		return err
	}
	// An issuer that accepts the client refuses the made-up code instead. No other outcome says anything of the settings.
	_, err = i.oauth(known, "", secret).Exchange(ctx, rand.Text(), oauth2.VerifierOption(oauth2.GenerateVerifier()))
	if wrong := mistakeIn(err); wrong != nil {
		return wrong
	}
	return nil
}

// checkBrowsers fails unless people can log in at the issuer with a browser.
func (p *provider) checkBrowsers() error {
	if p.endpoint.AuthURL == "" || p.endpoint.TokenURL == "" {
		return mistakef("it offers no login with a browser: remove its client-id in auth.issuers, and set an audience for its tokens")
	}
	return nil
}

// clientSecret reads the client's secret; empty for a public client.
func (i *issuer) clientSecret() (string, error) {
	if i.ClientSecretFile == "" {
		return "", nil
	}
	secret, err := outside.Read(i.ClientSecretFile, textfile.ReadSecret)
	if err != nil {
		return "", mistakef("its client-secret-file in auth.issuers can't be read: %v", err)
	}
	return secret, nil
}

// Watch checks the issuer until it passes once or ctx ends, so that Health has a fault before anybody tries to log in. From then on,
// logins keep Health up to date.
func (cfg Issuer) Watch(ctx context.Context) {
	pauses := loop.Backoff{First: IssuerPause, Max: maxCheckPause}
	for pause := pauses.First; ; pause = pauses.Next(pause) {
		err := cfg.Check(ctx)
		if ctx.Err() != nil {
			return
		}
		if cfg.Health.set(err); err == nil {
			return
		}
		if loop.Sleep(ctx, pause) != nil {
			return
		}
	}
}
