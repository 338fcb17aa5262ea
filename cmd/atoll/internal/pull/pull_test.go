package pull

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/zstd"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

var weights = strings.Repeat("0123456789", 10_000)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// lab is a registry with the repository model, and a folder to pull into.
type lab struct {
	*registrytest.Registry
	t  *testing.T
	to string
}

func newLab(t *testing.T) *lab {
	return &lab{registrytest.New(t, registrytest.Options{}), t, filepath.Join(t.TempDir(), "to")}
}

func (l *lab) layer(form, name, content string) v1.Descriptor {
	d := l.Blob("model", "application/vnd.cncf.model.weight.v1."+form, []byte(content))
	d.Annotations = map[string]string{"org.cncf.model.filepath": name}
	return d
}

func (l *lab) raw(name, content string) v1.Descriptor { return l.layer("raw", name, content) }

// archive packs entries, whose content is as many x as their size says.
func (l *lab) archive(form string, entries ...tar.Header) v1.Descriptor {
	var plain, packed bytes.Buffer
	w := tar.NewWriter(&plain)
	for _, entry := range entries {
		check(l.t, w.WriteHeader(&entry))
		_, err := w.Write(bytes.Repeat([]byte("x"), int(entry.Size)))
		check(l.t, err)
	}
	check(l.t, w.Close())
	switch form {
	case "tar":
		packed = plain
	case "tar+gzip":
		packed.Write(filetest.Gzip(plain.Bytes()))
	case "tar+zstd":
		z, err := zstd.NewWriter(nil)
		check(l.t, err)
		packed.Write(z.EncodeAll(plain.Bytes(), nil))
	}
	return l.layer(form, "archive", packed.String())
}

func (l *lab) push(layers ...v1.Descriptor) v1.Descriptor {
	content, err := json.Marshal(map[string]any{"schemaVersion": 2, "mediaType": v1.MediaTypeImageManifest, "config": v1.DescriptorEmptyJSON, "layers": layers})
	check(l.t, err)
	return l.Manifest("model", "7", v1.MediaTypeImageManifest, content)
}

func (l *lab) try(ctx context.Context, image string, flags ...string) (done Result, warnings string, err error) {
	var out, errs bytes.Buffer
	cmd := NewCommand()
	cmd.SetArgs(append([]string{l.URL + "/" + image, "--to", l.to, "--json"}, flags...))
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	if err = cmd.ExecuteContext(ctx); err == nil {
		err = json.Unmarshal(out.Bytes(), &done)
	}
	return done, errs.String(), err
}

func (l *lab) pull(flags ...string) Result {
	l.t.Helper()
	done, _, err := l.try(l.t.Context(), "model:7", flags...)
	check(l.t, err)
	return done
}

func (l *lab) refused(says string, flags ...string) {
	l.t.Helper()
	if _, _, err := l.try(l.t.Context(), "model:7", flags...); !strings.Contains(fmt.Sprint(err), says) {
		l.t.Errorf("the pull ends with %v, want %q", err, says)
	}
}

// has compares all files in the folder and beside it, except work files.
func (l *lab) has(want map[string]string) {
	l.t.Helper()
	got := map[string]string{}
	check(l.t, filepath.WalkDir(filepath.Dir(l.to), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.Contains(name, workFolder) {
			return err
		}
		content, err := os.ReadFile(name)
		got[strings.TrimPrefix(name, l.to+"/")] = string(content)
		return err
	}))
	if !maps.Equal(got, want) {
		l.t.Errorf("the folder has %.80q, want %.80q", got, want)
	}
}

func (l *lab) parts() []string {
	parts, err := filepath.Glob(filepath.Join(l.to, workFolder, "*"+partSuffix))
	check(l.t, err)
	return parts
}

func TestFilesAndArchives(t *testing.T) {
	l := newLab(t)
	pushed := l.push(l.raw("./a.gguf", weights), l.raw("a.gguf", weights), l.raw("größer/b c", weights), l.raw(".empty", ""),
		l.archive("tar", tar.Header{Name: "./"}, tar.Header{Name: "./bin/run", Size: 1, Mode: 0o4755}),
		l.archive("tar+gzip", tar.Header{Name: "g", Size: 2}, tar.Header{Name: "h", Size: 1}), l.archive("tar+zstd", tar.Header{Name: "z", Size: 3}))
	want := map[string]string{"a.gguf": weights, "größer/b c": weights, ".empty": "", "bin/run": "x", "g": "xx", "h": "x", "z": "xxx"}
	l.pull()
	l.has(want)
	if info, err := os.Stat(filepath.Join(l.to, "bin/run")); err != nil || info.Mode()&(fs.ModeSetuid|0o100) != 0o100 || len(l.parts()) > 0 {
		t.Errorf("the program is %v, %v, and the parts %q are left", info, err, l.parts())
	}
	if again := l.pull(); again.FromCluster != 0 || len(again.Files) != len(want) || again.Digest != pushed.Digest.String() {
		t.Errorf("the second pull: %+v", again)
	}
	for _, name := range []string{"a.gguf", "h"} {
		check(t, os.WriteFile(filepath.Join(l.to, name), []byte("!"+want[name][1:]), 0o600))
		l.refused("--overwrite")
		l.pull("--overwrite")
		l.has(want)
	}
}

func TestFilesComeInParallel(t *testing.T) {
	l := newLab(t)
	l.push(l.raw("a", "1"), l.raw("b", "2"), l.raw("c", "3"))
	var asked atomic.Int32
	all := make(chan struct{})
	l.On("GET .*/blobs/", func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		if asked.Add(1) == 3 {
			close(all)
		}
		registrytest.Stall(0, all)(w, q, next)
	})
	if l.pull(); asked.Load() != 3 {
		t.Errorf("three files that wait for each other took %d requests", asked.Load())
	}
}

func TestHostileArtifacts(t *testing.T) {
	l := newLab(t)
	for _, name := range []string{
		"../out", "a/../../out", filepath.Join(filepath.Dir(l.to), "out"), `..\out`, ".", "a//b", "a\x1b[2J", "a\u202eb", ".Atoll-Pull/lock", strings.Repeat("a/", 600) + "a",
	} {
		l.push(l.raw("fine", "1"), l.raw(name, "2"))
		l.refused("no safe path")
		l.push(l.archive("tar", tar.Header{Name: name, Size: 1}))
		l.refused("no safe path")
	}
	for one, other := range map[string]string{"a": "a", "b": "B", "c": "c/d", "e/f": "e", "\u00e9": "e\u0301"} {
		l.push(l.raw(one, "1"), l.raw(other, "2"))
		l.refused("collides")
	}
	for _, kind := range []byte{tar.TypeSymlink, tar.TypeLink, tar.TypeFifo} {
		l.push(l.archive("tar", tar.Header{Name: "up", Typeflag: kind, Linkname: ".."}, tar.Header{Name: "up/out", Size: 1}))
		l.refused("link or a special file")
	}
	l.push(l.archive("tar", tar.Header{Name: "a", Size: 1}), l.raw("a", "1"))
	l.refused("collides", "--parallel=1")
	l.push(l.archive("tar+zstd", tar.Header{Name: "bomb", Size: spareBytes + 2<<20}))
	l.refused("times its size")
	l.push(l.layer("tar+gzip", "a", weights))
	l.refused("not the archive")
	l.has(nil)
}

func TestLinksInTheFolderDoNotLeadOutside(t *testing.T) {
	l, outside := newLab(t), t.TempDir()
	check(t, os.Mkdir(l.to, 0o700))
	check(t, os.Symlink(outside, filepath.Join(l.to, "dir")))
	check(t, os.Symlink(filepath.Join(outside, "file"), filepath.Join(l.to, "file")))
	l.push(l.raw("dir/a", "1"))
	l.refused("escapes", "--overwrite")
	l.push(l.raw("file", "1"))
	l.pull("--overwrite")
	if written, err := os.ReadDir(outside); err != nil || len(written) > 0 {
		t.Errorf("outside the folder are %v, %v", written, err)
	}
}

func TestAnInterruptedPullContinues(t *testing.T) {
	const begun = 30_000
	for _, damaged := range []bool{false, true} {
		l := newLab(t)
		l.push(l.raw("a", weights))
		l.On("GET .*/blobs/", registrytest.Times(1, registrytest.Stall(begun, nil)))
		ctx, interrupt := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { _, _, err := l.try(ctx, "model:7"); ended <- err }()
		proctest.Eventually(t, proctest.ReadyTimeout, "the beginning is on the disk", func() bool {
			info, err := os.Stat(strings.Join(l.parts(), ""))
			return err == nil && info.Size() == begun
		})
		l.refused("another pull")
		interrupt()
		if err := <-ended; !strings.Contains(fmt.Sprint(err), "run it again") {
			t.Fatalf("the interrupted pull ends with %v", err)
		}
		l.has(nil)
		want := len(weights) - begun
		if damaged {
			check(t, os.WriteFile(l.parts()[0], make([]byte, begun), 0o600))
			want += len(weights)
		}
		l.Inject(t, "GET .*/blobs/", registrytest.Times(1, registrytest.Cut(1000)))
		if done := l.pull(); done.FromCluster != uint64(want) {
			t.Errorf("damaged %t: fetched %d bytes, want %d", damaged, done.FromCluster, want)
		}
		l.has(map[string]string{"a": weights})
	}
}

func TestWrongBytesGetNoName(t *testing.T) {
	l := newLab(t)
	pushed := l.push(l.raw("a", weights))
	mend := l.On("GET .*/blobs/", registrytest.Corrupt())
	l.refused("do not match")
	mend()
	l.On("GET .*/manifests/", registrytest.Corrupt())
	if _, _, err := l.try(t.Context(), "model@"+pushed.Digest.String()); !strings.Contains(fmt.Sprint(err), "do not match") {
		t.Errorf("a wrong manifest: %v", err)
	}
	l.has(nil)
}

func TestTheClusterTakesOverFromAnEdge(t *testing.T) {
	for name, test := range map[string]struct {
		fault       registrytest.Fault
		fromCluster int
	}{
		"works":   {registrytest.Before(func() {}), 0},
		"breaks":  {registrytest.Cut(1000), len(weights) - 1000},
		"lies":    {registrytest.Corrupt(), len(weights)},
		"refuses": {registrytest.Status(http.StatusServiceUnavailable), len(weights)},
	} {
		l, edge := newLab(t), newLab(t)
		l.push(l.raw("a", weights))
		edge.push(edge.raw("a", weights))
		edge.On("GET .*/blobs/", test.fault)
		edge.On("GET .*/manifests/", registrytest.Header("Warning", `299 - "cut off"`))
		done, warnings, err := l.try(t.Context(), "model:7", "--edge", edge.URL)
		if err != nil || done.FromCluster != uint64(test.fromCluster) ||
			strings.Contains(warnings, "the edge has failed") != (test.fromCluster > 0) || !strings.Contains(warnings, "warning: cut off\n") {
			t.Errorf("an edge that %s: %+v, %q, %v", name, done, warnings, err)
		}
		l.has(map[string]string{"a": weights})
	}
}

func TestAnEdgeGetsNoPassword(t *testing.T) {
	password := filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(password, []byte("secret"), 0o600))
	for _, scheme := range []string{"Basic", "Bearer"} {
		l, edge := newLab(t), newLab(t)
		l.push(l.raw("a", "1"))
		edge.Inject(t, ".", registrytest.Status(http.StatusUnauthorized, "Www-Authenticate", fmt.Sprintf("%s realm=%q", scheme, edge.URL+"/token")))
		l.pull("--edge", edge.URL, "--user=gpu", "--password-file", password)
		for _, q := range edge.Requests(".") {
			if _, _, sent := q.BasicAuth(); sent {
				t.Errorf("an edge that asks by %s gets the password at %s", scheme, q.URL)
			}
		}
		if l.Count("GET /token") == 0 {
			t.Error("the cluster was not asked for a token")
		}
	}
}

func TestIndexesAndMistakes(t *testing.T) {
	l := newLab(t)
	l.refused("atoll tag list model")
	l.refused("--to", "--to=")
	l.refused("--parallel", "--parallel=0")
	l.refused("--password-file", "--user=gpu")
	l.Image("model", "7", []byte("a layer"))
	l.refused("container image")
	one, other := l.push(l.raw("a", "1")), l.push(l.raw("a", "2"))
	l.Index("model", "7", one, other)
	l.refused("2 entries")
	one.Platform, other.Platform = &v1.Platform{OS: "linux", Architecture: "amd64"}, &v1.Platform{OS: "linux", Architecture: "arm64"}
	l.Index("model", "7", one, other)
	l.refused("0 entries", "--platform=linux/s390x")
	l.pull("--platform=linux/aarch64")
	l.has(map[string]string{"a": "2"})
}
