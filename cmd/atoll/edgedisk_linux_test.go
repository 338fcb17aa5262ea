package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/node/nodetest"
)

func (e *testEdge) must(errs ...error) {
	e.s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		e.s.t.Fatal(err)
	}
}

func (e *testEdge) files(pattern string) []string {
	e.s.t.Helper()
	paths, err := filepath.Glob(filepath.Join(e.cfg.Data, pattern))
	if len(paths) == 0 {
		e.s.t.Fatalf("the edge has no file %s: %v", pattern, err)
	}
	return paths
}

// hang puts named pipes in the place of files, so that opening them hangs until release is called.
func (e *testEdge) hang(paths []string, suffix string) (release func()) {
	var links []string
	for _, path := range paths {
		link := filepath.Join(e.s.t.TempDir(), "pipe")
		e.must(unix.Mkfifo(link, 0o600), os.RemoveAll(path+suffix), os.Link(link, path+suffix))
		links = append(links, link)
	}
	var pipes []io.Closer
	release = sync.OnceFunc(func() {
		for i, link := range links {
			pipe, err := os.OpenFile(link, os.O_RDWR, 0)
			e.must(err, os.RemoveAll(paths[i]+suffix))
			pipes = append(pipes, pipe)
		}
	})
	deadline := time.AfterFunc(2*nodetest.FormTimeout, func() {
		e.s.t.Error("the test waits for a disk that hangs")
		release()
	})
	e.s.t.Cleanup(func() {
		deadline.Stop()
		release()
		e.stop()
		for _, pipe := range pipes {
			pipe.Close()
		}
	})
	return release
}

// breakManifests replaces the folder of manifests with a link to itself, so that all its use fails until mend is called.
func (e *testEdge) breakManifests() (mend func()) {
	folder := e.files("edge-manifests")[0]
	swap := func() {
		e.must(unix.Renameat2(unix.AT_FDCWD, folder, unix.AT_FDCWD, folder+".away", unix.RENAME_EXCHANGE))
	}
	e.must(os.Symlink(folder, folder+".away"))
	swap()
	return swap
}

// restart also waits until the edge has stored all that it can.
func (e *testEdge) restart() *testEdge {
	e.stop()
	return e.start()
}

func (e *testEdge) awaitLog(text string) {
	e.s.t.Helper()
	e.s.await("the edge logs "+text, func() bool { return strings.Contains(e.log.String(), text) })
}

func (e *testEdge) withMetrics() *testEdge {
	e.cfg.MetricsListen = fmt.Sprint("127.0.0.1:", proctest.FreePort(e.s.t))
	return e
}

func (e *testEdge) awaitMetric(line string) {
	e.s.t.Helper()
	e.s.await(line, func() bool {
		metrics, err := requesttest.Read(http.Get("http://" + e.cfg.MetricsListen + "/metrics"))
		return err == nil && strings.Contains(metrics.Text, "\n"+line+"\n")
	})
}

func TestEdgeServesWhileAWriteHangs(t *testing.T) {
	s, e := startShip(t)
	e.pulls("", s.image("apps/web", "v1"))
	e.stop()
	e.withMetrics().start()
	release := e.hang(e.files("edge-manifests/*"), durable.NewSuffix)
	moved, other := s.image("apps/web", "v1"), s.image("apps/db", "v1")
	e.pulls("", moved, "!Warning")
	e.pulls("", other, "!Warning")
	s.setCut(true)
	e.pulls("", moved, "cut off")
	e.awaitMetric("atoll_edge_files_outdated 1")

	release()
	s.await("the edge stores again", func() bool { return e.stores([]byte(other.digest)) })
	e.restart().pulls("", moved, "cut off")
	e.pulls("", other, "cut off")
}

func TestEdgeServesWhileAReadHangs(t *testing.T) {
	s, e := startShip(t)
	image := s.image("apps/web", "v1")
	e.pulls("", image)
	e.hang(e.files("edge-blobs/*/*"), "")
	e.pulls("", image, "!Warning")
}

func TestEdgeDeletesABannedImageWhenItsDiskRecovers(t *testing.T) {
	s, e := startShip(t)
	good, banned := s.image("apps/web", "v1"), s.image("apps/web", "bad")
	e.pulls("", good)
	e.pulls("", banned)
	mend := e.restart().breakManifests()
	s.atoll("gate ban " + banned.digest + " --reason malware")
	e.awaitLog("has dropped")
	s.setCut(true)
	mend()
	s.await("the edge has deleted the manifest", func() bool { return !e.stores([]byte(banned.digest)) })
	e.restart().pulls("", good, "cut off")
	e.get("", banned.tag, "status 503")
}

func TestEdgeBringsNoTagBackThatItCouldNotDelete(t *testing.T) {
	s, e := startShip(t)
	e.pulls("", s.image("apps/web", "v1"))
	mend, moved := e.restart().breakManifests(), s.image("apps/web", "v1")
	e.pulls("", moved)
	e.stop()
	mend()
	e.start()
	s.setCut(true)
	e.get("", moved.tag, "status 503", "has not kept this")
}

func TestEdgeStartsOnAFullDisk(t *testing.T) {
	disk := t.TempDir()
	needtest.Root(t)
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=4m"); err != nil {
		needtest.Missing(t, "mount a tmpfs: "+err.Error())
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) }) // Otherwise removing the folder fails.
	s := startEdgeSite(t, 1)
	s.atoll("edge group set gpu --open apps/** --offline 1d")
	e, image, ballast := s.newEdge("ship"), s.image("apps/web", "v1"), filepath.Join(disk, "ballast")
	e.cfg.Data = disk
	e.must(os.WriteFile(ballast, make([]byte, 4<<20), 0o600))
	e.withMetrics().start().pulls("", image)
	e.awaitMetric("atoll_edge_files_outdated 1")

	// Once there is room, the edge stores all that it needs to start without its cluster.
	e.must(os.Remove(ballast))
	e.awaitMetric("atoll_edge_files_outdated 0")
	s.setCut(true)
	e.restart().get("", image.tag, image.digest, "cut off")
}

func TestEdgeStoresAgainWhatSomebodyHasDeleted(t *testing.T) {
	s, e := startShip(t)
	image := s.image("apps/web", "v1")
	e.pulls("", image)
	for _, path := range e.restart().files("edge-[imo]*") {
		e.must(os.RemoveAll(path))
	}
	s.setCut(true)
	e.restart().pulls("", image, "cut off")
}
