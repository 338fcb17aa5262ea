package inventory

import (
	"slices"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

func TestWhichPackagesArePrivate(t *testing.T) {
	t.Parallel()
	declared := func(name, private string) string {
		return `{"name":"` + name + `","version":"1","private":` + private + `}`
	}
	found := fold(t, filetest.Tar(
		"app/package.json", declared("own", "true"),
		"app/packages/a/package.json", declared("own", "true"),
		"app/node_modules/.pnpm/own@file+packages+a/node_modules/own/package.json", declared("own", "true"),
		"node_modules/other/package.json", declared("other", "true"),
		"app/node_modules/.pnpm/other@1.0.0_own@file+a/node_modules/other/package.json", declared("other", "true"),
		"opt/a/package.json", declared("other", "false"),
		"opt/b/package.json", declared("other", `"no"`),
		"lib/own-1.dist-info/METADATA", "Name: own\nVersion: 1\nClassifier: Private :: Do Not Upload\n",
		"lib/other-1.dist-info/METADATA", "Name: other\nVersion: 1\n\nClassifier: Private :: Do Not Upload\n",
		"app/a.deps.json", `{"libraries":{"own/1":{"type":"project"},"other/1":{"type":"package"}}}`,
	)).Packages
	if len(found) != 11 {
		t.Errorf("got %+v", found)
	}
	for _, p := range found {
		if p.Private != (p.Name == "own") {
			t.Errorf("%s in %s: private is %t", p.Name, p.Path, p.Private)
		}
	}
}

func TestABuildKeepsTheContentSetsOfItsBase(t *testing.T) {
	t.Parallel()
	built := func(sets string) []byte {
		return filetest.Tar("etc/os-release", "ID=rhel\n", "usr/share/buildinfo/content-sets.json",
			`{"content_sets":[`+sets+`]}`)
	}
	if got := fold(t, built(`"a"`), built(`"b"`), built("")).System.ContentSets; !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got %q", got)
	}
}

func TestEPELIsAnotherArchive(t *testing.T) {
	for version, want := range map[string]bool{"1-1.el9": true, "1-1.fc42": false} {
		if got := isForeignBuild(&proto.ListedPackage{Vendor: "Fedora Project", Version: version}); got != want {
			t.Errorf("%s: got %t", version, got)
		}
	}
}
