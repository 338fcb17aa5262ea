package inventory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func filterWith(listed ...*proto.ListedPackage) []byte {
	return filterOf(&proto.PackageList{Files: []*proto.ListedFile{{Packages: listed}}})
}

func TestWishes(t *testing.T) {
	for _, test := range []struct {
		p       *proto.ListedPackage
		yes, no string
	}{
		{
			&proto.ListedPackage{Type: "deb", Name: "libssl3", Version: "1:3.0.1-2+b1", SourceName: "openssl", SourceVersion: "3.0.1-2"},
			"libssl3 OpenSSL openssl@3 openssl@3.0 openssl@3.0. openssl@3.0.1 openssl@3.0.1-2 libssl3@1:3.0.1-2+b1", "ssl libssl openssl@3.0.11 openssl@3.0.1-2+b1 openssl@1",
		},
		{&proto.ListedPackage{Type: "apk", Name: "openssl", Version: "1.1.11k-r0"}, "openssl@1.1.11 openssl@1.1.11k", "openssl@1.1.1 openssl@1.1.11l"},
		{&proto.ListedPackage{Type: "maven", Name: "org.example:log-core", Version: "2.14"}, "log-core@2.14 org.example:log-core", "org.example log-core@2.1"},
		{&proto.ListedPackage{Type: "pypi", Name: "typing_extensions", Version: "4.1.0"}, "typing-extensions", "typing"},
		{&proto.ListedPackage{Type: "golang", Name: "stdlib", Version: "1.22.3"}, "go@1.22 stdlib@v1.22.3", "go@1.2"},
	} {
		for want, texts := range map[bool]string{true: test.yes, false: test.no} {
			for text := range strings.FieldsSeq(texts) {
				name, version, _ := strings.Cut(text, "@")
				if w := newWish(name, version); w.matches(test.p) != want || want && !mayHave(filterWith(test.p), w.keys()) {
					t.Errorf("%s should find %v: %t", text, test.p, want)
				}
			}
		}
	}
}

// A filter that lost a package would hide an image from every search.
func FuzzFilterHasWhatMatches(f *testing.F) {
	f.Add("A_b", "1:v1.2.3k", 8)
	f.Add("a", "1.2.34", 5)
	f.Fuzz(func(t *testing.T, name, version string, cut int) {
		p := &proto.ListedPackage{Name: name, Version: version}
		if w := newWish(name, version[:min(max(cut, 0), len(version))]); name != "" && w.matches(p) && !mayHave(filterWith(p), w.keys()) {
			t.Errorf("the filter lacks %v", w)
		}
	})
}

func TestFiltersSpareMostLists(t *testing.T) {
	var listed []*proto.ListedPackage
	for i := range 500 {
		listed = append(listed, &proto.ListedPackage{Name: fmt.Sprint("package", i), Version: "1.0.0"})
	}
	filter, passed := filterWith(listed...), 0
	for i := range 10_000 {
		if mayHave(filter, newWish(fmt.Sprint("other", i), "").keys()) {
			passed++
		}
	}
	if passed > 100 {
		t.Errorf("%d of 10,000 other names pass", passed)
	}
}
