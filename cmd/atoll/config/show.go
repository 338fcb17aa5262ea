package config

import (
	"cmp"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/health/debug"
	"github.com/atollregistry/atoll/node/settings"
)

// Sources says by key where settings were given. The others have their defaults.
type Sources map[string]string

// Default is the source of settings that were not given.
const Default = "default"

// Show returns all settings with their sources, without secrets.
func Show(cfg settings.Config, sources Sources) (shown []settings.Shown) {
	_ = cfg.Validate() // for what follows from other settings; faults are Check's matter
	if cfg.Token != "" {
		cfg.Token = debug.Hidden
	}
	var names []string
	for _, header := range cfg.Registry.Headers { // which may be meant for a proxy alone
		name, _, _ := strings.Cut(header, ":")
		names = append(names, name+": "+debug.Hidden)
	}
	cfg.Registry.Headers = names
	values := Values(cfg)
	for _, s := range Settings() {
		one := settings.Shown{Key: s.Key, Source: cmp.Or(sources[s.Key], Default)}
		if values[s.Key] != nil || one.Source != Default || s.Kind == input.Bool {
			one.Value = string(debug.HideSecrets([]byte(s.write(values[s.Key]))))
		}
		shown = append(shown, one)
	}
	return shown
}
