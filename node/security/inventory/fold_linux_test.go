package inventory

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/packages"
)

// summary has NAME@VERSION:LAYER for each package, with its owner after a slash.
func summary(contents *packages.Contents) string {
	var words []string
	for _, p := range contents.Packages {
		words = append(words, strings.TrimSuffix(fmt.Sprintf("%s@%s:%s/%s", p.Name, p.FullVersion(), p.Layer, p.Owner), "/"))
	}
	for _, file := range contents.Unread {
		words = append(words, "unread"+file.Path)
	}
	return strings.Join(words, " ")
}

func TestLaterLayers(t *testing.T) {
	t.Parallel()
	base := listOf(t, filetest.Tar("./app/a/package.json", npm("a", "1"), "app/ab/package.json", npm("ab", "1"),
		"lib/b/package.json", npm("b", "1"),
		"var/lib/dpkg/info/node-b:all.list", "/usr/lib/b\n/usr/lib/b/package.json\n"))
	for _, test := range []struct {
		name  string
		layer []string
		want  string
	}{
		{"nothing", nil, "a@1:1 ab@1:1 b@1:1/node-b"},
		{"whiteout of a file", []string{"app/a/.wh.package.json", ""}, "ab@1:1 b@1:1/node-b"},
		{"whiteout of a folder", []string{"app/.wh.a", ""}, "ab@1:1 b@1:1/node-b"},
		{"opaque folder", []string{"app/c/package.json", npm("c", "1"), "app/.wh..wh..opq", ""}, "b@1:1/node-b c@1:2"},
		{"opaque root", []string{".wh..wh..opq", ""}, ""},
		{"link over a folder", []string{"app", "-> elsewhere"}, "b@1:1/node-b"},
		{"file without packages", []string{"app/a/package.json", "{}"}, "ab@1:1 b@1:1/node-b"},
		{"malformed file", []string{"app/a/package.json", "{"}, "ab@1:1 b@1:1/node-b unread/app/a/package.json"},
		{"malformed status", []string{"var/lib/dpkg/status.d/c", "Package: c\nno colon\n"}, "a@1:1 ab@1:1 b@1:1/node-b unread/var/lib/dpkg/status.d/c"},
		{"copy of an owned file", []string{"lib/b/package.json", npm("b", "1")}, "a@1:1 ab@1:1 b@1:1/node-b"},
		{"other version of an owned file", []string{"lib/b/package.json", npm("b", "2")}, "a@1:1 ab@1:1 b@2:2"},
		{"path that climbs", []string{"../../app/a/package.json", npm("a", "2")}, "a@2:2 ab@1:1 b@1:1/node-b"},
		{"hard links", []string{".wh.app", "", ".wh.lib", "", "c/package.json", npm("c", "1"), "d/package.json", "=> c/package.json", "store", npm("e", "1"), "e/package.json", "=> store"},
			"c@1:2 c@1:2 unread/e/package.json"},
	} {
		files, contents := newFolder(nil), &packages.Contents{}
		files.add("1", base.PackageList)
		files.add("2", listOf(t, filetest.Tar(test.layer...)).PackageList)
		if files.fill(contents); summary(contents) != test.want {
			t.Errorf("%s: got %q, want %q", test.name, summary(contents), test.want)
		}
	}
}

func TestEveryTypeIsFound(t *testing.T) {
	t.Parallel()
	samples := strings.TrimSpace(output(t, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/google/osv-scalibr")) + "/extractor/filesystem"
	encoder, _ := zstd.NewWriter(nil)
	contents := fold(t, filetest.Tar("etc/os-release", "-> ../usr/lib/os-release", "usr/lib/os-release",
		"ID=rhel\nVERSION_ID=\"9.1\"\n"), encoder.EncodeAll(filetest.Tar(
		"usr/share/buildinfo/content-sets.json", `{"content_sets":["baseos"]}`,
		"var/lib/dpkg/status.d/libssl3", "Package: libssl3\nSource: openssl (3.0.1-1)\nVersion: 3.0.1-1+b1\nArchitecture: amd64\n",
		"var/lib/dpkg/status.d/libssl3.md5sums", "00  app/package.json\n",
		"lib/apk/db/installed", "P:py3-six\nV:1.16.0-r9\no:six\nF:usr/lib/six-1.16.0.dist-info\nR:METADATA\n\n",
		"var/lib/rpm/Packages", fileAt(t, samples, "os/rpm/testdata/Packages_epoch"),
		"usr/lib/six-1.16.0.dist-info/METADATA", "Name: six\nVersion: 1.16.0\n",
		"app/package.json", npm("@scope/web", "2.0.0"),
		"app/app.war", zipOf("lib/inner.jar", zipOf("META-INF/pom.properties", "groupId=org.example\nartifactId=log-core\nversion=2.14.1\n")),
		"gems/rake.gemspec", "Gem::Specification.new do |s|\n  s.name = \"rake\"\n  s.version = \"13.0.6\"\nend\n",
		"app/app.deps.json", `{"libraries":{"Serilog/3.1.1":{"type":"package"}}}`,
		"app/composer.lock", `{"packages":[{"name":"psr/log","version":"3.0.0"}]}`,
		"bin/rusty", fileAt(t, samples, "language/rust/cargoauditable/testdata/uses_serde_json/uses_serde_json"),
		"bin/gofmt", fileAt(t, strings.TrimSpace(output(t, "go", "env", "GOROOT")), "bin/gofmt"),
	), nil))
	var urls []string
	for _, p := range contents.Packages {
		urls = append(urls, strings.TrimSpace(p.URL(contents.System)+" "+p.Owner))
	}
	for _, want := range []string{
		"pkg:deb/redhat/libssl3@3.0.1-1%2Bb1?arch=amd64&distro=rhel-9.1&upstream=openssl%403.0.1-1", "pkg:apk/redhat/py3-six@1.16.0-r9?distro=rhel-9.1&upstream=six",
		"pkg:pypi/six@1.16.0 py3-six", "pkg:npm/%40scope/web@2.0.0 libssl3", "pkg:maven/org.example/log-core@2.14.1", "pkg:gem/rake@13.0.6", "pkg:nuget/Serilog@3.1.1",
		"pkg:composer/psr/log@3.0.0", "pkg:cargo/serde_json@", "pkg:golang/stdlib@" + strings.TrimPrefix(strings.Fields(runtime.Version())[0], "go"), "&epoch=1",
	} {
		if !slices.ContainsFunc(urls, func(url string) bool { return strings.Contains(url, want) }) {
			t.Errorf("there is no %s among %q", want, urls)
		}
	}
	if system := contents.System; system == nil || !slices.Equal(system.ContentSets, []string{"baseos"}) {
		t.Errorf("the system is %+v", system)
	}

	// rpm has three formats, and says who owns a file in each.
	for _, name := range []string{"Packages", "Packages.db", "rpmdb.sqlite"} {
		program := fileAt(t, samples, "language/rust/cargoauditable/testdata/no_deps/no_deps")
		contents := fold(t, filetest.Tar("usr/bin/bash", program,
			"var/lib/rpm/"+name, fileAt(t, samples, "os/rpm/testdata", name)))
		if all := contents.Packages; len(all) < 100 || all[0].Type != packages.Cargo || !strings.HasPrefix(all[0].Owner, "bash") || all[50].SourceName == "" {
			t.Errorf("%s: %.300s", name, summary(contents))
		}
	}
}
