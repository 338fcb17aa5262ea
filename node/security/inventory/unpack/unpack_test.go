package unpack

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func spoolFor(t testing.TB, room int64) *spool {
	s, err := newSpool(t.TempDir(), room)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestLimits(t *testing.T) {
	bounds, s := limits{unpackedBytes: 1 << 20, entries: 10, packages: 2, hidden: 3}, spoolFor(t, 0)
	many := func(n int, path, content string) (pairs []string) {
		for i := range n {
			pairs = append(pairs, fmt.Sprintf(path, i), content)
		}
		return pairs
	}
	whole := filetest.Gzip(filetest.Tar("a", strings.Repeat("some text ", 1000)))
	for want, layer := range map[string][]byte{
		"":                     filetest.Tar(many(10, "%d.txt", "")...),
		"more than 10 entries": filetest.Tar(many(11, "%d.txt", "")...),
		"more than 1 MiB when": filetest.Gzip(
			filetest.Tar(many(3, "%d.txt", strings.Repeat("0", 400<<10))...)),
		"more than 2 packages":           filetest.Tar(many(3, "%d/package.json", `{"name":"a","version":"1"}`)...),
		"more than 3 whiteouts":          filetest.Tar(many(4, ".wh.%d", "")...),
		"a path of more than":            filetest.Tar(strings.Repeat("a/", 3000)+"b", ""),
		"no tar archive: unexpected EOF": whole[:len(whole)/2],
		"invalid tar header":             filetest.Gzip(bytes.Repeat([]byte("no tar "), 100)),
		"status was not read":            filetest.Tar("var/lib/dpkg/status", "no colon\n"),
	} {
		list, err := read(t.Context(), bytes.NewReader(layer), s, bounds)
		if got := list.GetIncomplete(); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("want %q, got %q, %v", want, got, err)
		}
	}
}

// A full disk is not the layer's fault, so it is an error and no verdict.
func TestNoRoom(t *testing.T) {
	layer := filetest.Tar("var/lib/rpm/Packages", "a database")
	if _, err := read(t.Context(), bytes.NewReader(layer), spoolFor(t, 1), defaultLimits); !errors.Is(err, errSpool) {
		t.Errorf("got %v", err)
	}
}

func FuzzFiles(f *testing.F) {
	f.Add("etc/os-release", "ID=\"debian\"\nVERSION_ID=12\n")
	f.Add("lib/apk/db/installed", "P:a\nV:1\nF:app\nR:package.json\n")
	f.Add("var/lib/dpkg/status.d/a.md5sums", "00  app/package.json\n")
	f.Add("root/buildinfo/content_manifests/a.json", `{"content_sets":["\u001b"]}`)
	f.Add("../../\xff/.wh..wh..opq", "")
	f.Add("bin/a", "\x7fELF")
	s := spoolFor(f, 1<<20)
	f.Fuzz(func(t *testing.T, name, content string) {
		layer, err := filetest.TryTar("app/package.json", `{"name":"a","version":"1"}`, name, content)
		if err != nil {
			t.Skip(err)
		}
		list, err := read(t.Context(), bytes.NewReader(layer), s, defaultLimits)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pb.Marshal(list); err != nil {
			t.Errorf("the list can't be stored: %v", err)
		}
	})
}
