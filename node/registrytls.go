package node

import (
	"crypto/tls"
	"fmt"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/node/keys/registryca"
	"github.com/atollregistry/atoll/node/settings"
)

// clientTLS returns the TLS configuration for clients; nil for plain HTTP.
func (p *parts) clientTLS(logger zerolog.Logger) (_ *tls.Config, err error) {
	if p.cfg.Registry.PlainHTTP {
		return nil, nil
	}
	settings := p.cfg.Registry.TLS
	switch {
	case len(settings.Issue) > 0:
		p.issuer = &registryca.Issuer{Names: settings.Issue, URL: p.cfg.Registry.URL, Records: p.store, Members: p.members, Now: p.now, Log: logger}
		p.certificates = p.issuer
		p.ready.uncertified = func() bool { return p.issuer.CA() == nil }
	case len(settings.ACME.Domains) > 0:
		if p.acme, err = p.openACME(settings.ACME, logger); err != nil {
			return nil, err
		}
		p.certificates = p.acme
	default:
		certificate, err := certificate.OpenCertificate(settings.Cert, settings.Key, logger)
		if err != nil {
			return nil, err
		}
		p.certificates, p.followed["registry.tls.cert"] = certificate, certificate
	}
	if settings.ClientCA != "" {
		if p.clientAuthority, err = certificate.OpenClientAuthority(settings.ClientCA, logger); p.unlessMember(err) != nil {
			return nil, err
		}
		p.followed["registry.tls.client-ca"] = p.clientAuthority
	}
	if lists := p.logins.revocations; lists != nil {
		lists.Authority = p.clientAuthority
	}
	return certificate.TLSConfigFrom(settings.OldestVersion(), p.certificates, p.clientAuthority), nil
}

func (p *parts) openACME(cfg settings.ACMEConfig, logger zerolog.Logger) (*certificate.ACME, error) {
	ca := textfile.AuthoritiesIn(cfg.CA)
	if _, err := ca.Pool(nil); p.unlessMember(err) != nil {
		return nil, fmt.Errorf("acme.ca: %w", err)
	}
	return certificate.NewACME(certificate.ACMEConfig{
		Directory: cfg.Directory, CA: ca, Domains: cfg.Domains, Email: cfg.Email, Logger: logger, Network: p.network,
		BindingKeyID: cfg.EABKeyID, BindingKeyFile: cfg.EABKeyFile,
	}, p.store), nil
}
