package inventory

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/node/security/inventory/unpack"
)

// TestMain is also the child's program.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "read-layer" {
		os.Exit(m.Run())
	}
	if err := unpack.Main(os.Args[2:], os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

var childProgram = []string{"/proc/self/exe", "read-layer"}

func newChild(t testing.TB) *child {
	c := &child{
		program: childProgram, dir: filepath.Join(t.TempDir(), "spool"), memoryBytes: childMemoryBytes, cpuTime: childCPUTime,
		room: func() uint64 { return 1 << 40 }, count: func(uint64, time.Duration) {},
	}
	t.Cleanup(c.end)
	return c
}

func sourceOf(layer []byte) source {
	return source{uint64(len(layer)), func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer)), nil }}
}

// streamOf is a huge layer that can be read only once.
func streamOf(layer io.Reader) source {
	return source{1 << 50, func() (io.ReadCloser, error) { return io.NopCloser(layer), nil }}
}

func zipOf(pairs ...string) string {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for pair := range slices.Chunk(pairs, 2) {
		file, _ := w.Create(pair[0])
		_, _ = io.WriteString(file, pair[1])
	}
	_ = w.Close()
	return out.String()
}

func npm(name, version string) string { return fmt.Sprintf(`{"name":%q,"version":%q}`, name, version) }

func listOf(t testing.TB, layer []byte) list {
	t.Helper()
	return listBy(t, newChild(t), layer)
}

func listBy(t testing.TB, c *child, layer []byte) list {
	t.Helper()
	packed, err := c.read(t.Context(), sourceOf(layer))
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := decodeList(packed)
	if err != nil {
		t.Fatal(err)
	}
	return decoded
}

// fold has one child read some layers, which are named by their numbers from 1.
func fold(t testing.TB, layers ...[]byte) *packages.Contents {
	t.Helper()
	files, contents := newFolder(nil), &packages.Contents{}
	c := newChild(t)
	defer c.end()
	for i, layer := range layers {
		decoded := listBy(t, c, layer)
		if decoded.GetIncomplete() != "" {
			t.Fatalf("layer %d: %s", i+1, decoded.GetIncomplete())
		}
		files.add(fmt.Sprint(i+1), decoded.PackageList)
	}
	files.fill(contents)
	return contents
}

func output(t testing.TB, argv ...string) string {
	t.Helper()
	needtest.Programs(t, argv[0])
	var complaint bytes.Buffer
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v: %s", argv, err, &complaint)
	}
	return string(out)
}

func fileAt(t testing.TB, path ...string) string {
	t.Helper()
	return filetest.Read(t, filepath.Join(path...))
}
