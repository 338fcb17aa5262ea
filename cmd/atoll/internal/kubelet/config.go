package kubelet

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

const (
	configVersion = "kubelet.config.k8s.io/v1"
	configKind    = "CredentialProviderConfig"
	emptyConfig   = "apiVersion: " + configVersion + "\nkind: " + configKind + "\nproviders: []\n"
)

// configFile is a file with credential providers. It is edited as a tree, which keeps comments, and fields that atoll does not know.
type configFile struct {
	path, version string
	document      yaml.Node
	// providers is the list in the document, and names has the name of each of its entries.
	providers *yaml.Node
	names     []string
}

// findConfig reads the kubelet's file or folder. It returns the file in which a provider belongs, and the names of all providers.
func findConfig(path, provider string) (own *configFile, names []string, err error) {
	paths, err := configPaths(path, provider)
	if err != nil {
		return nil, nil, err
	}
	for _, path := range paths {
		file, err := readConfig(path)
		if err != nil {
			return nil, nil, fmt.Errorf("%s can't be read as the kubelet's providers, so correct it or give another --config: %w", path, err)
		}
		for _, name := range file.names {
			if slices.Contains(names, name) {
				return nil, nil, fmt.Errorf("%s has a second provider named %q, with which the kubelet does not start: remove one", path, name)
			}
			names = append(names, name)
		}
		if own == nil || slices.Contains(file.names, provider) {
			own = file
		}
	}
	return own, names, nil
}

// configPaths returns the files that the kubelet reads. The first is the one for a new provider, and may be missing.
func configPaths(path, provider string) ([]string, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, nil
	}
	paths := []string{filepath.Join(path, provider+".yaml")}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		file := filepath.Join(path, entry.Name())
		if !entry.IsDir() && file != paths[0] && slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(file)) {
			paths = append(paths, file)
		}
	}
	return paths, err
}

func readConfig(path string) (*configFile, error) {
	text, err := textfile.ReadText(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	root, err := yamltext.Document(text)
	if err != nil {
		return nil, yamltext.Explain(text, err)
	}
	if root == nil {
		text += emptyConfig
	}
	file := &configFile{path: path}
	if err := yaml.Unmarshal([]byte(text), &file.document); err != nil {
		return nil, err
	}
	type entry struct{ Name string }
	type configuration struct {
		Version   string `yaml:"apiVersion"`
		Kind      string
		Providers []entry
	}
	var config configuration
	if err := file.document.Decode(&config); err != nil {
		return nil, err
	}
	if config.Kind != configKind {
		return nil, fmt.Errorf("its kind is %q instead of %s", config.Kind, configKind)
	}
	file.version = config.Version
	for _, provider := range config.Providers {
		file.names = append(file.names, provider.Name)
	}
	for pair := range slices.Chunk(file.document.Content[0].Content, 2) {
		if pair[0].Value == "providers" && pair[1].Kind == yaml.SequenceNode && len(pair[1].Content) == len(file.names) {
			file.providers = pair[1]
			return file, nil
		}
	}
	return nil, errors.New("its list of providers is missing, or has an empty entry")
}

// put adds a provider, or replaces the one of its name.
func (f *configFile) put(p provider) error {
	if f.version != configVersion {
		return fmt.Errorf("%s has the apiVersion %q, which knows no tokens: change that to %s", f.path, f.version, configVersion)
	}
	entry, err := yamltext.Document(p.entry())
	if err != nil {
		return err
	}
	f.providers.Style = 0 // An empty list is in brackets, and would stay on one line.
	if i := slices.Index(f.names, p.name()); i >= 0 {
		entry.HeadComment = f.providers.Content[i].HeadComment
		f.providers.Content[i] = entry
	} else {
		f.providers.Content = append(f.providers.Content, entry)
	}
	return nil
}

func (f *configFile) encode() ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := encoder.Encode(&f.document); err != nil {
		return nil, err
	}
	var values any
	if err := yaml.Unmarshal(text.Bytes(), &values); err != nil { // The replaced entry may have had an anchor.
		return nil, fmt.Errorf("%s would not be valid with the new entry, so correct it: %w", f.path, err)
	}
	if f.document.Content[0].Style != yaml.FlowStyle {
		return text.Bytes(), nil
	}
	content, err := json.MarshalIndent(values, "", "  ") // The kubelet takes whatever begins with a brace for JSON.
	return append(content, '\n'), err
}
