package directory

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

const (
	// dialTimeout bounds how long a server may take to accept a connection, loginTimeout all that it is asked for one login.
	dialTimeout  = 3 * time.Second
	loginTimeout = 10 * time.Second
	// maxAnswerBytes bounds what a server may send for one login.
	maxAnswerBytes = 16 << 20
)

// connect returns a connection on which people can be looked for. It lives for one login.
func (d *Directory) connect(s *server) (*ldap.Conn, error) {
	conn, err := d.open(s, s.tls)
	if failed, is := errors.AsType[handshakeError](err); is {
		return nil, d.explainHandshake(s, failed.error)
	}
	if err != nil {
		return nil, err
	}
	if err := d.bindSearcher(conn); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// handshakeError says that a server has accepted a connection, but TLS could not begin.
type handshakeError struct{ error }

// open connects, and begins TLS unless the settings forgo it.
func (d *Directory) open(s *server, secure *tls.Config) (*ldap.Conn, error) {
	roots, err := d.cfg.CA.Pool(d.cfg.Roots)
	if err != nil {
		return nil, mistake("read the CAs", err, "correct auth.ldap.ca")
	}
	secure = secure.Clone()
	secure.RootCAs = roots
	plain, err := d.cfg.Network.Within(dialTimeout)(context.Background(), "tcp", s.address.Host)
	if err != nil {
		return nil, unavailable("connect", err)
	}
	if err := plain.SetDeadline(time.Now().Add(loginTimeout)); err != nil {
		plain.Close()
		return nil, unavailable("connect", err)
	}
	var stream net.Conn = &boundedConn{Conn: plain, left: maxAnswerBytes}
	if s.address.Scheme == "ldaps" {
		client := tls.Client(stream, secure)
		if err := client.Handshake(); err != nil {
			plain.Close()
			return nil, handshakeError{err}
		}
		stream = client
	}
	conn := ldap.NewConn(stream, s.address.Scheme == "ldaps")
	conn.SetTimeout(loginTimeout)
	conn.Start()
	if s.address.Scheme == "ldap" && !d.cfg.Plain {
		if err := conn.StartTLS(secure); err != nil {
			conn.Close()
			return nil, handshakeError{err}
		}
	}
	return conn, nil
}

// bindSearcher logs in as the entry that looks for people and groups, if there is one.
func (d *Directory) bindSearcher(conn *ldap.Conn) error {
	if d.cfg.BindDN == "" {
		return nil
	}
	password, err := d.cfg.BindPassword()
	if err != nil {
		return mistake("read the password of "+d.cfg.BindDN, err, "correct auth.ldap.bind-password-file")
	}
	if err := conn.Bind(d.cfg.BindDN, password); err != nil {
		if refused := accountErrorIn(err); refused != nil {
			return mistake("log in as "+d.cfg.BindDN, refused, "this is the entry in auth.ldap.bind-dn")
		}
		return explainRefusal("log in as "+d.cfg.BindDN, err, "correct auth.ldap.bind-dn or the password in auth.ldap.bind-password-file")
	}
	return nil
}

// withOldTLS returns a configuration that also accepts what Go has retired: TLS 1.0 and 1.1, RSA key exchange, 3DES, and CBC with SHA-256.
// RC4 stays out.
func withOldTLS(current *tls.Config) *tls.Config {
	old := current.Clone()
	old.MinVersion, old.CipherSuites = tls.VersionTLS10, nil
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if !strings.Contains(suite.Name, "RC4") {
			old.CipherSuites = append(old.CipherSuites, suite.ID)
		}
	}
	return old
}

// explainHandshake says why TLS could not begin. Old servers often just close the connection, so it tries whether old TLS would work. No
// password is sent for that.
func (d *Directory) explainHandshake(s *server, err error) error {
	what := "begin TLS with " + s.address.Host
	if advice := certificateAdvice(err); advice != "" {
		return mistake(what, err, advice)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) || strings.Contains(err.Error(), "timed out") || strings.Contains(err.Error(), "i/o timeout"):
		return unavailable(what, err)
	case isRefusal(err) && !ldap.IsErrorWithCode(err, ldap.LDAPResultBusy):
		return mistake(what, err, "the server does not offer StartTLS: give it a certificate, or use ldaps:// in auth.ldap.url")
	case errors.As(err, new(tls.RecordHeaderError)):
		return mistake(what, err, "this port does not speak TLS: use ldap:// in auth.ldap.url, or the port for ldaps")
	}
	if !d.cfg.OldTLS {
		if advice := d.oldTLSAdvice(s); advice != "" {
			return mistake(what, err, advice)
		}
	}
	if strings.Contains(err.Error(), "tls: ") {
		return mistake(what, err, "the server wants a client certificate, or shares no TLS version or cipher with atoll: change its TLS settings")
	}
	return unavailable(what, fmt.Errorf("%w; if the server is up, see that the port in auth.ldap.url is the one for %s://", err, s.address.Scheme))
}

// oldTLSAdvice says what to set if a server works with old TLS; empty if it does not.
func (d *Directory) oldTLSAdvice(s *server) string {
	conn, err := d.open(s, withOldTLS(s.tls))
	if err != nil {
		if advice := certificateAdvice(err); advice != "" {
			return "the server has only old TLS versions or ciphers: update it, or set auth.ldap.old-tls; besides, " + advice
		}
		return ""
	}
	defer conn.Close()
	state, _ := conn.TLSConnectionState()
	isRetired := func(suite *tls.CipherSuite) bool { return suite.ID == state.CipherSuite }
	if state.Version >= tls.VersionTLS12 && !slices.ContainsFunc(tls.InsecureCipherSuites(), isRetired) {
		return "" // The first failure has passed.
	}
	return fmt.Sprintf("the server has only old TLS (%s with %s): update it, or set auth.ldap.old-tls",
		tls.VersionName(state.Version), tls.CipherSuiteName(state.CipherSuite))
}

// certificateAdvice says what to do about a server's certificate; empty if the error is about something else. It goes by the text, which
// is all that the LDAP library keeps of an error after StartTLS.
func certificateAdvice(err error) string {
	for _, known := range []struct{ text, advice string }{
		{"insecure algorithm", "give the server a certificate that is signed with SHA-256"},
		{"legacy Common Name", "give the server a certificate that has its name as a subject alternative name"},
		{"unknown authority", "name the CA of the server's certificate in auth.ldap.ca"},
		{"has expired or is not yet valid", "renew the server's certificate, or set this node's clock"},
		{"certificate is valid for", "use a name of the server's certificate in auth.ldap.url"},
		{"doesn't contain any IP SANs", "use a name of the server's certificate in auth.ldap.url"},
		{"x509: ", "give the server another certificate"},
	} {
		if strings.Contains(err.Error(), known.text) {
			return known.advice
		}
	}
	return ""
}

// boundedConn bounds what is read from a connection.
type boundedConn struct {
	net.Conn
	left int
}

var errTooMuch = fmt.Errorf("the server has sent more than %d bytes", maxAnswerBytes)

// Read implements net.Conn.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, errTooMuch
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}
