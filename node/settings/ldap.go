package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/metadata/policy"
)

// LDAPConfig is about people whose names, passwords and groups are in an LDAP directory. It should be the same on all nodes.
type LDAPConfig struct {
	// URL has the servers, ldaps://HOST or ldap://HOST, in the order in which they are tried. With ldap://, TLS is begun on the connection.
	URL []string `koanf:"url"`
	// NoTLS lets passwords pass to ldap:// servers in clear text.
	NoTLS bool `koanf:"no-tls"`
	// OldTLS also accepts TLS 1.0 and 1.1, and ciphers that are no longer recommended.
	OldTLS bool `koanf:"old-tls"`
	// CA is a file with the authorities for the servers' certificates. Default: the system's.
	CA string `koanf:"ca"`
	// BindDN is the entry as which people and groups are looked for; empty for nobody.
	BindDN string `koanf:"bind-dn"`
	// BindPasswordFile has its password. It is read at each login.
	BindPasswordFile string `koanf:"bind-password-file"`
	// UserBase is the entry below which people are.
	UserBase string `koanf:"user-base"`
	// UserAttribute has the name with which somebody logs in. Default: uid.
	UserAttribute string `koanf:"user-attribute"`
	// UserFilter is an LDAP filter that people have to match besides.
	UserFilter string `koanf:"user-filter"`
	// GroupBase is the entry below which groups are; empty for no groups.
	GroupBase string `koanf:"group-base"`
	// GroupAttribute has a group's name. Default: cn.
	GroupAttribute string `koanf:"group-attribute"`
	// GroupFilter is an LDAP filter for the groups of somebody, where {dn} stands for their entry and {name} for their name.
	GroupFilter string `koanf:"group-filter"`
	// Prefix is put before names and groups in policies, see IssuerConfig.Prefix.
	Prefix string `koanf:"prefix"`
}

// texts are the settings that are texts.
func (c *LDAPConfig) texts() []string {
	return []string{
		c.CA, c.BindDN, c.BindPasswordFile, c.UserBase, c.UserAttribute, c.UserFilter, c.GroupBase, c.GroupAttribute, c.GroupFilter, c.Prefix,
	}
}

func (c *LDAPConfig) validate() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if len(c.URL) == 0 {
		if c.NoTLS || c.OldTLS || slices.ContainsFunc(c.texts(), func(text string) bool { return text != "" }) {
			fault("auth.ldap.url: no server given, though other settings of auth.ldap are")
		}
		return faults
	}
	if c.UserBase == "" {
		fault("auth.ldap.user-base: none given: give the base DN of the search for users, like ou=people,dc=example,dc=com")
	}
	if (c.BindDN == "") != (c.BindPasswordFile == "") {
		fault("auth.ldap.bind-dn: it needs auth.ldap.bind-password-file, and the other way round")
	}
	if err := checkPrefix(c.Prefix); err != nil {
		fault("auth.ldap.%w", err)
	}
	if _, err := directory.New(c.config()); err != nil {
		fault("auth.ldap: %w", err)
	}
	return faults
}

// doubts returns the mistakes that release 0.2.0 has accepted.
func (c *LDAPConfig) doubts() []error {
	if c.GroupFilter == "" || personInFilter.MatchString(c.GroupFilter) {
		return nil
	}
	return []error{errors.New("auth.ldap.group-filter: it has no {dn}, {name} or {uid}, so everybody gets the same groups: write it like (member={dn})")}
}

var personInFilter = regexp.MustCompile(`\{(dn|name|uid)\}`)

func (c *LDAPConfig) config() directory.Config {
	return directory.Config{
		Servers: c.URL, Plain: c.NoTLS, OldTLS: c.OldTLS,
		BindDN: c.BindDN, BindPassword: func() (string, error) { return outside.Read(c.BindPasswordFile, textfile.ReadSecret) },
		UserBase: c.UserBase, UserAttribute: c.UserAttribute, UserFilter: c.UserFilter,
		GroupBase: c.GroupBase, GroupAttribute: c.GroupAttribute, GroupFilter: c.GroupFilter, Prefix: c.Prefix,
	}
}

// Open returns the directory, which is not asked yet; nil without one.
func (c *LDAPConfig) Open(log zerolog.Logger) (*directory.Directory, error) {
	return c.OpenOn(dial.Network{}, log)
}

// OpenOn is Open for a directory that is reached on this network. If only files can't be read, it returns the directory with the error,
// and that reads them again when it needs them.
func (c *LDAPConfig) OpenOn(network dial.Network, log zerolog.Logger) (*directory.Directory, error) {
	if len(c.URL) == 0 {
		return nil, nil
	}
	cfg := c.config()
	cfg.Log = log
	cfg.Network = network
	cfg.CA = textfile.AuthoritiesIn(c.CA)
	opened, err := directory.New(cfg)
	if err != nil {
		return nil, fmt.Errorf("auth.ldap: %w", err)
	}
	if _, err := cfg.CA.Pool(nil); err != nil {
		return opened, fmt.Errorf("auth.ldap.ca: %w", err)
	}
	if c.BindPasswordFile != "" {
		if _, err := cfg.BindPassword(); err != nil {
			return opened, fmt.Errorf("auth.ldap.bind-password-file: %w", err)
		}
	}
	return opened, nil
}

// check asks the directory as a login would.
func (c *LDAPConfig) check() error {
	opened, err := c.Open(zerolog.Nop())
	if err != nil || opened == nil {
		return err
	}
	if err := opened.Check(); err != nil {
		return fmt.Errorf("auth.ldap: %w", err)
	}
	return nil
}

// checkPrefix checks what is put before names from elsewhere.
func checkPrefix(prefix string) error {
	if len(prefix) < 2 || !strings.HasSuffix(prefix, ":") || strings.ContainsAny(prefix, "*?") {
		return fmt.Errorf("prefix: %q is not a word that ends with a colon, such as \"sso:\", to tell its users from accounts", prefix)
	}
	return nil
}

// checkPrefixes refuses prefixes by which users from one place could have the names of those from another.
func (c *AuthConfig) checkPrefixes() (faults []error) {
	for i, issuer := range c.Issuers {
		for j, other := range c.Issuers[:i] {
			if overlap(issuer.Prefix, other.Prefix) {
				faults = append(faults, fmt.Errorf("auth.issuers: number %d: prefix %q and that of number %d, %q, overlap: one issuer could impersonate users of the other", i+1, issuer.Prefix, j+1, other.Prefix))
			}
		}
		if len(c.LDAP.URL) > 0 && overlap(policy.FoldCase(issuer.Prefix), policy.FoldCase(c.LDAP.Prefix)) {
			faults = append(faults, errors.New("auth.ldap.prefix: "+c.LDAP.Prefix+" and that of "+issuer.Issuer+", "+issuer.Prefix+", overlap: users of one could impersonate those of the other"))
		}
	}
	return faults
}

func overlap(one, other string) bool {
	return strings.HasPrefix(one, other) || strings.HasPrefix(other, one)
}
