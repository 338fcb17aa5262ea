package serve

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/settings"
)

func TestConfigCheckLooksAsClientsDo(t *testing.T) {
	files, err := identity.MakeRegistryCertificate(t.TempDir(), []string{"registry.example.net", "n1.example.net"})
	if err != nil {
		t.Fatal(err)
	}
	const allow, other = "ALLOW=10.0.0.0/24\n", "https://other.example.net"
	type registry = settings.RegistryConfig
	for name, test := range map[string]struct {
		change       func(*registry)
		helper, want string
	}{
		"all is well":          {helper: allow + "# DATA=/old\r\nDATA = \"/var/lib/atoll/\"\r\n"},
		"another public name":  {change: func(r *registry) { r.PublicURL = other }, want: "is not for other.example.net, but for "},
		"another node name":    {change: func(r *registry) { r.URL = other }, want: "registry.url: clients can't connect"},
		"a proxy ends TLS":     {change: func(r *registry) { r.PublicURL, r.TrustedProxies = other, []string{"10.0.0.7"} }},
		"the operator knows":   {change: func(r *registry) { r.PublicURL, r.Unchecked = other, true }},
		"issued for the name":  {change: func(r *registry) { r.TLS = settings.RegistryTLSConfig{Issue: []string{"registry.example.net"}} }},
		"issued for another":   {change: func(r *registry) { r.TLS = settings.RegistryTLSConfig{Issue: []string{"old"}} }, want: "not in registry.tls.issue"},
		"ordered for another":  {change: func(r *registry) { r.TLS.Cert, r.TLS.ACME.Domains = "", []string{"a.b"} }, want: "not in registry.tls.acme"},
		"another port":         {change: func(r *registry) { r.Listen = ":5000" }, want: "registry.url leads to port 443"},
		"one address":          {change: func(r *registry) { r.Listen = "10.0.0.1:443" }, helper: allow, want: "write :443"},
		"helper for no subnet": {helper: "#" + allow, want: "has no ALLOW"},
		"helper elsewhere":     {helper: allow + "DATA=/srv", want: "write DATA=/var/lib/atoll"},
	} {
		cfg := settings.Config{Data: []string{helperData}, Registry: registry{
			Listen: ":443", PublicURL: "https://registry.example.net", URL: "https://n1.example.net",
			TLS: settings.RegistryTLSConfig{Cert: files.Cert, Key: files.Key},
		}}
		if test.change != nil {
			test.change(&cfg.Registry)
		}
		got := fmt.Sprint(checkCertifiedNames(&cfg.Registry), clientWarnings(&cfg, test.helper))
		if !strings.Contains(got, test.want) || test.want == "" && got != "<nil> []" {
			t.Errorf("%s: got %s, want %q", name, got, test.want)
		}
	}
}
