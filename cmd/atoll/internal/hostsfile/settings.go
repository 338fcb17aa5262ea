package hostsfile

import (
	"fmt"
	"os"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// Settings are what atoll needs to know of anybody's hosts.toml. Those at the top are for the registry itself.
type Settings struct {
	Server string
	TLS
	// Host has the mirrors by their URLs.
	Host map[string]TLS
}

// TLS is how containerd connects to one host.
type TLS struct {
	// CA is a path or a list of paths, and Client is nil without a client certificate.
	CA, Client any
	SkipVerify bool `toml:"skip_verify"`
}

// Read parses a file.
func Read(path string) (settings Settings, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return settings, err
	}
	if err := toml.Unmarshal(content, &settings); err != nil {
		return settings, fmt.Errorf("%s is no valid TOML: %w", path, err)
	}
	return settings, nil
}

// For returns the settings with which containerd first tries a registry's own host.
func (s Settings) For(host string) TLS {
	for address, settings := range s.Host {
		name, _, _ := strings.Cut(strings.TrimPrefix(address, "https://"), "/")
		if strings.TrimSuffix(name, ":443") == host {
			return settings
		}
	}
	return s.TLS
}

// Any reports whether the settings of any host meet a condition.
func (s Settings) Any(meets func(TLS) bool) bool {
	for _, settings := range s.Host {
		if meets(settings) {
			return true
		}
	}
	return meets(s.TLS)
}

// CAs returns the paths of the CAs.
func (t TLS) CAs() (paths []string) {
	list, isList := t.CA.([]any)
	if !isList {
		list = []any{t.CA}
	}
	for _, entry := range list {
		if path, isPath := entry.(string); isPath {
			paths = append(paths, path)
		}
	}
	return paths
}
