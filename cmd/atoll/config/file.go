package config

import (
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// document is a YAML document of a configuration file, with the line of each key and the file's lookalikes.
type document struct {
	values     map[string]any
	lines      map[string]int
	lookalikes []error
	// oddSpace tells of a special space that has become part of a value.
	oddSpace error
}

// Read implements koanf.Provider.
func (d document) Read() (map[string]any, error) { return d.values, nil }

// ReadBytes implements koanf.Provider.
func (d document) ReadBytes() ([]byte, error) { return nil, errors.ErrUnsupported }

// readConfigFile returns the documents of a file. Unreadable ones after the first are doubts, not errors, since the first
// release ignored them.
func readConfigFile(path string) (documents []document, doubts []error, err error) {
	text, err := textfile.ReadText(path)
	if err != nil {
		return nil, nil, fmt.Errorf("read configuration file: %w", err)
	}
	lookalikes := yamltext.Lookalikes(text)
	explain := func(err error) error {
		return fmt.Errorf("read configuration file %s: %w", path, yamltext.Explain(text, err))
	}
	roots, syntaxErr := yamltext.Documents(text)
	for i, root := range roots {
		next := document{lines: map[string]int{}, lookalikes: lookalikes, oddSpace: yamltext.CheckSpaces(root)}
		switch err := next.parse(root); {
		case err == nil:
			documents = append(documents, next)
		case i == 0:
			return nil, nil, explain(err)
		default:
			doubts = append(doubts, explain(err))
		}
	}
	switch {
	case syntaxErr == nil:
		return documents, doubts, nil
	case len(roots) == 0:
		return nil, nil, explain(syntaxErr)
	}
	return documents, append(doubts, explain(syntaxErr)), nil
}

func (d *document) parse(root *yaml.Node) error {
	if root.Tag == "!!null" {
		return nil
	}
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected settings, in the form KEY: VALUE", root.Line)
	}
	d.note("", root, map[string][]**yaml.Node{})
	return root.Decode(&d.values)
}

// note records the lines of keys, and keeps texts as they were written: 010 is the name of a node, not the number 8. YAML
// takes a flat and a nested key for two, so all places of a setting get the value of its last line.
func (d *document) note(prefix string, section *yaml.Node, places map[string][]**yaml.Node) {
	for i := 0; i+1 < len(section.Content); i += 2 {
		key, value := prefix+section.Content[i].Value, section.Content[i+1]
		d.lines[key] = section.Content[i].Line
		switch at := slices.IndexFunc(Settings(), func(s Setting) bool { return s.Key == key }); {
		case value.Kind == yaml.MappingNode:
			d.note(key+".", value, places)
			continue
		case at >= 0 && Settings()[at].Kind.IsText():
			input.AsText(value)
		}
		places[key] = append(places[key], &section.Content[i+1])
		for _, place := range places[key] {
			*place = value
		}
	}
}
