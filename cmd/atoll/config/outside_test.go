package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/settings"
)

// These texts name nothing that a node opens or connects to.
var namesNothing = strings.Fields(`name token zone registry.trusted-proxies registry.cors-origins registry.tls.issue registry.tls.acme.domains
	registry.tls.acme.email registry.public-url auth.service auth.realm auth.ldap.bind-dn auth.ldap.user-base auth.ldap.user-attribute
	auth.ldap.user-filter auth.ldap.group-base auth.ldap.group-attribute auth.ldap.group-filter auth.ldap.prefix backup.at backup.s3.region
	registry.tls.min-version registry.tls.acme.eab-key-id auth.banner`)

func TestAllThatIsOutsideIsListed(t *testing.T) {
	design := filetest.Read(t, "../../../node/DESIGN.md")
	for _, setting := range Settings() {
		isPath := setting.Kind == input.File || setting.Kind == input.Folders
		mayBeAddress := (setting.Kind == input.Text || setting.Kind == input.List) && !slices.Contains(namesNothing, setting.Key)
		if (isPath || mayBeAddress) && !strings.Contains(design, "`"+setting.Key+"`") {
			t.Errorf("say in node/DESIGN.md how a node does without %s, or add it to namesNothing", setting.Key)
		}
		if !isPath {
			continue
		}
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		AddFlags(flags)
		cfg, err := Load(flags, []string{setting.Environment() + "=/some/path"})
		if !slices.ContainsFunc(cfg.Files(), func(f settings.File) bool { return f.Key == setting.Key && f.Path == "/some/path" }) {
			t.Errorf("Config.Files lacks %s (%v)", setting.Key, err)
		}
	}
}
