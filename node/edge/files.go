package edge

import (
	"context"
	"crypto/x509"
	"fmt"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// roots returns nil for the system's.
func (c *Config) roots() (*x509.CertPool, error) {
	if c.CAFile == "" {
		return nil, nil
	}
	text, err := textfile.ReadCA(c.CAFile)
	if err != nil {
		return nil, fmt.Errorf("--ca-file: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("--ca-file %s has no certificate: give a file in PEM", c.CAFile)
	}
	return roots, nil
}

// caFile returns the file from which the client has its roots.
func (p *process) caFile(trusted *x509.CertPool) *follow.Files {
	load := func() (changed bool, err error) {
		roots, err := p.cfg.roots()
		if err != nil || roots.Equal(trusted) {
			return false, err
		}
		trusted = roots
		p.client.Trust(roots)
		return true, nil
	}
	return follow.New("CA", p.cfg.Log, load, func(e *zerolog.Event) { e.Str("file", p.cfg.CAFile) })
}

// followFiles takes replaced files into use until ctx ends.
func (p *process) followFiles(ctx context.Context) {
	for await.Signal(ctx, p.cfg.Reload, follow.Interval) {
		for _, files := range p.followed {
			files.Reload()
		}
	}
}
