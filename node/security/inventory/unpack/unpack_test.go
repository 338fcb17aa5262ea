package unpack

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	pb "google.golang.org/protobuf/proto"
)

// tarOf makes a layer of paths and contents in turn.
func tarOf(pairs ...string) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for i := 0; i < len(pairs); i += 2 {
		_ = w.WriteHeader(&tar.Header{Name: pairs[i], Size: int64(len(pairs[i+1])), Mode: 0o755})
		_, _ = w.Write([]byte(pairs[i+1]))
	}
	_ = w.Close()
	return out.Bytes()
}

func gzipped(content []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(content)
	_ = w.Close()
	return out.Bytes()
}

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
	whole := gzipped(tarOf("a", strings.Repeat("some text ", 1000)))
	for want, layer := range map[string][]byte{
		"":                               tarOf(many(10, "%d.txt", "")...),
		"more than 10 entries":           tarOf(many(11, "%d.txt", "")...),
		"more than 1 MiB when":           gzipped(tarOf(many(3, "%d.txt", strings.Repeat("0", 400<<10))...)),
		"more than 2 packages":           tarOf(many(3, "%d/package.json", `{"name":"a","version":"1"}`)...),
		"more than 3 whiteouts":          tarOf(many(4, ".wh.%d", "")...),
		"a path of more than":            tarOf(strings.Repeat("a/", 3000)+"b", ""),
		"no tar archive: unexpected EOF": whole[:len(whole)/2],
		"invalid tar header":             gzipped(bytes.Repeat([]byte("no tar "), 100)),
		"status was not read":            tarOf("var/lib/dpkg/status", "no colon\n"),
	} {
		list, err := read(t.Context(), bytes.NewReader(layer), s, bounds)
		if got := list.GetIncomplete(); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("want %q, got %q, %v", want, got, err)
		}
	}
}

// A full disk is not the layer's fault, so it is an error and no verdict.
func TestNoRoom(t *testing.T) {
	layer := tarOf("var/lib/rpm/Packages", "a database")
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
	s := spoolFor(f, 1<<20)
	f.Fuzz(func(t *testing.T, name, content string) {
		layer := tarOf("app/package.json", `{"name":"a","version":"1"}`, name, content)
		list, err := read(t.Context(), bytes.NewReader(layer), s, defaultLimits)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pb.Marshal(list); err != nil {
			t.Errorf("the list can't be stored: %v", err)
		}
	})
}
