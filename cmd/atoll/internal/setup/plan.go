package setup

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/node/health/debug"
	"github.com/atollregistry/atoll/node/settings"
)

// plan has the settings of a configuration file by key, each as one line of YAML.
type plan map[string]string

// suggest sets a key unless the operator has.
func (p plan) suggest(key, value string) {
	if p[key] == "" {
		p[key] = value
	}
}

func list(items ...string) string {
	var quoted []string
	for _, item := range items {
		quoted = append(quoted, strconv.Quote(item))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// String returns the file.
func (p plan) String() string {
	var file strings.Builder
	file.WriteString("# 'atoll config example' describes all settings.\n")
	for _, setting := range config.Settings() {
		if value := p[setting.Key]; value != "" {
			fmt.Fprintf(&file, "%s: %s\n", setting.Key, value)
		}
	}
	return file.String()
}

// ownKeys describe one machine, so a new node does not take them from a member.
var ownKeys = []string{
	"name", "data", "join", "bootstrap", "token", "token-file", "zone", "witness",
	"capacity", "reserve-bytes", "cache-bytes", "registry.url", "cluster.address",
}

// inherit adds a member's settings. It returns the keys that it can't take, because the member hides their values.
func (p plan) inherit(member map[string]string) (hidden []string) {
	hasCertificate := p.hasCertificate()
	for key, value := range member {
		switch {
		case p[key] != "" || slices.Contains(ownKeys, key):
		case key == "seal-key-file" && strings.Contains(value, "/run/credentials/"): // The unit sets it, and only the service can read it.
		case p["witness"] == "true" && key != "seal-key-file" && !strings.HasPrefix(key, "cluster.") && !strings.HasPrefix(key, "operations."):
		case hasCertificate && strings.HasPrefix(key, "registry.tls.") && !strings.HasPrefix(key, "registry.tls.client-") && key != "registry.tls.min-version":
		case key == "registry.listen" && !isOnEveryMachine(value): // Clients expect one port at all nodes.
			p[key] = strconv.Quote(":" + portOf(strings.Trim(value, `"`)))
		case strings.HasSuffix(key, ".listen") && !isOnEveryMachine(value):
		case strings.Contains(value, debug.Hidden):
			hidden = append(hidden, key)
		default:
			p[key] = value
		}
	}
	slices.Sort(hidden)
	return hidden
}

// isOnEveryMachine reports whether a listen address, in quotes, names no particular machine.
func isOnEveryMachine(listen string) bool {
	return slices.ContainsFunc([]string{`":`, `"0.0.0.0:`, `"[::]:`, `"127.0.0.1:`}, func(host string) bool { return strings.HasPrefix(listen, host) })
}

// hasCertificate reports whether the plan says where the registry's certificate comes from, or that there is none.
func (p plan) hasCertificate() bool {
	return p["registry.tls.cert"] != "" || p["registry.tls.acme.domains"] != "" || p["registry.tls.issue"] != "" || p["registry.plain-http"] == "true"
}

// load returns what a node would read from the file.
func (p plan) load() (cfg settings.Config, err error) {
	err = p.asFile(func(environ []string) error {
		cfg, err = config.Load(noFlags(), environ)
		return err
	})
	return cfg, err
}

// asFile calls read with an environment that names a temporary copy of the file.
func (p plan) asFile(read func(environ []string) error) error {
	file, err := os.CreateTemp("", "atoll-*.yaml")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if _, err := file.WriteString(p.String()); err != nil {
		return err
	}
	return read([]string{config.Variable + "=" + file.Name()})
}

func noFlags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.AddFlags(flags)
	return flags
}

// sealFormat puts a checksum in front of a file. cmd/release does the same with the package's file.
const sealFormat = "# You may edit this file. 'atoll init' and 'atoll join' then keep it, since this checksum differs: %.8x\n%s"

func seal(content string) string {
	return fmt.Sprintf(sealFormat, sha256.Sum256([]byte(content)), content)
}

// isSealed reports whether a file is as atoll or its package wrote it.
func isSealed(file string) bool {
	_, content, _ := strings.Cut(file, "\n")
	return file == seal(content)
}
