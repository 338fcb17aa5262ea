// Package directory asks an LDAP directory, such as OpenLDAP or Active Directory, whether a password is right, and which groups somebody is in.
package directory

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// Config says how to ask. Zero fields take the defaults.
type Config struct {
	// Servers are URLs, ldaps://HOST or ldap://HOST, in the order in which they are tried.
	Servers []string
	// Plain lets passwords pass in clear text. Otherwise TLS is begun on connections to ldap:// servers (StartTLS).
	Plain bool
	// OldTLS also accepts TLS 1.0 and 1.1, and ciphers that are no longer recommended.
	OldTLS bool
	// Roots verify the servers; nil for the system's.
	Roots *x509.CertPool
	// CA is their file, for when Roots is nil.
	CA *textfile.Authorities
	// BindDN is the entry that searches for people and groups, and BindPassword returns its password. Without one, searches are anonymous.
	BindDN       string
	BindPassword func() (string, error)
	// UserBase is the entry below which people are, and UserAttribute has their names. Default "uid".
	UserBase, UserAttribute string
	// UserFilter is what people match besides; empty for nothing.
	UserFilter string
	// GroupBase is the entry below which groups are, without it nobody is in any, and GroupAttribute has their names. Default "cn".
	GroupBase, GroupAttribute string
	// GroupFilter is what the groups of somebody match: {dn} stands for their entry, {name} for their name, and {uid} for their
	// attribute uid. Default defaultGroupFilter.
	GroupFilter string
	// Prefix is for who uses the names.
	Prefix string
	Log    zerolog.Logger
	// Network makes the connections.
	Network dial.Network
}

// defaultGroupFilter finds groups with the classes groupOfNames, groupOfUniqueNames and posixGroup.
const defaultGroupFilter = "(|(member={dn})(uniqueMember={dn})(memberUid={name}))"

const (
	// RetryPause is how long a server that has failed is not asked.
	RetryPause = 10 * time.Second
	// faultLife is how long a failure is reported unless somebody logs in again.
	faultLife = time.Hour
	// maxNameBytes bounds names that are asked for.
	maxNameBytes = 255
)

// Person is somebody in the directory.
type Person struct {
	Name string
	// DN names the person's entry.
	DN     string
	Groups []string
	// Remark tells the person why groups are missing; empty if none are.
	Remark string
	// Outside is the entry of the primary group if that does not count, since it is not below the group base.
	Outside string
	// GroupSearch says where and how groups were searched for; empty if they were not.
	GroupSearch string
}

// Directory is one directory, on servers with the same content.
type Directory struct {
	cfg     Config
	servers []*server
	now     func() time.Time
	// hasPeople is set once the settings have found somebody.
	hasPeople atomic.Bool
}

// server is one of its servers.
type server struct {
	address *url.URL
	tls     *tls.Config

	mu sync.Mutex // guards what follows
	// failure is why it could not be asked the last time; nil if it could. failed is when.
	failure error
	failed  time.Time
	// rests says that it is left alone for a while: nobody could be asked for. A search that fails may be one person's.
	rests bool
}

// New returns a directory. It asks nothing yet.
func New(cfg Config) (*Directory, error) {
	for _, d := range []struct {
		field  *string
		preset string
	}{{&cfg.UserAttribute, "uid"}, {&cfg.GroupAttribute, "cn"}, {&cfg.GroupFilter, defaultGroupFilter}} {
		*d.field = cmp.Or(*d.field, d.preset)
	}
	if len(cfg.Servers) == 0 {
		return nil, errors.New("no server given")
	}
	d := &Directory{cfg: cfg, now: time.Now}
	for _, text := range cfg.Servers {
		address, err := ParseServer(text)
		if err != nil {
			return nil, err
		}
		secure := &tls.Config{ServerName: address.Hostname(), MinVersion: tls.VersionTLS12}
		if cfg.OldTLS {
			secure = withOldTLS(secure)
		}
		d.servers = append(d.servers, &server{address: address, tls: secure})
	}
	for _, f := range [][2]string{
		{"user-attribute or user-filter", d.userFilter("a")}, {"group-filter", d.groupFilter("cn=a", "a", "a")}, {"group-attribute", "(" + cfg.GroupAttribute + "=*)"},
	} {
		if _, err := ldap.CompileFilter(f[1]); err != nil {
			return nil, fmt.Errorf("%s: the search %s is no LDAP filter, which has parentheses around each condition: %w", f[0], f[1], err)
		}
	}
	return d, nil
}

// ParseServer parses the URL of a server, and completes its port.
func ParseServer(text string) (*url.URL, error) {
	address, err := url.Parse(text)
	switch {
	case err != nil || address.Scheme != "ldap" && address.Scheme != "ldaps" || address.Hostname() == "":
		return nil, fmt.Errorf("%q is not ldaps://HOST or ldap://HOST, with or without a port", text)
	case strings.Trim(address.Path, "/") != "" || address.RawQuery != "" || address.User != nil:
		return nil, fmt.Errorf("%q has more than a host and a port: what to look for has settings of its own", text)
	}
	port := address.Port()
	if port == "" {
		port = map[string]string{"ldap": ldap.DefaultLdapPort, "ldaps": ldap.DefaultLdapsPort}[address.Scheme]
	}
	return &url.URL{Scheme: address.Scheme, Host: net.JoinHostPort(address.Hostname(), port)}, nil
}

// Prefix returns Config.Prefix.
func (d *Directory) Prefix() string { return d.cfg.Prefix }

// LogIn returns who has the name and the password. With ErrWrong it returns the person without groups, too, if somebody has the name. It
// asks the first server that can answer, and fails with ErrUnavailable if none can. Other error: ErrTooManyGroups.
func (d *Directory) LogIn(name, password string) (Person, error) {
	if password == "" { // without a password, LDAP lets everybody in as nobody
		return Person{}, ErrWrong
	}
	return d.askInOrder(name, &password)
}

// Find is LogIn without a password, for operators.
func (d *Directory) Find(name string) (Person, error) { return d.askInOrder(name, nil) }

func (d *Directory) askInOrder(name string, password *string) (Person, error) {
	if name == "" || len(name) > maxNameBytes {
		return Person{}, ErrWrong
	}
	var failures []error
	for _, s := range d.servers {
		if err := s.resting(d.now()); err != nil {
			failures = append(failures, err)
			continue
		}
		who, err := d.ask(s, name, password)
		if password != nil { // What Find sees says little about logins: it may lack the person's own right to read groups.
			d.note(s, name, err)
		}
		if !errors.Is(err, ErrUnavailable) {
			return who, err
		}
		failures = append(failures, err)
	}
	return Person{}, errors.Join(failures...)
}

// note keeps what a login has shown of a server, and logs it.
func (d *Directory) note(s *server, name string, err error) {
	refused := errors.Is(err, ErrWrong)
	switch {
	case errors.Is(err, ErrSettings):
		d.cfg.Log.Warn().Err(err).Str("server", s.address.Host).Msg("the settings of auth.ldap don't fit a server of the directory")
	case errors.Is(err, ErrUnavailable):
		d.cfg.Log.Warn().Err(err).Str("server", s.address.Host).Msg("can't ask a server of the directory")
	case errors.Is(err, ErrTooManyGroups):
		d.cfg.Log.Warn().Err(err).Str("user", name).Msg("somebody can't log in")
		err = nil
	default:
		err = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if refused && !s.rests && errors.Is(s.failure, ErrSettings) {
		return // The mistake may be about groups, which this login did not get to.
	}
	s.failure, s.failed, s.rests = err, d.now(), errors.As(err, new(connectError))
}

// Fault says why nobody from the directory can log in; empty if somebody can, as far as that is known.
func (d *Directory) Fault() string {
	if err := d.fault(); err != nil {
		return err.Error()
	}
	return ""
}

// Outage is Fault unless that is a mistake in the settings.
func (d *Directory) Outage() string {
	if err := d.fault(); err != nil && !errors.Is(err, ErrSettings) {
		return err.Error()
	}
	return ""
}

// Findings has a sentence for the status if Fault is a mistake in the settings. There are no notes.
func (d *Directory) Findings() (problems, notes []string) {
	if err := d.fault(); errors.Is(err, ErrSettings) {
		problems = []string{"users of the directory can't log in at this node, because of a mistake in the settings: " + err.Error()}
	}
	return problems, nil
}

// fault returns the failure of one server if all have failed. It prefers a mistake, which will not pass by itself.
func (d *Directory) fault() (fault error) {
	for _, s := range d.servers {
		s.mu.Lock()
		failure, failed := s.failure, s.failed
		s.mu.Unlock()
		if failure == nil || d.now().Sub(failed) > faultLife {
			return nil
		}
		if !errors.Is(fault, ErrSettings) {
			fault = failure
		}
	}
	return fault
}

// resting returns why a server is not to be asked; nil if it is.
func (s *server) resting(now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rests && now.Sub(s.failed) < RetryPause {
		return s.failure
	}
	return nil
}

// userFilter matches who has a name.
func (d *Directory) userFilter(name string) string { return d.userFilterOf(ldap.EscapeFilter(name)) }

// userFilterOf matches people whose names match a value in the syntax of filters.
func (d *Directory) userFilterOf(value string) string {
	filter := "(" + d.cfg.UserAttribute + "=" + value + ")"
	if d.cfg.UserFilter != "" {
		filter = "(&" + filter + d.cfg.UserFilter + ")"
	}
	return filter
}

// groupFilter matches the groups of somebody.
func (d *Directory) groupFilter(dn, name, uid string) string {
	return fillFilter(d.cfg.GroupFilter, dn, name, uid)
}

// fillFilter puts somebody's entry and names in the places of {dn}, {name} and {uid}.
func fillFilter(filter, dn, name, uid string) string {
	return strings.NewReplacer("{dn}", ldap.EscapeFilter(dn), "{name}", ldap.EscapeFilter(name), "{uid}", ldap.EscapeFilter(uid)).Replace(filter)
}

// nameOf returns an entry's name. Of several it is the one that was asked for, whatever its case.
func nameOf(entry *ldap.Entry, attribute, asked string) string {
	names := entry.GetEqualFoldAttributeValues(attribute)
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, asked) }); i >= 0 {
		return names[i]
	}
	if len(names) == 0 {
		return ""
	}
	return names[0]
}
