package metadata

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/proto"
)

// replicatedLog is a log that the first machine applies at once, and the others when they are told to.
type replicatedLog struct {
	machines []*Machine
	entries  []consensus.Entry
}

func (l *replicatedLog) Propose(_ context.Context, command []byte) ([]byte, uint64, error) {
	index := uint64(len(l.entries) + 1)
	l.entries = append(l.entries, consensus.Entry{Index: index, Term: 1, Data: command})
	results, err := l.machines[0].Apply(l.entries[index-1:])
	if err != nil {
		return nil, 0, err
	}
	return results[0], index, nil
}

func (l *replicatedLog) ReadIndex(context.Context) error { return nil }

// advance has a machine apply at most so many entries more.
func (l *replicatedLog) advance(t *testing.T, m *Machine, most int) {
	t.Helper()
	applied, _ := m.Applied()
	next := l.entries[applied:min(len(l.entries), int(applied)+most)]
	if len(next) == 0 {
		return
	}
	if _, err := m.Apply(next); err != nil {
		t.Fatal(err)
	}
}

// feedModel knows which changes there must be.
type feedModel struct {
	// tags are the digests by repository and tag, manifests those that a repository has.
	tags      map[string]map[string]string
	manifests map[string]map[string]bool
	changes   []string
	recording bool
}

func (m *feedModel) note(action, repository, tag, old, next string) {
	if m.recording {
		m.changes = append(m.changes, fmt.Sprint(action, " ", repository, ":", tag, " ", old, ">", next))
	}
}

func (m *feedModel) put(repository, digest string, tags []string) {
	if m.manifests[repository] == nil {
		m.manifests[repository], m.tags[repository] = map[string]bool{}, map[string]string{}
		m.note("REPOSITORY_CREATED", repository, "", "", "")
	}
	if !m.manifests[repository][digest] {
		m.manifests[repository][digest] = true
		m.note("MANIFEST_PUSHED", repository, "", "", digest)
	}
	for _, tag := range tags {
		if old := m.tags[repository][tag]; old != digest {
			m.tags[repository][tag] = digest
			m.note("TAG_MOVED", repository, tag, old, digest)
		}
	}
}

func (m *feedModel) deleteTag(repository, tag string) {
	m.note("TAG_DELETED", repository, tag, m.tags[repository][tag], "")
	delete(m.tags[repository], tag)
}

func (m *feedModel) deleteManifest(repository, digest string) {
	for _, tag := range slices.Sorted(maps.Keys(m.tags[repository])) {
		if m.tags[repository][tag] == digest {
			m.deleteTag(repository, tag)
		}
	}
	m.note("MANIFEST_DELETED", repository, "", digest, "")
	delete(m.manifests[repository], digest)
}

func (m *feedModel) deleteRepository(repository string) {
	for _, tag := range slices.Sorted(maps.Keys(m.tags[repository])) {
		m.deleteTag(repository, tag)
	}
	for _, digest := range slices.Sorted(maps.Keys(m.manifests[repository])) {
		m.deleteManifest(repository, digest)
	}
	m.note("REPOSITORY_DELETED", repository, "", "", "")
	delete(m.manifests, repository)
	delete(m.tags, repository)
}

// feedReader reads now here, now there.
type feedReader struct {
	at  ChangePlace
	got []string
}

// read reads on at a node, and breaks off somewhere. It reports whether changes are gone that it has not seen.
func (r *feedReader) read(t *testing.T, s *Store, random *rand.Rand) (gone bool) {
	t.Helper()
	changes, to, _, err := s.ChangesAfter(r.at, 1+random.IntN(5))
	if errors.Is(err, ErrChangesDropped) {
		return true
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(changes) > 0 && random.IntN(3) == 0 {
		changes = changes[:random.IntN(len(changes))+1]
		to = changes[len(changes)-1].Place
	}
	for _, change := range changes {
		action := strings.TrimPrefix(change.GetAction().String(), "CHANGE_ACTION_")
		r.got = append(r.got, fmt.Sprint(action, " ", change.GetRepository(), ":", change.GetTag(), " ", change.GetOldDigest(), ">", change.GetNewDigest()))
	}
	r.at = to
	return false
}

// TestFeedHasEveryChangeOnce has readers go from node to node, of which some are behind, while random commands change the state. Each
// reader sees what the commands must have changed, in order and once.
func TestFeedHasEveryChangeOnce(t *testing.T) {
	histories := 20
	if !needtest.All() {
		histories = 3
	}
	t.Run("fixed seed", func(t *testing.T) {
		if seen, overtaken := testFeed(t, rand.New(rand.NewPCG(1, 0))); seen < 50 || overtaken == 0 {
			t.Errorf("the readers have seen %d changes on their way, and %d readers have missed dropped ones", seen, overtaken)
		}
	})
	for range histories - 1 {
		seed := rand.Uint64()
		t.Run(fmt.Sprint(seed), func(t *testing.T) { testFeed(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// testFeed returns how many changes the readers have seen while they went from node to node, and how many readers have missed dropped ones.
func testFeed(t *testing.T, random *rand.Rand) (seen, overtaken int) {
	log, now := &replicatedLog{}, time.UnixMilli(1_000_000)
	var stores []*Store
	for range 3 {
		log.machines = append(log.machines, openMachine(t, t.TempDir()))
		stores = append(stores, storeOfAnyRelease(log.machines[len(log.machines)-1], log, StoreConfig{Now: func() time.Time { return now }, ChangeAge: time.Minute}))
	}
	joinNodes(t, stores[0], "n1")
	model := &feedModel{tags: map[string]map[string]string{}, manifests: map[string]map[string]bool{}}
	repositories := []string{"a", "a-b", "b"}
	change := func() {
		repository, tag, content := repositories[random.IntN(3)], fmt.Sprint("v", random.IntN(3)), fmt.Sprint(random.IntN(4))
		var err error
		known := true // otherwise the command must be refused
		switch random.IntN(12) {
		default:
			tags := []string{tag, "latest"}[:random.IntN(3)]
			err = stores[0].PutManifest(t.Context(), &proto.PutManifest{Repository: repository, Tags: tags, Manifest: manifestOf(content)})
			model.put(repository, digestOf(content), tags)
		case 0, 1:
			err = stores[0].DeleteTag(t.Context(), repository, tag, nil)
			if _, known = model.tags[repository][tag]; known {
				model.deleteTag(repository, tag)
			}
		case 2:
			err = stores[0].DeleteManifest(t.Context(), repository, digestOf(content), nil)
			if known = model.manifests[repository][digestOf(content)]; known {
				model.deleteManifest(repository, digestOf(content))
			}
		case 3:
			if !model.recording { // The first release can't.
				return
			}
			err = stores[0].DeleteRepository(t.Context(), repository)
			if known = model.manifests[repository] != nil; known {
				model.deleteRepository(repository)
			}
		}
		if known != (err == nil) {
			t.Fatalf("known %v, %v", known, err)
		}
	}
	for range 20 {
		change()
	}
	raiseTo(t, stores[0], NewestLevel)
	model.recording = true
	for _, m := range log.machines[1:] {
		log.advance(t, m, len(log.entries))
	}
	readers := []*feedReader{{}, {}, {}, {}}
	dropped := 0
	for range 300 {
		switch random.IntN(10) {
		default:
			change()
		case 0:
			now = now.Add(20 * time.Second)
			if _, err := stores[0].Expire(t.Context()); err != nil {
				t.Fatal(err)
			}
			count, _, err := stores[0].ChangesOnRecord()
			if err != nil {
				t.Fatal(err)
			}
			dropped = len(model.changes) - int(count)
		case 1, 2, 3:
			log.advance(t, log.machines[1+random.IntN(2)], random.IntN(10))
		}
		for _, reader := range readers {
			if random.IntN(3) == 0 {
				reader.read(t, stores[random.IntN(3)], random)
			}
		}
	}
	for i, reader := range readers {
		want := model.changes
		seen += len(reader.got)
		if !slices.Equal(reader.got, want[:min(len(want), len(reader.got))]) {
			t.Errorf("on its way, reader %d has seen\n%q\nof the changes\n%q", i, reader.got, want)
		}
		if gone := reader.read(t, stores[0], random); gone {
			oldest, err := stores[0].OldestPlace()
			if err != nil || dropped == 0 {
				t.Fatal("nothing is gone", err)
			}
			reader.at, reader.got, want = oldest, nil, model.changes[dropped:]
			overtaken++
		}
		for reader.at != stores[0].NewestPlace() {
			reader.read(t, stores[0], random)
		}
		if !slices.Equal(reader.got, want) {
			t.Errorf("reader %d got\n%q\nwant\n%q", i, reader.got, want)
		}
	}
	checkInvariants(t, log.machines[0])
	return seen, overtaken
}

// TestFeedKnowsWhatIsGone: a reader is told that it has missed something only if it has.
func TestFeedKnowsWhatIsGone(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	s, _ := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }, ChangeAge: time.Minute})
	raiseTo(t, s, NewestLevel)
	before := s.NewestPlace()
	if err := s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Tags: []string{"v1"}, Manifest: manifestOf("m")}); err != nil {
		t.Fatal(err)
	}
	first, _, _, err := s.ChangesAfter(before, 10)
	if err != nil || len(first) != 3 {
		t.Fatal(first, err)
	}
	now = now.Add(time.Hour)
	if dropped, err := s.Expire(t.Context()); err != nil || dropped != 3 {
		t.Fatal(dropped, err)
	}
	for place, want := range map[ChangePlace]error{{}: ErrChangesDropped, before: ErrChangesDropped, first[1].Place: ErrChangesDropped, first[2].Place: nil, s.NewestPlace(): nil} {
		if rest, _, _, err := s.ChangesAfter(place, 10); !errors.Is(err, want) || len(rest) != 0 {
			t.Errorf("after %v: %v, %v, want %v", place, rest, err, want)
		}
	}
	if count, oldest, err := s.ChangesOnRecord(); count != 0 || !oldest.IsZero() || err != nil {
		t.Errorf("%d on record, the oldest from %v, %v", count, oldest, err)
	}
}

// TestBellWakesWaiters: whoever waits learns of the next change, and of no others.
func TestBellWakesWaiters(t *testing.T) {
	s, _ := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, NewestLevel)
	more := s.MoreChanges()
	joinNodes(t, s, "n1")
	select {
	case <-more:
		t.Error("a new node is no change of the record")
	default:
	}
	if err := s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: manifestOf("m")}); err != nil {
		t.Fatal(err)
	}
	<-more
	if changes, _, _, err := s.ChangesAfter(ChangePlace{}, 10); err != nil || len(changes) != 2 {
		t.Errorf("after the bell: %v, %v", changes, err)
	}
}
