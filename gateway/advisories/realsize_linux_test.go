package advisories

import (
	"archive/zip"
	"compress/flate"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

// madeUpArchive is as large as one of OSV's export. Each record has a score, an alias, and so many random words and listed versions.
type madeUpArchive struct {
	tables                   []string
	records, words, versions int
}

// BenchmarkRealSizes compiles archives with the sizes that were reported for the largest of OSV's in November 2026.
func BenchmarkRealSizes(b *testing.B) {
	export := b.TempDir()
	for _, archive := range []madeUpArchive{
		{[]string{"Chainguard", "Chainguard"}, 1_370_000, 21, 0},
		{[]string{"Debian:11", "Debian:12", "Debian:13", "Debian:14"}, 60_000, 46, 20},
		{[]string{"Ubuntu:18.04:LTS", "Ubuntu:20.04:LTS", "Ubuntu:22.04:LTS", "Ubuntu:24.04:LTS", "Ubuntu:25.10"}, 60_000, 730, 1000},
	} {
		archive.write(b, export)
	}
	debug.FreeOSMemory()
	var peak uint64
	began := alloctest.ProcessorTime()
	for b.Loop() {
		c := newCompiler(b)
		c.CheckRoom = func(uint64) error {
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			peak = max(peak, stats.Sys-stats.HeapReleased)
			return nil
		}
		must(b, c.AddPath(b.Context(), export))
		feed := push(b, c).matcher(b)
		must(b, c.Faults())
		b.Logf("%d records left %d hashes, and %d MB of lines", feed.Records, len(c.seen)+len(c.lent), c.spill.size/1e6)
		b.Logf("the table of %s has %d MB", feed.Tables[0].Name, feed.Tables[0].Size/1e6)
	}
	b.ReportMetric((alloctest.ProcessorTime()-began).Seconds()/float64(b.N), "cpu-s/op")
	b.ReportMetric(float64(peak>>20), "peak-MiB")
}

func (a madeUpArchive) write(b *testing.B, export string) {
	ecosystem := ecosystemName(a.tables[0])
	must(b, os.Mkdir(filepath.Join(export, ecosystem), 0o700))
	file, err := os.Create(filepath.Join(export, ecosystem, "all.zip"))
	must(b, err)
	packer, err := flate.NewWriter(nil, flate.BestSpeed)
	must(b, err)
	archive := zip.NewWriter(file)
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		packer.Reset(w)
		return packer, nil
	})
	unpacked := 0
	for i := range a.records {
		id := fmt.Sprintf("%.3s-%014d", ecosystem, i)
		w, err := archive.Create(id + ".json")
		must(b, err)
		n, err := io.WriteString(w, a.record(id, i))
		must(b, err)
		unpacked += n
	}
	must(b, archive.Close())
	size, err := file.Seek(0, io.SeekCurrent)
	must(b, errors.Join(err, file.Close()))
	b.Logf("%s has %d MB, and %d MB unpacked", ecosystem, size/1e6, unpacked/1e6)
}

func (a madeUpArchive) record(id string, i int) string {
	var words, affected []string
	for range a.words {
		words = append(words, rand.Text())
	}
	versions := `"versions":[` + strings.Repeat(`"1.0-1ubuntu0.1",`, a.versions) + `"1"]`
	for n, table := range a.tables {
		affected = append(affected, affects(table, fmt.Sprint("package-", (i+n)%20_000), fmt.Sprintf("introduced=0 fixed=1.%d-r1", i), versions))
	}
	return record(id, fmt.Sprintf(`%s,"aliases":["CVE-2026-%05d"],"details":"%s"`, critical, i%60_000, strings.Join(words, " ")), affected...)
}
