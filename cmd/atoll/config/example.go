package config

import (
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/node/settings"
)

const exampleHead = `# Settings of an atoll node. To change one, remove the # before its key. Its default is
# the value that it has there, unless its description names one.
#
# Sizes: 64MiB, 10GB. Durations: 30s, 12h, 90d. Lists: [one, two]. Keys may be nested as well.
# Variables (ATOLL_REGISTRY_LISTEN) and flags (--registry-listen) override this file.
# 'atoll config check FILE' finds mistakes; 'atoll config show FILE' tells what is in force.
`

// commentWidth is where comments are wrapped.
const commentWidth = 92

// Example returns a configuration file that describes every setting. Those without a source are commented out. Keys are flat,
// so that each line works by itself.
func Example(cfg settings.Config, sources Sources) string {
	var file strings.Builder
	file.WriteString(exampleHead)
	values, defaults, section := Values(cfg), Values(settings.DefaultConfig()), ""
	for _, s := range Settings() {
		if first, _, nested := strings.Cut(s.Key, "."); nested && first != section {
			section = first
			fmt.Fprintf(&file, "\n\n### %s\n", section)
		}
		fmt.Fprintf(&file, "\n%s\n", comment(s.Usage))
		if sources[s.Key] != "" {
			fmt.Fprintf(&file, "%s: %s\n", s.Key, s.write(values[s.Key]))
		} else {
			fmt.Fprintf(&file, "#%s: %s\n", s.Key, s.write(defaults[s.Key]))
		}
	}
	return file.String()
}

func comment(text string) string {
	lines := []string{"#"}
	for word := range strings.FieldsSeq(text) {
		if len(lines[len(lines)-1])+len(word) >= commentWidth {
			lines = append(lines, "#")
		}
		lines[len(lines)-1] += " " + word
	}
	return strings.Join(lines, "\n")
}
