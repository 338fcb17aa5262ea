package configfile

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Write returns a file as YAML. Equal files give equal bytes. It fails only for Rules that are no YAML.
func Write(f *File) ([]byte, error) {
	w := &writer{}
	w.comment("", f.Note)
	if f.Settings != nil {
		w.gap()
		w.value("", map[string]any{"settings": f.Settings})
	}
	if f.Policy != "" {
		w.gap()
		w.rules("", "policy", f.Policy)
	}
	writeAll(w, "projects", f.Projects, func(p Project) string { return p.Note })
	writeAll(w, "users", f.Users, func(u User) string { return u.Note })
	writeAll(w, "robots", f.Robots, func(r Robot) string { return r.Note })
	writeAll(w, "signers", f.Signers, func(s Signer) string { return s.Note })
	writeAll(w, "webhooks", f.Webhooks, func(h Webhook) string { return h.Note })
	writeAll(w, "upstreams", f.Upstreams, func(u Upstream) string { return u.Note })
	writeAll(w, "mirrors", f.Mirrors, func(m Mirror) string { return m.Note })
	writeAll(w, "edge-groups", f.EdgeGroups, func(EdgeGroup) string { return "" })
	return w.Bytes(), w.err
}

// indent is one step of indentation.
const indent = "  "

type writer struct {
	bytes.Buffer
	err error
}

// writeAll writes a section object by object, since the YAML library would hold the events of all of them at once. A section that
// is empty but not nil is written, too: it says that there are to be none.
func writeAll[T any](w *writer, key string, objects map[string]T, note func(T) string) {
	if objects == nil {
		return
	}
	w.gap()
	if len(objects) == 0 {
		w.WriteString(key + ": {}\n")
		return
	}
	w.WriteString(key + ":\n")
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		w.comment(indent, note(objects[name]))
		w.object(name, objects[name])
	}
}

func (w *writer) object(name string, object any) {
	p, isProject := object.(Project)
	if !isProject || p.Rules == "" {
		w.value(indent, map[string]any{name: object})
		return
	}
	rules := p.Rules
	p.Rules, p.Visibility = "", cmp.Or(p.Visibility, "private") // Without any key it would be written as {}.
	w.value(indent, map[string]any{name: p})
	w.rules(indent+indent, "rules", rules)
}

// rules writes their text as it is, since the YAML library would move its comments.
func (w *writer) rules(prefix, key string, rules Rules) {
	text, err := rules.Block()
	if err != nil {
		w.err = fmt.Errorf("%s: %w", key, err)
	}
	if text == "" {
		w.WriteString(prefix + key + ": {}\n")
		return
	}
	w.WriteString(prefix + key + ":\n")
	w.lines(prefix+indent, text)
}

func (w *writer) gap() {
	if w.Len() > 0 {
		w.WriteByte('\n')
	}
}

func (w *writer) comment(prefix, note string) {
	lineEnd := func(r rune) bool { return r < ' ' || r == 0x85 || r == 0x2028 || r == 0x2029 }
	for _, line := range strings.FieldsFunc(note, lineEnd) {
		w.WriteString(prefix + "# " + line + "\n")
	}
}

func (w *writer) value(prefix string, v any) {
	text, err := marshal(v)
	if err != nil {
		w.err = err
	}
	w.lines(prefix, text)
}

func (w *writer) lines(prefix, text string) {
	for line := range strings.Lines(text) {
		if line != "\n" {
			w.WriteString(prefix)
		}
		w.WriteString(line)
	}
}

func marshal(v any) (string, error) {
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(len(indent))
	if err := encoder.Encode(v); err != nil {
		return "", err
	}
	err := encoder.Close()
	return out.String(), err
}

// MarshalYAML writes the text, or else the reference in one line.
func (v Value) MarshalYAML() (any, error) {
	key, place := "file", v.File
	if v.Env != "" {
		key, place = "env", v.Env
	}
	if place == "" {
		return v.Text, nil
	}
	pair := []*yaml.Node{{Kind: yaml.ScalarNode, Value: key}, {Kind: yaml.ScalarNode, Tag: "!!str", Value: place}}
	return &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle, Content: pair}, nil
}

// MarshalYAML writes the reference. It never writes a secret itself.
func (s Secret) MarshalYAML() (any, error) {
	s.Text = Hidden
	return Value(s).MarshalYAML()
}
