package clientpath

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// Own is how clients reach this node.
type Own struct {
	Config *settings.Config
	// Certificates is nil for plain HTTP.
	Certificates certificate.Certificates
	// TakesRedirects says that other nodes may send clients to registry.url.
	TakesRedirects bool
	// Floating are the floating addresses at which it accepts connections.
	Floating []string
}

// describe returns the paths for the other nodes to try, and what is wrong with the certificate.
func (o *Own) describe(experience *Experience, now time.Time) (paths []*atoll.ClientPath, certificateFault string) {
	if o.Config.Registry.Unchecked {
		return nil, ""
	}
	var name string
	if o.Certificates != nil {
		name, certificateFault = o.checkCertificate(experience, now)
	}
	return o.paths(name), certificateFault
}

// checkCertificate also returns the name that the certificate must have; empty if that is not known.
func (o *Own) checkCertificate(experience *Experience, now time.Time) (name, fault string) {
	current, err := o.Certificates.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil {
		return "", "it has no certificate for clients yet"
	}
	registry := &o.Config.Registry
	name = Host(registry.PublicURL)
	if name != "" && current.Leaf.VerifyHostname(name) == nil {
		experience.add("name:" + name)
	}
	if len(registry.TrustedProxies) > 0 && !experience.has("name:"+name) { // Clients may see the certificate of a proxy.
		name = ""
	}
	if err := certificate.Check(current.Certificate, name, now); err != nil {
		return name, err.Error() + o.certificateRemedy()
	}
	return name, ""
}

func (o *Own) certificateRemedy() string {
	switch source := o.Config.Registry.TLS; {
	case source.Cert != "":
		return ": replace the files of registry.tls"
	case len(source.Issue) > 0:
		return ": check registry.tls.issue and 'atoll cluster ca registry'"
	}
	return ": check registry.tls.acme"
}

func (o *Own) paths(name string) (paths []*atoll.ClientPath) {
	registry := &o.Config.Registry
	scheme := "https://"
	if registry.PlainHTTP {
		scheme = "http://"
	}
	// Validation has checked both addresses.
	host, port, _ := net.SplitHostPort(registry.Listen)
	clusterHost, _, _ := net.SplitHostPort(o.Config.Cluster.Address)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = clusterHost
	}
	if !isLoopback(host) || isLoopback(clusterHost) { // Otherwise only a proxy on this machine reaches the port.
		paths = append(paths, &atoll.ClientPath{Kind: atoll.ClientPath_KIND_PORT, Url: scheme + net.JoinHostPort(host, port), Name: name})
	}
	if o.TakesRedirects {
		paths = append(paths, &atoll.ClientPath{Kind: atoll.ClientPath_KIND_REDIRECT, Url: strings.TrimRight(registry.URL, "/"), Name: Host(registry.URL)})
	}
	if public, err := url.Parse(registry.PublicURL); err == nil && public.Scheme+"://" == scheme && len(registry.TrustedProxies) == 0 {
		port = cmp.Or(public.Port(), defaultPorts[public.Scheme]) // Clients use this port at every address, whatever the node listens on.
	}
	for _, address := range o.Floating {
		paths = append(paths, &atoll.ClientPath{Kind: atoll.ClientPath_KIND_ADDRESS, Url: scheme + net.JoinHostPort(address, port), Name: name})
	}
	return paths
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
