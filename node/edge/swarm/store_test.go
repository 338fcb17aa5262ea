package swarm

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

func files(s *Store) []string {
	paths, _ := filepath.Glob(filepath.Join(s.cfg.Dir, "*", "*"))
	return paths
}

func TestSizesAroundFramesAndPieces(t *testing.T) {
	r := newRig(t)
	s := r.edge(roomy)
	for _, size := range []int{0, 1, contentBytes - 1, contentBytes, contentBytes + 1, pieceFrames * contentBytes, pieceFrames*contentBytes + 1} {
		g := r.blob(size)
		r.must(r.read(s, g, g.Size/2, g.Size/3))
		r.must(s.Fetch(t.Context(), g))
		r.must(r.pull(s, unsigned(g)))
		if bytes, of := s.Held(g.Digest); bytes != g.Size || of != g.Size {
			t.Errorf("the edge holds %d of %d bytes, want %d", bytes, of, size)
		}
	}
}

func TestManyReadersShareOneDownload(t *testing.T) {
	r := newHeldRig(t)
	s, g := r.edge(roomy), r.blob(9*mib)
	r.must(r.read(s, g, 0, mib/2)) // It is served before the rest has come, and hangs up.
	var readers errgroup.Group
	for i := range uint64(8) {
		readers.Go(func() error { return r.read(s, g, i*mib, g.Size-i*mib) })
	}
	r.release()
	r.must(readers.Wait())
	if got := s.Stats().FromCluster; got != g.Size {
		t.Errorf("the edge has fetched %d bytes for a blob of %d", got, g.Size)
	}
}

func TestAFarRangeFetchesLittle(t *testing.T) {
	r := newRig(t)
	s, g := r.edge(roomy), r.blob(1)
	g.Size = 160 * mib
	r.blobs.Store(g.Digest, make([]byte, g.Size))
	r.must(r.read(s, g, 130*mib, 100))
	if got := s.Stats().FromCluster; got > 9*mib {
		t.Errorf("the edge has fetched %d bytes", got)
	}
}

func TestABlobLargerThanTheBudgetPassesOnce(t *testing.T) {
	r := newRig(t)
	s, pinned, g := r.edge(13*mib), r.blob(mib/2), r.blob(30*mib)
	s.Pin([]string{pinned.Digest})
	r.must(s.Fetch(t.Context(), pinned))
	r.must(r.pull(s, g))
	r.must(r.pull(s, unsigned(pinned)))
	var used int64
	for _, path := range files(s) {
		info, err := os.Stat(path)
		r.must(err)
		used += info.Size()
	}
	if got := s.Stats().FromCluster; got != g.Size+pinned.Size || used > 13*mib {
		t.Errorf("the edge has fetched %d bytes, and uses %d", got, used)
	}
	if s.Fetch(t.Context(), g) == nil {
		t.Error("a blob that does not fit counts as warm")
	}
}

func TestAnEdgeWithoutRoomOrFolderStillServes(t *testing.T) {
	r := newRig(t)
	g := r.blob(2 * mib)
	r.must(r.read(r.edge(1), g, 1000, mib))
	s := r.edge(roomy)
	r.must(r.pull(s, g))
	r.must(os.RemoveAll(s.cfg.Dir))
	r.must(r.pull(s, g))
}

func TestBlobsSurviveARestartAndDamageIsFetchedAgain(t *testing.T) {
	r := newRig(t)
	cfg, g := r.config(roomy), r.blob(6*mib)
	s := r.open(cfg)
	r.must(r.pull(s, g))
	s.Close()
	cfg.Listener = nil
	s = r.open(cfg)
	r.must(r.pull(s, unsigned(g)))
	content, err := os.ReadFile(files(s)[0])
	r.must(err)
	content[mib]++
	r.must(os.WriteFile(files(s)[0], content, 0o600))
	r.must(r.pull(s, g))
	if got := s.Stats().FromCluster; got != pieceFrames*contentBytes {
		t.Errorf("the edge has fetched %d bytes, want one piece", got)
	}
}

func TestDropEndsADownload(t *testing.T) {
	r := newHeldRig(t)
	s, g := r.edge(roomy), r.blob(2*mib)
	r.must(r.read(s, g, 0, 10))
	s.Drop(g.Digest)
	if err := r.read(s, unsigned(g), 0, 10); !errors.Is(err, errNotHeld) || len(files(s))+len(s.Digests()) > 0 {
		t.Errorf("a read returns %v, and the edge has %v in %v", err, s.Digests(), files(s))
	}
}

func TestAPullGoesPastADiskThatHangs(t *testing.T) {
	needtest.Long(t, "waits for a time-out of real length")
	r := newRig(t)
	s, err := open(r.config(roomy), func(int) error { <-t.Context().Done(); return nil })
	r.must(err)
	t.Cleanup(s.Close)
	r.must(r.pull(s, r.blob(2*mib)))
}

func TestAFooterDoesNotWaitForTheBlob(t *testing.T) {
	r := newHeldRig(t)
	g := r.blob(11 * mib)
	r.must(r.read(r.edge(roomy), g, g.Size-51, 51))
}

func TestFetchBringsDeletedFilesBack(t *testing.T) {
	r := newRig(t)
	s, g := r.edge(roomy), r.blob(mib)
	r.must(s.Fetch(t.Context(), g))
	r.must(os.Remove(files(s)[0]))
	r.must(s.Fetch(t.Context(), g))
	r.must(r.pull(s, unsigned(g)))
}
