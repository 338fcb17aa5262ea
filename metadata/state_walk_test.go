package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// writerFunc lets a test act between two slices.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func (h *history) raise() {
	raise := &proto.RaiseLevel{Level: min(h.machine.Level()+1, NewestLevel), Members: memberIDs(h.machine.Nodes())}
	h.add(&proto.Command{Body: &proto.Command_RaiseLevel{RaiseLevel: raise}})
}

// pushNoise pushes inline blobs of 16 KiB that don't compress, and returns their digests.
func pushNoise(t *testing.T, s *Store, name string, count int) (digests []string) {
	t.Helper()
	random := rand.NewChaCha8([32]byte{})
	for i := range count {
		id, content := fmt.Sprint(name, i), make([]byte, 16<<10)
		_, _ = random.Read(content)
		extent := inlineOf(id, string(content))
		noError(t, s.CommitBlob(t.Context(), &proto.CommitBlob{Repository: "app", Digest: digestOf(id), Size: extent.Size, Extents: []*proto.Extent{extent}}))
		digests = append(digests, digestOf(id))
	}
	return digests
}

func TestTransferOfAChangingState(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		h := makeHistory(t, seed, 150)
		h.machine.db.SliceRecords = 7
		var sent bytes.Buffer
		noError(t, h.machine.SendState(t.Context(), writerFunc(func(p []byte) (int, error) {
			checkFolder(t, h.machine)
			switch h.rand.IntN(40) {
			case 0:
				h.raise()
			case 1:
				noError(t, h.machine.Sync())
			case 2:
				noError(t, h.machine.Compact(t.Context(), nil))
			default:
				h.add(h.command())
			}
			return sent.Write(p)
		})))
		backedUp, err := ArchiveConfig{Dir: t.TempDir()}.Receive(bytes.NewReader(sent.Bytes()))
		noError(t, err)
		noError(t, errors.Join(backedUp.machine.Verify(), backedUp.Close()))
		follower := openMachine(t, t.TempDir())
		received, err := follower.ReceiveState(&sent)
		noError(t, err)
		noError(t, received.Install())
		received.Discard()
		if applied, _ := follower.Applied(); applied <= h.entries[200].Index || !follower.Verified() {
			t.Fatalf("the follower has log index %d", applied)
		}
		_, err = follower.Apply(h.entries)
		noError(t, errors.Join(err, follower.Verify()))
		h.checkSame(t, follower)
		checkFolder(t, follower)
	}
}

func TestDamagedTransferIsNotReceived(t *testing.T) {
	t.Parallel()
	h := makeHistory(t, 30, 60)
	h.machine.db.SliceRecords = 50
	var sent bytes.Buffer
	noError(t, h.machine.SendState(t.Context(), &sent))
	m := openMachine(t, t.TempDir())
	for range 40 {
		offset := h.rand.IntN(sent.Len())
		flipped := bytes.Clone(sent.Bytes())
		flipped[offset] ^= 1 << h.rand.IntN(8)
		for _, harmed := range [][]byte{flipped, flipped[:offset]} {
			if _, err := m.ReceiveState(bytes.NewReader(harmed)); err == nil {
				t.Fatalf("received %d bytes with damage at %d", len(harmed), offset)
			}
			checkFolder(t, m)
		}
	}
}

func TestEveryWalkMissesAVanishedRecord(t *testing.T) {
	for name, walk := range map[string]func(*Machine) error{
		"check":      func(m *Machine) error { return m.VerifyInBackground(t.Context()) },
		"transfer":   func(m *Machine) error { return m.SendState(t.Context(), io.Discard) },
		"compaction": func(m *Machine) error { return m.Compact(t.Context(), nil) },
	} {
		s, log := openStore(t, StoreConfig{})
		noError(t, s.PutManifest(t.Context(), putOf("app", "content", "v1")))
		loseRecord(t, log.machine, bucketTags, keyOf("app", "v1"))
		if err := walk(log.machine); !errors.Is(err, ErrCorrupt) || log.machine.Verified() {
			t.Errorf("%s: error is %v", name, err)
		}
		checkFolder(t, log.machine)
	}
}

func TestCompactionsAndChecksBesideWrites(t *testing.T) {
	t.Parallel()
	h := makeHistory(t, 31, 100)
	for i := range 600 {
		if i%100 == 0 {
			h.raise()
		}
		h.add(h.command())
	}
	m := openMachine(t, t.TempDir())
	m.db.SliceRecords = 20
	for from := 0; from < len(h.entries); from += 50 {
		var walks sync.WaitGroup
		var compacted, checked error
		walks.Go(func() { compacted = m.Compact(t.Context(), nil) })
		walks.Go(func() { checked = m.Verify() })
		for i := from; i < min(from+50, len(h.entries)); i++ {
			_, err := m.Apply(h.entries[i : i+1])
			noError(t, err)
		}
		walks.Wait()
		noError(t, errors.Join(compacted, checked))
	}
	noError(t, m.Close())
	h.checkSame(t, openMachine(t, m.cfg.Dir))
}

// TestCompactionSurvivesEachStep opens the folder as a crash before each commit would leave it, and pushes at those moments.
func TestCompactionSurvivesEachStep(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	m := log.machine
	digests := pushNoise(t, s, "old", 200)
	raiseTo(t, s, packedLevel)
	errFull := errors.New("no room")
	if err := m.Compact(t.Context(), func() error { return errFull }); !errors.Is(err, errFull) {
		t.Fatalf("error is %v", err)
	}
	checkFolder(t, m)
	steps := 0
	noError(t, m.Compact(t.Context(), func() error {
		dir := t.TempDir()
		noError(t, errors.Join(m.Sync(), os.CopyFS(dir, os.DirFS(m.cfg.Dir))))
		crashed := openMachine(t, dir)
		checkFolder(t, crashed)
		steps++
		digests = append(digests, pushNoise(t, s, fmt.Sprint("new", steps), 1)...)
		return crashed.Verify()
	}))
	noError(t, m.Verify())
	if steps < 2 {
		t.Errorf("the compaction took %d steps", steps)
	}
	for _, digest := range digests {
		_, err := s.Blob(t.Context(), "app", digest)
		noError(t, err)
	}
}

func TestSnapshotHasLiveRecordsOnly(t *testing.T) {
	s, log := openStore(t, StoreConfig{})
	noError(t, s.PutManifest(t.Context(), putOf("app", "PASSWORD=leaked", "v1")))
	noError(t, log.machine.Sync())
	hasPassword := func() bool { return bytes.Contains(snapshotOf(t, log.machine), []byte("leaked")) }
	before := hasPassword()
	noError(t, s.submit(t.Context(), &proto.DeleteManifest{Repository: "app", Digest: digestOf("PASSWORD=leaked")}))
	if !before || hasPassword() {
		t.Errorf("the snapshot has the password before its deletion: %t, and after it: %t", before, hasPassword())
	}
}

func TestConfigurationsAreCompressedFromTheirLevelOn(t *testing.T) {
	config := `{"history":[` + strings.Repeat(`{"created_by":"RUN make"},`, 300) + `{}]}`
	for level, wantPieces := range map[uint32]int{deflateLevel - 1: 4, deflateLevel: 1} {
		s, log := openEmptyStore(t, StoreConfig{})
		raiseTo(t, s, level)
		extent := inlineOf("config", config)
		noError(t, s.CommitBlob(t.Context(), &proto.CommitBlob{Repository: "app", Digest: digestOf(config), Size: extent.Size, Extents: []*proto.Extent{extent}}))
		blob, err := s.Blob(t.Context(), "app", digestOf(config))
		noError(t, err)
		if string(blob.GetExtents()[0].GetContent()) != config || string(extent.Content) != config {
			t.Errorf("level %d: the content has changed", level)
		}
		noError(t, log.machine.view(func(v view) error {
			pieces, _, err := v.Suffixes(bucketExtentContents, span{}, 10)
			if len(pieces) != wantPieces {
				t.Errorf("level %d: %d pieces, want %d", level, len(pieces), wantPieces)
			}
			return err
		}))
	}
}

func TestUndoneWritesAreNoDamageToAWalk(t *testing.T) {
	log := logWithBadEntry(t, NewestLevel)
	m := openWithBug(t, t.TempDir(), panickingBug)
	applyEntries(t, m, log[:1], nil)
	err := m.Compact(t.Context(), func() error {
		applyEntries(t, m, log, ErrHalted)
		return nil
	})
	if !errors.Is(err, state.ErrWritesUndone) {
		t.Errorf("error is %v", err)
	}
	noError(t, m.CheckHalt())
}
