package settings

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// AuditConfig is about the audit log.
type AuditConfig struct {
	// File is the audit log, one JSON object a line; "-" for standard output, empty for none.
	// It may be moved away at any time, and is then created again.
	File string `koanf:"file"`
	// Pulls logs reads as well.
	Pulls bool `koanf:"pulls"`
	// Journal sends the records to systemd's journal.
	Journal bool `koanf:"journal"`
	// Syslog is HOST or HOST:PORT of a server that gets the records by TLS; empty for none.
	Syslog string `koanf:"syslog"`
	// SyslogCA is a file with the authorities for its certificate; empty for the system's.
	SyslogCA string `koanf:"syslog-ca"`
	// SyslogCert and SyslogKey are the files of a client certificate for it.
	SyslogCert string `koanf:"syslog-cert"`
	SyslogKey  string `koanf:"syslog-key"`
}

// SyslogAddress returns Syslog with a port.
func (c AuditConfig) SyslogAddress() string {
	if _, _, err := net.SplitHostPort(c.Syslog); err != nil {
		return net.JoinHostPort(strings.Trim(c.Syslog, "[]"), "6514")
	}
	return c.Syslog
}

// SyslogTLS reads the files for a connection to that server.
func (c AuditConfig) SyslogTLS() (_ *tls.Config, err error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	config.ServerName, _, _ = net.SplitHostPort(c.SyslogAddress())
	if config.RootCAs, err = OpenAuthorities(c.SyslogCA); err != nil || c.SyslogCert == "" {
		return config, err
	}
	cert, certErr := outside.Read(c.SyslogCert, textfile.Read)
	key, keyErr := outside.Read(c.SyslogKey, textfile.Read)
	pair, err := textfile.KeyPair(cert, key)
	if err := cmp.Or(certErr, keyErr, err); err != nil {
		return nil, fmt.Errorf("use audit.syslog-cert with audit.syslog-key: %w", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

func (c AuditConfig) validate() []error {
	switch {
	case c.Syslog == "" && (c.SyslogCA != "" || c.SyslogCert != "" || c.SyslogKey != ""):
		return []error{errors.New("audit.syslog: no server is given, though files for one are")}
	case c.Syslog != "" && (strings.Contains(c.Syslog, "/") || checkAddress(c.SyslogAddress(), false) != nil):
		return []error{fmt.Errorf("audit.syslog: %q is not HOST or HOST:PORT; records are always sent by TLS", c.Syslog)}
	case (c.SyslogCert == "") != (c.SyslogKey == ""):
		return []error{errors.New("audit.syslog-cert: give both it and audit.syslog-key, or neither")}
	}
	return nil
}
