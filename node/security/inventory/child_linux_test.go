package inventory

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

var benchmarkLayer = flag.String("layer", "", "the file of a layer, compressed with gzip or zstd, for BenchmarkReadLayer")

// endless repeats some bytes.
type endless struct {
	piece []byte
	at    int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.piece[e.at:])
	e.at = (e.at + n) % len(e.piece)
	return n, nil
}

func TestBombsEndOnlyTheChild(t *testing.T) {
	needtest.Long(t, "unpacks layers until their limits")
	t.Parallel()
	read := func(c *child, layer source, want string, final bool) {
		t.Helper()
		_, err := c.read(t.Context(), layer)
		if err == nil || !strings.Contains(err.Error(), want) || errors.As(err, new(hopeless)) != final {
			t.Errorf("got %#v, want %q", err, want)
		}
		if _, err := os.Stat(c.dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the temporary files stay: %v", err)
		}
	}
	small, brief := newChild(t), newChild(t)
	small.memoryBytes, brief.cpuTime = 128<<20, time.Second
	// The race detector has its own memory, and its own way to fail without it.
	if build, _ := debug.ReadBuildInfo(); !slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		listBy(t, small, filetest.Tar("a", "b")) // The limit also holds for later layers.
		read(small, sourceOf(filetest.Tar("a.jar", zipOf("b.jar", strings.Repeat("0", 160<<20)))),
			"more than 128 MiB of memory", true)
	}

	var nothing bytes.Buffer // Members of gzip without content never reach a limit of size.
	_ = gzip.NewWriter(&nothing).Close()
	read(brief, streamOf(&endless{piece: bytes.Repeat(nothing.Bytes(), 1000)}), "more than 1s of CPU time", true)

	cut := io.MultiReader(bytes.NewReader(filetest.Tar("a", "b")[:600]), iotest.ErrReader(errors.New("too few shards")))
	read(newChild(t), streamOf(cut), "too few shards", false)

	var huge bytes.Buffer
	_ = tar.NewWriter(&huge).WriteHeader(&tar.Header{Name: "zeros", Size: 1 << 40})
	if reason := listOf(t, huge.Bytes()).GetIncomplete(); !strings.Contains(reason, "when it is unpacked") {
		t.Errorf("a file of 1 TiB: %q", reason)
	}
	partly := listOf(t, filetest.Tar("a/package.json", npm("a", "1"), "b/package.json",
		npm("b", "1")+strings.Repeat(" ", 17<<20)))
	if !strings.Contains(partly.GetIncomplete(), "/b/package.json was not read") || len(partly.GetFiles()[0].GetPackages()) != 1 {
		t.Errorf("a large package.json: %v", partly)
	}
}

func TestOneChildReadsManyLayers(t *testing.T) {
	t.Parallel()
	c := newChild(t)
	// What follows the end of an archive must not pass for the next layer.
	listBy(t, c, append(filetest.Tar("a/package.json", npm("a", "1"), ".wh.gone", ""),
		strings.Repeat("0 0\n", 1<<20)...))
	first := c.process
	c.endIfIdle(c.lastRead.Add(childIdleTime / 2))
	second := listBy(t, c, filetest.Tar("b/package.json", npm("b", "1")))
	if files := second.GetFiles(); len(files) != 1 || files[0].GetPath() != "b/package.json" || len(second.GetHidden()) > 0 {
		t.Errorf("the second list is %v", second)
	}
	if first == nil || c.process != first {
		t.Fatal("the second layer has started another process")
	}
	c.endIfIdle(c.lastRead.Add(childIdleTime))
	if first.cmd.ProcessState == nil {
		t.Error("the idle process still runs")
	}
	listBy(t, c, filetest.Tar("bin/large", "\x7fELF"+strings.Repeat("0", 33<<20)))
	if _, err := os.Stat(c.dir); c.process != nil || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a process or its folder stays after it has written temporary files: %v", err)
	}
}

func TestOnlyAFreshChildFailsALayer(t *testing.T) {
	t.Parallel()
	c := newChild(t)
	layer := filetest.Tar("a/package.json", npm("a", "1"))
	listBy(t, c, layer)
	c.process.kill()
	if got := listBy(t, c, layer); len(got.GetFiles()) != 1 {
		t.Errorf("after a kill, the list is %v", got)
	}
	for _, want := range []int{2, 1} { // The first finds a used process, and leaves none.
		attempts := 0
		c.count = func(uint64, time.Duration) { attempts++ }
		if got := listBy(t, c, layer[:520]); got.GetIncomplete() == "" || attempts != want {
			t.Errorf("a damaged layer: %v after %d attempts, want %d", got, attempts, want)
		}
	}
}

func TestChildHasNoSecrets(t *testing.T) {
	t.Setenv("ATOLL_TOKEN", "secret")
	c := newChild(t)
	c.program = []string{"/bin/sh", "-c", "echo 2 0 true; echo $GOMAXPROCS$ATOLL_TOKEN"}
	if out, err := c.read(t.Context(), sourceOf(nil)); err != nil || string(out) != "1\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

// BenchmarkReadLayer compares the CPU time of reading a layer, in a running child and in the node, with that of only decompressing it with
// the same library.
func BenchmarkReadLayer(b *testing.B) {
	if *benchmarkLayer == "" {
		b.Skip("name a layer with -layer")
	}
	layer := []byte(fileAt(b, *benchmarkLayer))
	var reading, decompressing time.Duration
	c := newChild(b)
	listBy(b, c, filetest.Tar("a", "b"))
	c.count = func(_ uint64, cpu time.Duration) { reading += cpu }
	for b.Loop() {
		began := alloctest.ProcessorTime()
		var plain io.Reader
		plain, err := gzip.NewReader(bytes.NewReader(layer))
		if err != nil {
			plain, err = zstd.NewReader(bytes.NewReader(layer), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
		}
		if err == nil {
			_, err = io.Copy(io.Discard, plain)
		}
		between := alloctest.ProcessorTime()
		packed, readErr := c.read(b.Context(), sourceOf(layer))
		decoded, decodeErr := decodeList(packed)
		if err := errors.Join(err, readErr, decodeErr); err != nil || decoded.GetIncomplete() != "" {
			b.Fatal(err, decoded.GetIncomplete())
		}
		filterOf(decoded.PackageList)
		reading, decompressing = reading+alloctest.ProcessorTime()-between, decompressing+between-began
	}
	b.ReportMetric(reading.Seconds()/float64(b.N), "read-cpu-s")
	b.ReportMetric(decompressing.Seconds()/float64(b.N), "decompress-cpu-s")
	b.ReportMetric(float64(reading)/float64(decompressing), "ratio")
}
