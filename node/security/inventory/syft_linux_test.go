package inventory

import (
	"encoding/json"
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

var syftImages = flag.String("syft", "", "a folder with root file systems as NAME.tar, and the output of syft -o json for each as NAME.json")

// TestAgainstSyft prints the rows of the manual's table.
func TestAgainstSyft(t *testing.T) {
	if *syftImages == "" {
		t.Skip("this needs -syft")
	}
	images, _ := filepath.Glob(filepath.Join(*syftImages, "*.tar"))
	if len(images) == 0 {
		t.Fatalf("%s has no NAME.tar", *syftImages)
	}
	for _, image := range images {
		name := strings.TrimSuffix(image, ".tar")
		var theirs struct{ Artifacts []syftPackage }
		if err := json.Unmarshal([]byte(fileAt(t, name+".json")), &theirs); err != nil {
			t.Fatal(err)
		}
		ours := fold(t, []byte(fileAt(t, image)))
		fates := map[string]int{}
		for _, p := range theirs.Artifacts {
			fate := p.fateIn(ours)
			fates[fate]++
			if fate == "" {
				t.Errorf("%s: %+v is neither listed nor in a gap", name, p)
			} else if fate == "renamed" {
				t.Logf("%s: %+v", fate, p)
			}
		}
		t.Logf("| %s | %d | %d | %d | %d |", filepath.Base(name), len(theirs.Artifacts), fates["listed"], fates["renamed"], fates["gap"])
	}
}

type syftPackage struct {
	Name, Version, Type string
	Locations           []struct{ Path string }
}

// fateIn says what atoll has made of a package, or returns an empty string.
func (p syftPackage) fateIn(ours *packages.Contents) string {
	isHere := func(path string) bool {
		outermost, _, _ := strings.Cut(path, "!/")
		return slices.Contains(p.Locations, struct{ Path string }{outermost})
	}
	here := slices.DeleteFunc(slices.Clone(ours.Packages), func(own packages.Package) bool { return !isHere(own.Path) })
	sameVersion := func(own packages.Package) bool {
		return bareVersion(own.Version) == bareVersion(strings.TrimPrefix(p.Version, "go"))
	}
	sameName := func(own packages.Package) bool {
		return foldName(own.Name[strings.LastIndex(own.Name, ":")+1:]) == foldName(p.Name)
	}
	switch {
	case slices.ContainsFunc(here, func(own packages.Package) bool { return sameName(own) && sameVersion(own) }):
		return "listed"
	case slices.ContainsFunc(ours.Unidentified, func(file packages.UnidentifiedFile) bool { return isHere(file.Path) }),
		slices.ContainsFunc(ours.Unread, func(file packages.UnreadFile) bool { return isHere(file.Path) }):
		return "gap"
	case len(here) == 1 || slices.ContainsFunc(here, sameName) || slices.ContainsFunc(here, sameVersion):
		return "renamed"
	}
	return ""
}
