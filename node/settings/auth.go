package settings

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// AuthConfig is about client logins.
type AuthConfig struct {
	// Enabled makes clients log in, with the rights that the cluster's policy grants them.
	// Otherwise everybody may do everything.
	Enabled bool `koanf:"enabled"`
	// EverybodyOperates lets everybody operate the cluster, too. It is for a cluster that
	// somebody tries on their own machine: see Config.validateOpen.
	EverybodyOperates bool `koanf:"everybody-operates"`
	// NoOperateByPassword denies the operate permission to logins by password. It must be the same on all nodes.
	NoOperateByPassword bool `koanf:"no-operate-by-password"`
	// RefusePasswords does the same with RefuseOperators, and refuses those logins altogether with RefuseEverybody.
	RefusePasswords string `koanf:"refuse-passwords"`
	// MinPasswordLength is the least number of characters in a new password. One has at least 8 bytes in any case.
	MinPasswordLength int `koanf:"min-password-length"`
	// SessionLife is how long a new session lasts; 0 for DefaultSessionLife. SessionIdle ends it earlier if it is not used; 0 for never.
	SessionLife time.Duration `koanf:"session-life"`
	SessionIdle time.Duration `koanf:"session-idle"`
	// LogoutAtIssuer has a logout in the web UI end the session at the issuer too.
	LogoutAtIssuer bool `koanf:"logout-at-issuer"`
	// Banner is a text for the login page.
	Banner string `koanf:"banner"`
	// Service is the registry's name in tokens. It must be the same on all nodes.
	Service string `koanf:"service"`
	// Realm is the URL of the token service as clients reach it; empty for /token on the
	// host that the client used.
	Realm string `koanf:"realm"`
	// TokenLife is how long a token is valid.
	TokenLife time.Duration `koanf:"token-life"`
	// RefreshLife is how long a client can get new tokens without its password; 0 to always
	// require it.
	RefreshLife time.Duration `koanf:"refresh-life"`
	// Htpasswd is a file with more users, hashed by bcrypt. It must be the same on all nodes.
	Htpasswd string `koanf:"htpasswd"`
	// Issuers are other services whose OpenID Connect tokens are accepted.
	Issuers []IssuerConfig `koanf:"issuers"`
	// LoginLife is how long such a token is accepted at least, counted from its issue; 0 for
	// no longer than it says.
	LoginLife time.Duration `koanf:"login-life"`
	// LDAP is a directory with more users.
	LDAP LDAPConfig `koanf:"ldap"`
}

// IssuerConfig is one issuer of OpenID Connect tokens.
type IssuerConfig struct {
	// Issuer is the URL in its tokens, under which it has a discovery document.
	Issuer string `koanf:"issuer"`
	// Audience is the audience that its tokens must name. With ClientID it may be empty: then no token counts.
	Audience string `koanf:"audience"`
	// UsernameClaim is the claim with the user's name. Default: sub.
	UsernameClaim string `koanf:"username-claim"`
	// RequiredClaim, NAME=VALUE, is another claim that its tokens must have.
	RequiredClaim string `koanf:"required-claim"`
	// GroupsClaim is the claim with the groups; empty for no groups. Dots lead into nested claims, here and in the two above.
	GroupsClaim string `koanf:"groups-claim"`
	// Prefix is put before its names and groups in policies. It ends with a colon, which no
	// account name has.
	Prefix string `koanf:"prefix"`
	// CA is a file with the authorities for the certificate of the issuer's server. Default:
	// the system's.
	CA string `koanf:"ca"`
	// ClientID is this registry's name at the issuer, so that people can log in there with a browser; empty if they can't.
	ClientID string `koanf:"client-id"`
	// ClientSecretFile has the secret that goes with it, if there is one. It is read at each login.
	ClientSecretFile string `koanf:"client-secret-file"`
	// Scopes are what a login asks for, with spaces between them. Default: openid profile email.
	Scopes string `koanf:"scopes"`
	// Name is the issuer's on the login page. Default: the host of Issuer.
	Name string `koanf:"name"`
}

// Values of AuthConfig.RefusePasswords.
const (
	RefuseNobody    = "nobody"
	RefuseOperators = "operators"
	RefuseEverybody = "everybody"
)

// OperatesByPassword reports whether a password can be enough to operate the cluster.
func (c *AuthConfig) OperatesByPassword() bool {
	return !c.NoOperateByPassword && cmp.Or(c.RefusePasswords, RefuseNobody) == RefuseNobody
}

// DefaultSessionLife is the default of AuthConfig.SessionLife.
const DefaultSessionLife = 12 * time.Hour

const (
	minSessionTime, maxSessionTime = 10 * time.Second, 30 * 24 * time.Hour
	maxBannerBytes                 = 8 << 10
)

// minTokenLife is the lifetime that clients assume.
const minTokenLife = time.Minute

func (c *AuthConfig) validate() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.Service == "" || strings.ContainsAny(c.Service, `"\`) || strings.ContainsFunc(c.Service, func(r rune) bool { return r <= ' ' || r > '~' }) {
		fault("auth.service: %q must consist of visible ASCII characters without quotes or backslashes", c.Service)
	}
	if c.Realm != "" {
		if u, err := url.Parse(c.Realm); err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.User != nil || strings.ContainsAny(c.Realm, "\"\\ ") {
			fault("auth.realm: %q is not an http or https URL", c.Realm)
		}
	}
	if c.TokenLife < minTokenLife {
		fault("auth.token-life: %s is less than %s, the lifetime that clients assume", c.TokenLife, minTokenLife)
	}
	if c.RefreshLife != 0 && (c.RefreshLife < c.TokenLife || c.RefreshLife > metadata.TokenKeyLife) {
		fault("auth.refresh-life: %s is neither 0 nor between auth.token-life and %s, after which the cluster drops the signing key", c.RefreshLife, metadata.TokenKeyLife)
	}
	if c.LoginLife < 0 {
		fault("auth.login-life: %s is negative; 0 accepts tokens for no longer than they say", c.LoginLife)
	}
	seen := make(map[string]bool)
	for i, issuer := range c.Issuers {
		for _, err := range issuer.validate() {
			fault("auth.issuers: number %d: %w", i+1, err)
		}
		if seen[issuer.Issuer] {
			fault("auth.issuers: number %d: %s is listed twice", i+1, issuer.Issuer)
		}
		seen[issuer.Issuer] = true
	}
	return slices.Concat(faults, c.LDAP.validate(), c.checkPrefixes(), c.validateSessions())
}

func (c *AuthConfig) validateSessions() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if !slices.Contains([]string{"", RefuseNobody, RefuseOperators, RefuseEverybody}, c.RefusePasswords) {
		fault("auth.refuse-passwords: %q is not nobody, operators or everybody", c.RefusePasswords)
	}
	if least := c.MinPasswordLength; least != 0 && (least < metadata.MinPasswordBytes || least > metadata.MaxPasswordBytes) {
		fault("auth.min-password-length: %d is not between %d and %d", least, metadata.MinPasswordBytes, metadata.MaxPasswordBytes)
	}
	life := cmp.Or(c.SessionLife, DefaultSessionLife)
	if life < minSessionTime || life > maxSessionTime {
		fault("auth.session-life: %s is not between %s and %s", life, minSessionTime, policy.FormatAge(maxSessionTime))
	}
	if c.SessionIdle != 0 && (c.SessionIdle < minSessionTime || c.SessionIdle > life) {
		fault("auth.session-idle: %s is neither 0 nor between %s and auth.session-life", c.SessionIdle, minSessionTime)
	}
	if len(c.Banner) > maxBannerBytes {
		fault("auth.banner: it has more than %d bytes: shorten it", maxBannerBytes)
	}
	return faults
}

// validateOpen refuses to let everybody operate a cluster that others than the users of this machine can reach.
func (c *Config) validateOpen() error {
	host, _, _ := net.SplitHostPort(c.Registry.Listen) // a wrong address has been reported
	switch {
	case !c.Auth.EverybodyOperates:
		return nil
	case c.Auth.Enabled:
		return errors.New("auth.everybody-operates: auth.enabled is true, so the policy says who operates the cluster: grant the operate permission there")
	case !isLoopback(host):
		return fmt.Errorf("auth.everybody-operates: others can reach %q: set registry.listen to a loopback address, like 127.0.0.1:%d", c.Registry.Listen, DefaultRegistryPort)
	case len(c.Registry.TrustedProxies) > 0:
		return errors.New("auth.everybody-operates: others may come through registry.trusted-proxies: remove one of the two")
	}
	return nil
}

func (c *IssuerConfig) validate() (faults []error) {
	u, err := url.Parse(c.Issuer)
	switch {
	case err != nil || u.Host == "" || (u.Scheme != "https" && u.Scheme != "http"):
		faults = append(faults, fmt.Errorf("issuer: %q is not an https URL", c.Issuer))
	case u.Scheme == "http" && !isLoopback(u.Hostname()):
		faults = append(faults, fmt.Errorf("issuer: %q is plain HTTP, so its keys could be forged on the way: use https", c.Issuer))
	}
	if name, value, found := strings.Cut(c.RequiredClaim, "="); c.RequiredClaim != "" && (!found || name == "" || value == "") {
		faults = append(faults, fmt.Errorf("required-claim: %q is not NAME=VALUE", c.RequiredClaim))
	}
	if claim := login.ClaimToRequire(c.Issuer); claim != "" && c.RequiredClaim == "" {
		faults = append(faults, fmt.Errorf("required-claim: none given: %s issues tokens to anybody, for any audience, and all of them would get the permissions of \"authenticated\": name a claim that only your own tokens have, such as %s", c.Issuer, claim))
	}
	if c.Audience == "" && c.ClientID == "" {
		faults = append(faults, errors.New("audience: none given: tokens meant for other services would be accepted"))
	}
	if c.ClientID == "" && (c.ClientSecretFile != "" || c.Scopes != "" || c.Name != "") {
		faults = append(faults, errors.New("client-id: none given, so that client-secret-file, scopes and name do nothing: people can't log in there with a browser"))
	}
	if err := checkPrefix(c.Prefix); err != nil {
		faults = append(faults, err)
	}
	return faults
}

func isLoopback(host string) bool {
	address := net.ParseIP(host)
	return host == "localhost" || address != nil && address.IsLoopback()
}

// BrowserIssuers are the issuers where people log in with a browser.
func BrowserIssuers(c AuthConfig) (issuers []string) {
	for _, issuer := range c.Issuers {
		if issuer.ClientID != "" {
			issuers = append(issuers, issuer.Issuer)
		}
	}
	return issuers
}

// Rules describes the settings for passwords and sessions, which hold only if all nodes have them.
func (c *AuthConfig) Rules() string {
	return fmt.Sprintf("refuse-passwords %s, min-password-length %d, session-life %v, session-idle %v",
		cmp.Or(c.RefusePasswords, RefuseNobody), c.MinPasswordLength, cmp.Or(c.SessionLife, DefaultSessionLife), c.SessionIdle)
}
