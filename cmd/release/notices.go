package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

const noticesFile = "THIRD-PARTY-NOTICES.txt"

var (
	licenceName = regexp.MustCompile(`(?i)licen[cs]e|copying`)
	noticeName  = regexp.MustCompile(`(?i)licen[cs]e|copying|copyright|notice|patents`)
	sourceName  = regexp.MustCompile(`\.(go|sh|py|json|ya?ml)$`)
)

// notices returns the licences and notices of modules as one text.
func notices(modules []*module) ([]byte, error) {
	text := []byte("atoll contains the Go standard library (stdlib) and the Go modules below. These are their licences and notices.\n" +
		"The source of each module is at https://pkg.go.dev/MODULE@VERSION.\n")
	for _, m := range modules {
		files, err := m.noticeFiles()
		if err != nil {
			return nil, fmt.Errorf("read the licence of %s: %w", m.Path, err)
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(files)), isModuleLicence) {
			return nil, fmt.Errorf("%s %s has no licence file in %s, so it can't be distributed: use a copy or version that has one",
				m.Path, m.Version, m.Dir)
		}
		for name, content := range files.sorted() {
			text = fmt.Appendf(text, "\n======== %s %s: %s\n\n%s\n", m.Path, m.Version, name, content)
		}
	}
	return text, nil
}

// isModuleLicence reports whether a file is the licence of a whole module, and not that of a folder in it.
func isModuleLicence(name string) bool {
	return filepath.Dir(name) == "." && licenceName.MatchString(name)
}

// noticeFiles looks beside and above each linked package, since code that a module has copied keeps its own licence.
func (m *module) noticeFiles() (tree, error) {
	var names []string
	for folder := range m.folders {
		entries, err := os.ReadDir(filepath.Join(m.Dir, folder))
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if !entry.IsDir() && noticeName.MatchString(entry.Name()) && !sourceName.MatchString(entry.Name()) {
				names = append(names, filepath.Join(folder, entry.Name()))
			}
		}
	}
	return readTree(m.Dir, names...)
}
