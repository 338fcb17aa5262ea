// Package certificate handles TLS certificates between registry and clients: the registry's own, from files or by ACME,
// and the CA of client certificates.
package certificate

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// Certificate is a certificate and its private key from two PEM files, which may be replaced while in use: new
// connections get the new certificate. Unreadable, mismatched or expired files, and those that every client would
// reject, are ignored.
type Certificate struct {
	*follow.Files
	log               zerolog.Logger
	certFile, keyFile string
	current           atomic.Pointer[tls.Certificate]
	ends              atomic.Pointer[time.Time]
	// cert and key are the contents of the files in use.
	cert, key []byte
}

// OpenCertificate reads a certificate with its chain, and its key. It fails if they cannot be read or do not match.
func OpenCertificate(certFile, keyFile string, logger zerolog.Logger) (*Certificate, error) {
	c := &Certificate{log: logger, certFile: certFile, keyFile: keyFile}
	c.Files = follow.New("certificate", logger, c.load, func(e *zerolog.Event) {
		leaf := c.current.Load().Leaf
		e.Str("cert", c.certFile).Stringer("serial", leaf.SerialNumber).Time("until", leaf.NotAfter)
	})
	if _, err := c.load(); err != nil {
		return nil, err
	}
	return c, nil
}

// GetCertificate implements the field of tls.Config.
func (c *Certificate) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return c.current.Load(), nil
}

// NotAfter is when the current certificate or its issuer expires, whichever is first.
func (c *Certificate) NotAfter() time.Time { return *c.ends.Load() }

// load reads the files and uses what is new in them. It returns an error each time, not once.
func (c *Certificate) load() (changed bool, err error) {
	cert, err := outside.Read(c.certFile, textfile.Read)
	if err != nil {
		return false, fmt.Errorf("read certificate: %w", err)
	}
	key, err := outside.Read(c.keyFile, textfile.Read)
	if err != nil {
		return false, fmt.Errorf("read certificate's key: %w", err)
	}
	if c.cert != nil && bytes.Equal(cert, c.cert) && bytes.Equal(key, c.key) {
		return false, nil
	}
	pair, err := textfile.KeyPair(cert, key)
	if err != nil {
		return false, fmt.Errorf("use certificate %s with key %s: %w", c.certFile, c.keyFile, err)
	}
	now := time.Now()
	ends := pair.Leaf.NotAfter
	if issuer := issuerEnd(pair.Leaf, pair.Certificate[1:]); !issuer.IsZero() && issuer.Before(ends) {
		ends = issuer
	}
	fault, old := certificateFault(pair.Leaf, now), c.current.Load()
	switch {
	case old != nil && now.After(pair.Leaf.NotAfter):
		return false, fmt.Errorf("use certificate %s: it expired at %s", c.certFile, pair.Leaf.NotAfter)
	case old != nil && now.After(ends):
		return false, fmt.Errorf("use certificate %s: its issuer expired at %s", c.certFile, ends)
	case old != nil && fault != "" && certificateFault(old.Leaf, now) == "" && now.Before(old.Leaf.NotAfter):
		return false, fmt.Errorf("use certificate %s: %s", c.certFile, fault)
	case fault != "":
		c.log.Error().Str("cert", c.certFile).Str("fault", fault).Msg("clients will reject the certificate")
	}
	c.cert, c.key = cert, key
	c.ends.Store(&ends)
	c.current.Store(&pair)
	return true, nil
}
