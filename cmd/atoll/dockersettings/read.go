package dockersettings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/metadata/yamltext"
)

// keys are docker-registry's settings by their paths, such as http.tls.clientcas.0. Paths are in lower case.
type keys map[string]string

// parse reads the text of a config.yml.
func parse(text string) (keys, error) {
	root, err := yamltext.Document(text)
	if err == nil && (root == nil || root.Kind != yaml.MappingNode) {
		err = errors.New("it has no settings in the form KEY: VALUE")
	}
	var values any
	if err == nil {
		err = root.Decode(&values)
	}
	k := keys{}
	k.put("", values)
	if err == nil && k.take("version") == "" {
		err = errors.New("it lacks the line 'version: 0.1': name docker-registry's config.yml")
	}
	for key := range k {
		if err == nil && strings.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) }) {
			err = fmt.Errorf("the key %q has an invisible character", key)
		}
	}
	if err != nil {
		return nil, yamltext.Explain(text, err)
	}
	return k, nil
}

// put adds a value with all that is in it.
func (k keys) put(path string, value any) {
	below := func(name any) string { return strings.TrimPrefix(path+"."+strings.ToLower(fmt.Sprint(name)), ".") }
	switch value := value.(type) {
	case map[string]any:
		for name, part := range value {
			k.put(below(name), part)
		}
	case map[any]any:
		for name, part := range value {
			k.put(below(name), part)
		}
	case []any:
		for i, part := range value {
			k.put(below(i), part)
		}
	case nil:
	default:
		k[path] = fmt.Sprint(value)
	}
}

// fieldNames turns the names that variables have into those of the file, where they differ.
var fieldNames = strings.NewReplacer("_", ".", "filecheckers", "file", "httpcheckers", "http", "tcpcheckers", "tcp", "eventconfig", "events")

// override applies the variables REGISTRY_*. Each replaces all that is below its path, and longer paths come later.
func (k keys) override(environ []string) {
	for _, variable := range slices.Sorted(slices.Values(environ)) {
		name, text, _ := strings.Cut(variable, "=")
		name, ours := strings.CutPrefix(name, "REGISTRY_")
		if !ours || name == "" || name == "CONFIGURATION_PATH" || name == "AUTH_FILE" { // the second is podman's
			continue
		}
		path := fieldNames.Replace(strings.ToLower(name))
		k.takeAll(path)
		k.put(path, valueOf(text))
	}
}

// valueOf reads a variable as YAML, or else as it is.
func valueOf(text string) (value any) {
	if text == "[*]" { // A shell has taken the quotes.
		return "*"
	}
	if root, err := yamltext.Document(text); err != nil || root != nil && root.Decode(&value) != nil {
		return text
	}
	return value
}

func isWithin(key, path string) bool { return key == path || strings.HasPrefix(key, path+".") }

// within returns the keys at or below a path, in order.
func (k keys) within(path string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(k)), func(key string) bool { return !isWithin(key, path) })
}

// children returns the names or numbers right below a path.
func (k keys) children(path string) (names []string) {
	for _, key := range k.within(path) {
		if rest, below := strings.CutPrefix(key, path+"."); below {
			name, _, _ := strings.Cut(rest, ".")
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// take removes a key, and returns its value. What is never taken has no equal.
func (k keys) take(key string) string {
	defer delete(k, key)
	return k[key]
}

// takeAll is take for a list or a section.
func (k keys) takeAll(path string) (values []string) {
	for _, key := range k.within(path) {
		values = append(values, k.take(key))
	}
	return values
}

// isOn reads a switch as YAML 1.1 does.
func isOn(value string) bool {
	return slices.Contains([]string{"true", "yes", "on", "y"}, strings.ToLower(value))
}
