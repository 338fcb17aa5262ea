package advisories

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
)

var testNow = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// pushed is a Registry in memory.
type pushed struct {
	blobs    map[string][]byte
	manifest transfer.Manifest
}

func (p *pushed) PutBlob(_ context.Context, _ string, blob transfer.Blob) error {
	content, err := blob.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	if p.blobs[blob.Digest], err = io.ReadAll(content); err == nil && !reference.HasDigest(p.blobs[blob.Digest], blob.Digest) {
		err = fmt.Errorf("blob %s has another digest", blob.Digest)
	}
	return err
}

func (p *pushed) PutManifest(_ context.Context, _ string, manifest transfer.Manifest, _ transfer.Tagging) error {
	p.manifest = manifest
	return nil
}

func (p *pushed) matcher(t testing.TB) *Matcher {
	t.Helper()
	var manifest v1.Manifest
	must(t, json.Unmarshal(p.manifest.Content, &manifest))
	feed, err := ParseFeed(p.blobs[manifest.Config.Digest.String()])
	must(t, err)
	return NewMatcher(feed, func(_ context.Context, table Table) (io.ReaderAt, error) {
		return bytes.NewReader(p.blobs[table.Digest]), nil
	})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCompiler(t testing.TB, ecosystems ...string) *Compiler {
	t.Helper()
	c, err := NewCompiler(t.TempDir(), ecosystems, testNow)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

func push(t testing.TB, c *Compiler) *pushed {
	t.Helper()
	to := &pushed{blobs: map[string][]byte{}}
	_, err := c.Push(t.Context(), to)
	must(t, err)
	return to
}

func archiveOf(t testing.TB, records ...string) *bytes.Reader {
	t.Helper()
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for i, record := range records {
		file, err := archive.Create(fmt.Sprint(i, ".json"))
		must(t, err)
		_, err = io.WriteString(file, record)
		must(t, err)
	}
	must(t, archive.Close())
	return bytes.NewReader(packed.Bytes())
}

func compile(t testing.TB, records ...string) *pushed {
	t.Helper()
	c, archive := newCompiler(t), archiveOf(t, records...)
	must(t, c.Add(t.Context(), archive, archive.Size()))
	return push(t, c)
}

// record returns one in OSV's format. more are further fields.
func record(id, more string, affected ...string) string {
	if !strings.Contains(more, `"modified"`) {
		more = strings.TrimSuffix(`"modified":"2026-01-01T00:00:00Z",`+more, ",")
	}
	return fmt.Sprintf(`{"id":%q,%s,"affected":[%s]}`, id, more, strings.Join(affected, ","))
}

// affects returns an entry of affected. Its events are like "introduced=0 fixed=1.2".
func affects(ecosystem, name, events string, more ...string) string {
	return fmt.Sprintf(`{"package":{"ecosystem":%q,"name":%q},%s}`, ecosystem, name, strings.Join(append(more, `"ranges":`+ranges(events)), ","))
}

func ranges(events string) string {
	var list []string
	for event := range strings.FieldsSeq(events) {
		kind, version, _ := strings.Cut(event, "=")
		list = append(list, fmt.Sprintf(`{%q:%q}`, kind, version))
	}
	return `[{"type":"ECOSYSTEM","events":[` + strings.Join(list, ",") + `]}]`
}

func match(t testing.TB, m *Matcher, system *packages.System, all ...packages.Package) vulnerabilities.Report {
	t.Helper()
	var report vulnerabilities.Report
	must(t, m.Match(t.Context(), system, all, &report))
	return report
}

// brief writes findings as "ID severity fix", with semicolons between them.
func brief(report vulnerabilities.Report) string {
	var lines []string
	for _, f := range report.Findings {
		lines = append(lines, strings.TrimSpace(fmt.Sprint(f.ID, " ", f.Severity, " ", f.FixedIn())))
	}
	return strings.Join(lines, "; ")
}

func system(id, version string, contentSets ...string) *packages.System {
	return &packages.System{ID: id, VersionID: version, ContentSets: contentSets}
}

func pkg(kind packages.Type, name, version string) packages.Package {
	return packages.Package{Type: kind, Name: name, Version: version}
}
