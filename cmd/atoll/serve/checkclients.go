package serve

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/node/settings"
)

// This file finds what would keep clients from a node whose configuration is valid otherwise.

const (
	// helperFile has the settings of the unit atoll-address, which uses helperData unless they name another folder.
	helperFile = "/etc/default/atoll-address"
	helperData = "/var/lib/atoll"
)

// clientURL is a setting that says where clients connect.
type clientURL struct {
	key string
	*url.URL
}

// directURLs returns the settings that lead clients to the registry port itself, as far as the configuration tells.
func directURLs(registry *settings.RegistryConfig) (direct []clientURL) {
	if registry.Unchecked || len(registry.TrustedProxies) > 0 {
		return nil
	}
	for _, setting := range [][2]string{{"registry.public-url", registry.PublicURL}, {"registry.url", registry.URL}} {
		parsed, err := url.Parse(setting[1])
		if err == nil && parsed.Host != "" && (parsed.Scheme == "http") == registry.PlainHTTP {
			direct = append(direct, clientURL{setting[0], parsed})
		}
	}
	return direct
}

// checkCertifiedNames fails if clients would reject the certificate under a name that they use.
func checkCertifiedNames(registry *settings.RegistryConfig) error {
	var faults []error
	for _, direct := range directURLs(registry) {
		if err := checkCertifiedName(registry, direct.Hostname()); err != nil {
			faults = append(faults, fmt.Errorf("%s: clients can't connect, since %w: correct that, or list the proxy that ends TLS in "+
				"registry.trusted-proxies", direct.key, err))
		}
	}
	return errors.Join(faults...)
}

func checkCertifiedName(registry *settings.RegistryConfig, name string) error {
	source := registry.TLS
	isName := func(other string) bool { return strings.EqualFold(other, strings.TrimSuffix(name, ".")) }
	switch {
	case source.Cert != "":
		files, err := certificate.OpenCertificate(source.Cert, source.Key, zerolog.Nop())
		if err != nil {
			return err
		}
		current, _ := files.GetCertificate(nil) // Files that were opened have one.
		return certificate.Check(current.Certificate, name, time.Now())
	case len(source.ACME.Domains) > 0 && !slices.ContainsFunc(source.ACME.Domains, isName):
		return fmt.Errorf("%s is not in registry.tls.acme.domains", name)
	case len(source.Issue) > 0 && !slices.ContainsFunc(source.Issue, isName):
		if own, err := url.Parse(registry.URL); err != nil || own.Hostname() != name { // The cluster adds that name.
			return fmt.Errorf("%s is not in registry.tls.issue", name)
		}
	}
	return nil
}

// clientWarnings returns what is wrong unless the network makes up for it. helper is the content of helperFile; empty if there is none.
func clientWarnings(cfg *settings.Config, helper string) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	listenHost, listenPort, _ := net.SplitHostPort(cfg.Registry.Listen) // It is valid.
	for _, direct := range directURLs(&cfg.Registry) {
		port := cmp.Or(direct.Port(), map[string]string{"http": "80", "https": "443"}[direct.Scheme])
		if port != listenPort && (direct.key == "registry.url" || helper != "") { // Without floating addresses, a balancer has the public one.
			warn("%s leads to port %s, and registry.listen has %s: make them the same, unless something forwards the port", direct.key, port, listenPort)
		}
	}
	if helper == "" {
		return warnings
	}
	if listenHost != "" && !net.ParseIP(listenHost).IsUnspecified() {
		warn("registry.listen names one address, so this node can hold no floating address: write :%s", listenPort)
	}
	if variableIn(helper, "ALLOW") == "" {
		warn("%s has no ALLOW, so the address helper can't start: name the nodes' subnet there", helperFile)
	}
	if folder := cmp.Or(variableIn(helper, "DATA"), helperData); filepath.Clean(folder) != filepath.Clean(cfg.Home()) {
		warn("the address helper looks for the node in %s: write DATA=%s in %s, and restart atoll-address", folder, cfg.Home(), helperFile)
	}
	return warnings
}

// variableIn returns the last value of a variable in an environment file.
func variableIn(file, name string) (value string) {
	for line := range strings.Lines(file) {
		if key, rest, _ := strings.Cut(line, "="); strings.TrimSpace(key) == name {
			value = strings.Trim(strings.TrimSpace(rest), `"'`)
		}
	}
	return value
}
