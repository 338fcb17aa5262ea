// Package dockersettings translates the configuration of docker-registry, versions 2 and 3, into atoll's. Each key becomes a
// setting or a comment: none is dropped in silence. No secret is repeated.
package dockersettings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// translation is one under way. Its steps take the keys that they know.
type translation struct {
	keys
	settings map[string]any
	// commands are for the running cluster; notes say what differs.
	commands, notes []string
}

// Translate returns a configuration file of atoll for a config.yml and the variables REGISTRY_* in environ.
func Translate(file string, environ []string) (string, error) {
	text, err := textfile.ReadText(file)
	if err != nil {
		return "", fmt.Errorf("read docker-registry's settings: %w", err)
	}
	t := &translation{settings: map[string]any{}, notes: yamltext.DoubtValues(text)}
	if t.keys, err = parse(text); err != nil {
		return "", fmt.Errorf("read %s: %w", file, err)
	}
	t.override(environ)
	// login looks at keys that later steps take.
	for _, step := range []func(){t.login, t.storage, t.ports, t.tls, t.headers, t.log, t.proxy, t.notifications} {
		step()
	}
	for _, key := range slices.Sorted(maps.Keys(t.keys)) {
		t.note(key, whyNot(key))
	}
	return t.print()
}

// set sets one of atoll's settings, unless the value is empty.
func (t *translation) set(key string, value any) {
	if list, is := value.([]string); is && len(list) == 0 || value == "" {
		return
	}
	section, path := t.settings, strings.Split(key, ".")
	for _, name := range path[:len(path)-1] {
		if section[name] == nil {
			section[name] = map[string]any{}
		}
		section = section[name].(map[string]any)
	}
	section[path[len(path)-1]] = value
}

func (t *translation) note(key, text string) { t.notes = append(t.notes, key+": "+text) }

// command adds a command of atoll, quoted for a shell.
func (t *translation) command(words ...string) {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,:/=@"
	var line strings.Builder
	line.WriteString("atoll")
	for _, word := range words {
		if strings.Trim(word, plain) != "" {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		line.WriteString(" " + word)
	}
	t.commands = append(t.commands, line.String())
}

func (t *translation) print() (string, error) {
	var out strings.Builder
	out.WriteString("# For the first node: check it with 'atoll config check FILE --bootstrap'. Others need join and a token.\n")
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(t.settings); err != nil {
		return "", fmt.Errorf("write settings: %w", err)
	}
	comment := func(title string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(&out, "\n# %s\n", title)
		}
		for _, line := range lines {
			fmt.Fprintf(&out, "#   %s\n", strings.Join(strings.Fields(line), " ")) // a line break would end the comment
		}
	}
	comment("Once the cluster runs (fill in the words in capitals):", t.commands)
	comment("What differs, or has no equivalent:", t.notes)
	return out.String(), nil
}
