package advisories

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

func TestTheSameRecordsGiveTheSameFeed(t *testing.T) {
	want := compile(t, testRecords...)
	c := newCompiler(t)
	c.spill.limit = 1 // Each line is a chunk.
	for range 2 {
		archive := archiveOf(t, testRecords...)
		must(t, c.Add(t.Context(), archive, archive.Size()))
	}
	if c.spill.waiting > 0 {
		t.Errorf("%d bytes wait in memory", c.spill.waiting)
	}
	if got := push(t, c); got.manifest.Digest != want.manifest.Digest {
		t.Errorf("the manifest is\n%s\nwant\n%s", got.manifest.Content, want.manifest.Content)
	}
	for _, table := range want.matcher(t).Tables {
		content := bytes.NewReader(want.blobs[table.Digest])
		must(t, CheckTable(t.Context(), table, content))
		archive, err := zip.NewReader(content, table.Size)
		must(t, err)
		if _, err := archive.Open(noticeFile); err != nil || table.Attribution == "" || strings.Contains(table.Name, "Realtime") {
			t.Errorf("table %s has no attribution, or is of no use: %v", table.Name, err)
		}
	}
}

func TestBadRecordsAreCounted(t *testing.T) {
	feed := compile(t,
		record("T-1", `"modified":"2026-03-04T05:06:07.89Z"`, affects("npm", "a", "introduced=0")),
		record("T-2", `"modified":"2999-01-01T00:00:00Z"`, affects("npm", "b", "introduced=0")),
		`{"id":`, `{"id":"T-3","affected":7}`, `{}`, record("T-4", "", affects("npm", "a\tb", "introduced=0")),
		record("T-5", "", affects("Hackage", "a", "introduced=0")),
	).matcher(t).Feed
	if want := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC); feed.Records != 2 || feed.Malformed != 4 || !feed.Date.Equal(want) {
		t.Errorf("the feed is %+v", feed)
	}
}

func TestDamageIsRefused(t *testing.T) {
	whole, err := io.ReadAll(archiveOf(t, testRecords...))
	must(t, err)
	flipped := bytes.Clone(whole)
	flipped[60] ^= 1
	for name, content := range map[string][]byte{"cut": whole[:len(whole)/2], "flipped": flipped, "text": []byte("<html>")} {
		if err := newCompiler(t).Add(t.Context(), bytes.NewReader(content), int64(len(content))); err == nil {
			t.Errorf("an archive that is %s is taken", name)
		}
	}
	if _, err := newCompiler(t).Push(t.Context(), &pushed{}); err == nil {
		t.Error("a feed without records is pushed")
	}
	feed := compile(t, testRecords[0])
	table := feed.matcher(t).Tables[0]
	content := bytes.Clone(feed.blobs[table.Digest])
	content[bytes.Index(content, []byte(bucketFile(bucketOf("ranges"))))+10] ^= 1
	if err := CheckTable(t.Context(), table, bytes.NewReader(content)); !errors.Is(err, ErrDamaged) {
		t.Errorf("a damaged table gives %v", err)
	}
}

func TestFolder(t *testing.T) {
	dir := t.TempDir()
	for path, record := range map[string]string{
		"npm/all.zip": testRecords[0], "PyPI/all.zip": testRecords[5], "own.zip": testRecords[1],
		"Debian:12/all.zip": record("OLD-1", "", affects("Debian:12", "zlib", "introduced=0")),
	} {
		content, err := io.ReadAll(archiveOf(t, record))
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o700), os.WriteFile(filepath.Join(dir, path), content, 0o600)))
	}
	c := newCompiler(t, "npm", "Debian")
	must(t, c.AddPath(t.Context(), dir))
	if tables := push(t, c).matcher(t).Tables; len(tables) != 1 || tables[0].Name != "npm" || tables[0].Records != 2 {
		t.Errorf("the tables are %+v", tables)
	}
	if err := newCompiler(t).AddPath(t.Context(), t.TempDir()); err == nil {
		t.Error("an empty folder is taken")
	}
}

func TestWhichFeedsCanSucceed(t *testing.T) {
	feed := func(tables ...Table) *Feed {
		f := &Feed{Tables: tables}
		for _, table := range tables {
			f.Date = later(f.Date, table.Date)
		}
		return f
	}
	table := func(name string, records uint64, day int) Table {
		return Table{Name: name, Records: records, Date: testNow.AddDate(0, 0, day)}
	}
	active := feed(table("Debian:11", 10, 0), table("Debian:12", 90, 1), table("npm", 10_000, 1))
	for want, next := range map[string]*Feed{
		"<nil>":                   feed(table("Debian:12", 50, 1), table("npm", 10_000, 2)),
		"older than the active":   feed(table("Debian:12", 100, 0), table("npm", 10_000, 0)),
		"0 records for Debian":    feed(table("npm", 20_000, 2)),
		"4999 records for npm":    feed(table("Debian:12", 100, 2), table("npm", 4999, 2)),
		"for Debian are older th": feed(table("Debian:12", 100, 0), table("npm", 10_000, 2)),
	} {
		if _, err := active.Successor(next, false); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestParseSource(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	for text, want := range map[string]string{
		"https://osv.example/export/": "https://osv.example/export", "hub/feed": "hub/feed:latest", "hub/feed:v1": "hub/feed:v1", "feed:v1@" + digest: "feed@" + digest,
		"https://ann:secret@osv.example": "", "https://osv.example/?key=secret": "", "file:///etc": "", "./osv": "", "Feed": "", "feed:": "", "feed@sha256:1": "",
	} {
		if got, err := ParseSource(text); got.String() != want || (err == nil) != (want != "") || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

// FuzzRecord checks that whatever a record says, the feed can be read, and any version can be compared with it.
func FuzzRecord(f *testing.F) {
	for _, record := range testRecords {
		f.Add(record, "1.0")
	}
	f.Fuzz(func(t *testing.T, text, version string) {
		feed := compile(t, text, record("Z", "", affects("npm", "z", "introduced=0")))
		m := feed.matcher(t)
		for _, table := range m.Tables {
			must(t, CheckTable(t.Context(), table, bytes.NewReader(feed.blobs[table.Digest])))
			in := ecosystemOfTable(table.Name)
			for name := range strings.SplitSeq(text, `"`) {
				_, err := m.ask(t.Context(), in, question{tables: table.Name, name: name, version: version})
				must(t, err)
			}
		}
	})
}

func FuzzTable(f *testing.F) {
	feed := compile(f, testRecords[0])
	f.Add(feed.blobs[feed.matcher(f).Tables[0].Digest])
	f.Fuzz(func(t *testing.T, content []byte) {
		table := Table{Name: "npm", Size: int64(len(content))}
		if err := CheckTable(t.Context(), table, bytes.NewReader(content)); err != nil {
			if !errors.Is(err, ErrDamaged) {
				t.Fatal(err)
			}
			return
		}
		m := NewMatcher(&Feed{Tables: []Table{table}}, func(context.Context, Table) (io.ReaderAt, error) { return bytes.NewReader(content), nil })
		must(t, m.Match(t.Context(), nil, []packages.Package{pkg("npm", "ranges", "1.0.0")}, &vulnerabilities.Report{}))
	})
}
