package configfile

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Write returns a file as YAML. Equal files give equal bytes. It fails only for Rules that are no YAML.
func Write(f *File) ([]byte, error) {
	w := &writer{}
	w.comment("", f.Note)
	for _, section := range fieldsOf(reflect.TypeFor[File]()) {
		w.section(section.key, reflect.ValueOf(*f).FieldByIndex(section.Index))
	}
	return w.Bytes(), w.err
}

// indent is one step of indentation.
const indent = "  "

type writer struct {
	bytes.Buffer
	err error
}

// section writes object by object, since the YAML library would hold the events of all of them at once. A section that is empty
// but not nil is written, too: it says that there are to be none.
func (w *writer) section(key string, content reflect.Value) {
	if content.IsZero() {
		return
	}
	if w.Len() > 0 {
		w.WriteByte('\n')
	}
	switch {
	case content.Type() == reflect.TypeFor[Rules]():
		w.rules("", key, Rules(content.String()))
	case content.Kind() != reflect.Map || content.Len() == 0 || content.Type().Elem().Kind() != reflect.Struct:
		w.value("", map[string]any{key: content.Interface()})
	default:
		w.WriteString(key + ":\n")
		names := content.MapKeys()
		slices.SortFunc(names, func(a, b reflect.Value) int { return cmp.Compare(a.String(), b.String()) })
		for _, name := range names {
			w.object(name.String(), content.MapIndex(name).Interface())
		}
	}
}

func (w *writer) object(name string, object any) {
	if note := reflect.ValueOf(object).FieldByName("Note"); note.IsValid() {
		w.comment(indent, note.String())
	}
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
