package config

import (
	"github.com/atollregistry/atoll/node/settings"
)

// Given returns the settings that have a source, by key, each as one line of YAML.
func Given(cfg settings.Config, sources Sources) map[string]string {
	given := map[string]string{}
	values := Values(cfg)
	for _, s := range Settings() {
		if sources[s.Key] != "" {
			given[s.Key] = s.write(values[s.Key])
		}
	}
	return given
}
