package systemtest

import (
	"path/filepath"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// conformance is the program by which registries show that they keep to the OCI distribution specification. It has no
// releases of its own.
const conformance = "github.com/opencontainers/distribution-spec/conformance@v0.0.0-20260831232431-97274622c111"

// Nothing fails, neither by the released specification nor by the next one, also when the repositories have been
// through it before. Each request goes to the next node.
func TestSystemConformance(t *testing.T) {
	besideOthers(t)
	dir := t.TempDir()
	build(t, "env", "GOBIN="+dir, "go", "install", "-trimpath", "-ldflags=-w", conformance)
	c := startDev(t, t.TempDir())
	// What is pushed must have its blobs: see docs/contributing/protocol-rules.md.
	const unsupported = "Sparse Manifests"
	for _, spec := range []struct {
		version string
		// without are the parts that are not asked for.
		without []string
	}{
		{"stable", []string{"Blob upload cancel", "Manifest put with tag params", unsupported, "Tag Param", "Tag Param sha512"}}, // All but one come with dev.
		{"dev", []string{unsupported}},
	} {
		for range 2 {
			results := t.TempDir()
			command(t, "env", "OCI_VERSION="+spec.version, "OCI_REGISTRY="+c.host(""), "OCI_TLS=disabled", "OCI_RESULTS_DIR="+results, filepath.Join(dir, "conformance"))
			if without := notTested(t, filepath.Join(results, "results.yaml")); !slices.Equal(without, spec.without) {
				t.Errorf("%s: without %q, want only %q", spec.version, without, spec.without)
			}
		}
	}
}

// notTested returns the parts that a run has not passed, in order. It fails the test if there are no results: the
// program ends well without any when it can't begin.
func notTested(t *testing.T, path string) (parts []string) {
	t.Helper()
	content := filetest.ReadBytes(t, path)
	var results struct{ APIs, Data map[string]string }
	if err := yaml.Unmarshal(content, &results); err != nil {
		t.Fatal(err)
	}
	if len(results.APIs) == 0 || len(results.Data) == 0 {
		t.Fatalf("there are no results: %s", content)
	}
	for _, group := range []map[string]string{results.APIs, results.Data} {
		for part, result := range group {
			if result != "Pass" {
				parts = append(parts, part)
			}
		}
	}
	slices.Sort(parts)
	return parts
}
