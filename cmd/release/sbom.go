package main

import (
	"path"
	"strings"
	"time"

	"github.com/package-url/packageurl-go"
)

const sbomSuffix = "sbom.cdx.json"

// component is one of CycloneDX.
type component struct {
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	URL     string `json:"purl"`
}

func newComponent(kind, modulePath, version string) component {
	namespace, name := path.Split(modulePath)
	url := packageurl.NewPackageURL(packageurl.TypeGolang, strings.TrimSuffix(namespace, "/"), name, version, nil, "")
	return component{Type: kind, Name: modulePath, Version: version, URL: url.ToString()}
}

// addSBOM adds the list of linked modules, as CycloneDX.
func (r *release) addSBOM(modules []*module) {
	var components []component
	for _, m := range modules {
		components = append(components, newComponent("library", m.Path, m.Version))
	}
	r.made[r.name(sbomSuffix)] = encode(map[string]any{
		"bomFormat":   "CycloneDX",
		"specVersion": "1.6",
		"version":     1,
		"metadata": map[string]any{
			"timestamp": r.time.Format(time.RFC3339),
			"component": newComponent("application", "github.com/atollregistry/atoll", r.gitTag()),
		},
		"components": components,
	})
}
