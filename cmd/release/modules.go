package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// standardLibrary is the name that scanners have for Go's own code.
const standardLibrary = "stdlib"

// module is code of others that is linked into the program.
type module struct {
	Path, Version, Dir string
	// folders has those of its linked packages and all above them, relative to Dir.
	folders map[string]bool
}

// linkedModules returns Go's standard library, and then the modules that the program links on any of the release's platforms.
func (r *release) linkedModules(ctx context.Context) ([]*module, error) {
	settings, err := output(ctx, r.top, nil, "go", "env", "GOVERSION", "GOROOT")
	if err != nil {
		return nil, err
	}
	version, root, _ := strings.Cut(strings.TrimSpace(string(settings)), "\n")
	version = strings.TrimPrefix(version, "go")
	modules := []*module{{Path: standardLibrary, Version: version, Dir: root, folders: map[string]bool{".": true}}}

	byPath := map[string]*module{}
	for _, platform := range r.platforms {
		listed, err := output(ctx, r.top, buildEnv(platform), "go", "list", "-deps", "-json=Dir,Module", "./cmd/atoll")
		if err != nil {
			return nil, err
		}
		if err := addModules(byPath, listed); err != nil {
			return nil, fmt.Errorf("read the packages that go list names for %s: %w", platform, err)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		modules = append(modules, byPath[path])
	}
	return modules, nil
}

// addModules adds those of the packages that 'go list -json' has listed.
func addModules(byPath map[string]*module, listed []byte) error {
	for packages := json.NewDecoder(bytes.NewReader(listed)); packages.More(); {
		var p struct {
			Dir    string
			Module module
		}
		if err := packages.Decode(&p); err != nil {
			return err
		}
		if p.Module.Version == "" { // The package is Go's, or atoll's.
			continue
		}
		if byPath[p.Module.Path] == nil {
			p.Module.folders = map[string]bool{".": true}
			byPath[p.Module.Path] = &p.Module
		}
		folder, err := filepath.Rel(p.Module.Dir, p.Dir)
		if err != nil {
			return err
		}
		for ; folder != "."; folder = filepath.Dir(folder) {
			byPath[p.Module.Path].folders[folder] = true
		}
	}
	return nil
}
