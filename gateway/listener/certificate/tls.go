package certificate

import (
	"context"
	"crypto/tls"
	"time"

	"golang.org/x/crypto/acme"
)

// Certificates provides the registry's certificate: *Certificate from files, *ACME from an authority.
type Certificates interface {
	// GetCertificate implements the field of tls.Config.
	GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error)
	// NotAfter is when the current certificate expires; zero if there is none yet.
	NotAfter() time.Time
	// Run keeps it up to date until ctx ends.
	Run(ctx context.Context) error
}

// TLSConfig returns the registry's TLS configuration: TLS 1.2 or 1.3, with the default cipher suites of crypto/tls.
// With an authority, clients may present certificates (see ClientAuthority).
//
// HTTP/1.1 is preferred to HTTP/2: it gives each layer a connection of its own, while HTTP/2 sends all layers through
// one, with one congestion window, head-of-line blocking, and its own flow control. Clients that offer only HTTP/2 get
// it.
func TLSConfig(certificates Certificates, authority *ClientAuthority) *tls.Config {
	return TLSConfigFrom(tls.VersionTLS12, certificates, authority)
}

// TLSConfigFrom is TLSConfig with another oldest version.
func TLSConfigFrom(version uint16, certificates Certificates, authority *ClientAuthority) *tls.Config {
	config := &tls.Config{
		MinVersion: version,
		// In order of preference: see crypto/tls.
		NextProtos:     []string{"http/1.1", "h2"},
		GetCertificate: certificates.GetCertificate,
	}
	if _, asked := certificates.(*ACME); asked {
		config.NextProtos = append(config.NextProtos, acme.ALPNProto)
	}
	if authority != nil {
		authority.requestFrom(config)
	}
	return config
}
