package sbom

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

var (
	musl = Package{"musl", "1.2", "MIT", "pkg:apk/alpine/musl@1.2"}
	zlib = Package{Name: "zlib"}
)

// samples all list musl and zlib, by their format.
var samples = map[string]string{
	"SPDX 2.3": `{"name":"app","files":[{"name":"a"}],"packages":[{"name":"musl","versionInfo":"1.2","licenseConcluded":"NOASSERTION","licenseDeclared":"MIT",
		"externalRefs":[{"referenceType":"cpe23Type","referenceLocator":"cpe"},{"referenceType":"purl","referenceLocator":"pkg:apk/alpine/musl@1.2"}]},
		{"name":"zlib","versionInfo":7,"externalRefs":null}],"spdxVersion":"SPDX-2.3"}`,
	"SPDX 2.2": "\ufeffSPDXVersion: SPDX-2.2\r\nPackageName: musl\r\nPackageVersion: 1.2\nPackageLicenseDeclared: MIT\nExternalRef: PACKAGE-MANAGER purl pkg:apk/alpine/musl@1.2\n\nPackageName: zlib",
	"CycloneDX 1.6": `{"bomFormat":"CycloneDX","specVersion":"1.6","metadata":{"component":{"name":"app"}},"components":[{"type":"file","name":"/etc/motd"},
		{"name":"zlib","components":[{"name":"musl","version":"1.2","purl":"pkg:apk/alpine/musl@1.2","licenses":[{"license":{"id":"MIT"}}]}]}]}`,
	"CycloneDX 1.5": `<?xml version="1.0"?><bom xmlns="http://cyclonedx.org/schema/bom/1.5"><metadata><component><name>app</name></component></metadata><components>
		<component><supplier><name>ann</name></supplier><name>musl</name><version>1.2</version><licenses><license><id>MIT</id></license></licenses><purl>pkg:apk/alpine/musl@1.2</purl></component>
		<component><name>zlib</name></component></components></bom>`,
	"Syft":          `{"artifacts":[{"name":"musl","version":"1.2","purl":"pkg:apk/alpine/musl@1.2","licenses":[{"value":"MIT"}]},{"name":"zlib"}]}`,
	"CycloneDX 1.4": `{"predicate":{"bomFormat":"CycloneDX","specVersion":"1.4","components":[{"name":"musl","version":"1.2","purl":"pkg:apk/alpine/musl@1.2","licenses":[{"expression":"MIT"}]},{"name":"zlib"}]}}`,
}

func TestFormats(t *testing.T) {
	for want, content := range samples {
		var found []Package
		format, err := Read(t.Context(), []byte(content), func(p Package) { found = append(found, p) })
		if err != nil || format != want || !slices.Equal(found, []Package{musl, zlib}) {
			t.Errorf("%s: %q with %q: %v", want, format, found, err)
		}
	}
}

func TestNamesHaveTheirGroup(t *testing.T) {
	const content = `{"bomFormat":"CycloneDX","components":[{"group":"@types","name":"cookie","purl":"pkg:npm/%40types/cookie@0.4.1"},
		{"name":"@types/node","purl":"pkg:npm/%40types/node@20.0.0"},{"name":"cookie","purl":"pkg:npm/cookie@0.4.1"},
		{"group":"org.example","name":"core","purl":"pkg:maven/org.example/core@1?type=jar"},{"group":"debian","name":"wget","purl":"pkg:deb/debian/wget@1"}]}`
	var names []string
	_, err := Read(t.Context(), []byte(content), func(p Package) { names = append(names, p.Name) })
	if want := []string{"@types/cookie", "@types/node", "cookie", "org.example:core", "wget"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("got %q and %v, want %q", names, err, want)
	}
}

func TestWhatIsRefused(t *testing.T) {
	for content, want := range map[string]string{
		"":                     "neither",
		"\x7fELF":              "neither",
		`{"a":1}`:              "neither",
		`<html></html>`:        "neither",
		`{"packages":{"a":1}}`: "neither",
		`{"spdxVersion":"SPDX-2.3","packages":[{"name":"a"}`:                                       "EOF",
		strings.Repeat(`{"components":[`, 5000):                                                    "nested",
		strings.Repeat(`{"predicate":`, 5000):                                                      "nested",
		strings.Repeat(`<a>`, 5000):                                                                "nested",
		`<!DOCTYPE a [<!ENTITY b "c">]><bom xmlns="http://cyclonedx.org/schema/bom/1.5">&b;</bom>`: "entity",
	} {
		if _, err := Read(t.Context(), []byte(content), func(Package) {}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v, want %q", content, err, want)
		}
	}
}

func TestReadingStopsWithItsContext(t *testing.T) {
	for format, content := range samples {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := Read(ctx, []byte(content), func(p Package) { t.Errorf("%s: found %v", format, p) }); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", format, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, content := range samples {
		f.Add(content)
	}
	f.Add("PackageName: " + strings.Repeat("é", maxField))
	f.Add(`{"bomFormat":"CycloneDX","components":[` + strings.Repeat(`{},`, 10_000) + `{}]}`)
	f.Fuzz(func(t *testing.T, content string) {
		alloctest.Limit(t, 500*len(content))
		_, _ = Read(t.Context(), []byte(content), func(p Package) {
			if p.Name == "" || max(len(p.Name), len(p.Version), len(p.License), len(p.URL)) > maxField+len("…") {
				t.Errorf("found %q", p)
			}
		})
	})
}
