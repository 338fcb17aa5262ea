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
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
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
	t.Parallel()
	read := func(c child, layer io.Reader, want string, final bool) {
		t.Helper()
		_, _, err := c.read(t.Context(), layer, 1<<30)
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
		read(small, bytes.NewReader(tarOf("a.jar", zipOf("b.jar", strings.Repeat("0", 160<<20)))), "more than 128 MiB of memory", true)
	}

	var nothing bytes.Buffer // Members of gzip without content never reach a limit of size.
	_ = gzip.NewWriter(&nothing).Close()
	read(brief, &endless{piece: bytes.Repeat(nothing.Bytes(), 1000)}, "more than 1s of CPU time", true)

	cut := io.MultiReader(bytes.NewReader(tarOf("a", "b")[:600]), iotest.ErrReader(errors.New("too few shards")))
	read(newChild(t), cut, "too few shards", false)

	var huge bytes.Buffer
	_ = tar.NewWriter(&huge).WriteHeader(&tar.Header{Name: "zeros", Size: 1 << 40})
	if reason := listOf(t, huge.Bytes()).GetIncomplete(); !strings.Contains(reason, "when it is unpacked") {
		t.Errorf("a file of 1 TiB: %q", reason)
	}
	partly := listOf(t, tarOf("a/package.json", npm("a", "1"), "b/package.json", npm("b", "1")+strings.Repeat(" ", 17<<20)))
	if !strings.Contains(partly.GetIncomplete(), "/b/package.json was not read") || len(partly.GetFiles()[0].GetPackages()) != 1 {
		t.Errorf("a large package.json: %v", partly)
	}
}

func TestChildHasNoSecrets(t *testing.T) {
	t.Setenv("ATOLL_TOKEN", "secret")
	c := newChild(t)
	c.program = []string{"/bin/sh", "-c", "echo $GOMAXPROCS$ATOLL_TOKEN"}
	if out, _, err := c.read(t.Context(), strings.NewReader(""), 0); err != nil || string(out) != "1\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

func ownCPUTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkReadLayer compares the CPU time of reading a layer, in the child and in the node, with that of only decompressing it with
// the same library.
func BenchmarkReadLayer(b *testing.B) {
	if *benchmarkLayer == "" {
		b.Skip("name a layer with -layer")
	}
	layer := []byte(fileAt(b, *benchmarkLayer))
	var reading, decompressing time.Duration
	for b.Loop() {
		began := ownCPUTime()
		var plain io.Reader
		plain, err := gzip.NewReader(bytes.NewReader(layer))
		if err != nil {
			plain, err = zstd.NewReader(bytes.NewReader(layer), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
		}
		if err == nil {
			_, err = io.Copy(io.Discard, plain)
		}
		between := ownCPUTime()
		packed, cpu, readErr := newChild(b).read(b.Context(), bytes.NewReader(layer), 1<<40)
		decoded, decodeErr := decodeList(packed)
		if err := errors.Join(err, readErr, decodeErr); err != nil || decoded.GetIncomplete() != "" {
			b.Fatal(err, decoded.GetIncomplete())
		}
		filterOf(decoded.PackageList)
		reading, decompressing = reading+cpu+ownCPUTime()-between, decompressing+between-began
	}
	b.ReportMetric(reading.Seconds()/float64(b.N), "read-cpu-s")
	b.ReportMetric(decompressing.Seconds()/float64(b.N), "decompress-cpu-s")
	b.ReportMetric(float64(reading)/float64(decompressing), "ratio")
}
