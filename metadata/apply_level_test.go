package metadata

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// raiseTo has a cluster of one node go on with a level.
func raiseTo(t testing.TB, s *Store, level uint32) {
	t.Helper()
	for next := s.Level() + 1; next <= level; next++ {
		if err := s.RaiseLevel(t.Context(), next, s.LocalNodes()); err != nil {
			t.Fatal(err)
		}
	}
	if s.Level() != level {
		t.Fatalf("level is %d, not %d", s.Level(), level)
	}
}

// TestStateKeepsItsLevel takes a state through a restart, a snapshot and a backup, before and after its level is raised.
func TestStateKeepsItsLevel(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1")
	for level := OldestLevel; level <= NewestLevel; level++ {
		raiseTo(t, s, level)
		if err := s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Tags: []string{"latest"}, Manifest: manifestOf(fmt.Sprint("of level ", level))}); err != nil {
			t.Fatal(err)
		}
		checkInvariants(t, log.machine)

		var snapshot bytes.Buffer
		state, _, _, err := log.machine.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(&snapshot, state); err != nil {
			t.Fatal(err)
		}
		archive, err := OpenArchive(t.TempDir(), &snapshot)
		if err != nil {
			t.Fatal(err)
		}
		if err := log.machine.Close(); err != nil {
			t.Fatal(err)
		}
		log.machine = openMachine(t, log.machine.cfg.Dir)
		s = storeOfAnyRelease(log.machine, log, StoreConfig{})
		_, hash := log.machine.StateHash()
		if _, archived := archive.machine.StateHash(); s.Level() != level || archive.Level() != level || !bytes.Equal(archived, hash) {
			t.Errorf("level %d is %d after a restart and %d in a backup; hashes %x, %x", level, s.Level(), archive.Level(), hash, archived)
		}
		if err := errors.Join(state.Close(), archive.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNewerLevelIsRefused: a program that does not know a level says so, and leaves the state alone.
func TestNewerLevelIsRefused(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, NewestLevel)
	dir := copyState(t, log.machine, nil)
	db, err := bolt.Open(filepath.Join(dir, stateFile), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		newer := binary.BigEndian.AppendUint64(nil, formatBefore+uint64(NewestLevel)+1)
		return tx.Bucket([]byte(state.LocalBucket)).Put([]byte(keyFormat), state.Seal(state.LocalBucket, []byte(keyFormat), newer))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenMachine(MachineConfig{Dir: dir}); !errors.Is(err, ErrLevelUnknown) || errors.Is(err, ErrCorrupt) {
		t.Errorf("a state of a newer level: %v", err)
	}
	raise := &proto.Command{RequestId: requestID(1), Body: &proto.Command_RaiseLevel{RaiseLevel: &proto.RaiseLevel{Level: NewestLevel + 1}}}
	if _, err := log.machine.Apply([]consensus.Entry{entryOf(t, log.last+1, raise)}); !errors.Is(err, ErrUnknownCommand) {
		t.Errorf("a newer level in the log: %v", err)
	}
}

// commandLog keeps the last command.
type commandLog struct {
	*localLog
	last *proto.Command
}

func (l *commandLog) Propose(ctx context.Context, data []byte) (result []byte, logIndex uint64, err error) {
	if l.last, err = decodeCommand(data); err != nil {
		return nil, 0, err
	}
	return l.localLog.Propose(ctx, data)
}

// TestNothingIsSentTooEarly: what a program of an older release does not know gets into the log only when none runs any more.
func TestNothingIsSentTooEarly(t *testing.T) {
	_, local := openEmptyStore(t, StoreConfig{})
	log := &commandLog{localLog: local}
	s := NewStore(local.machine, log, StoreConfig{})
	ctx := WithAccount(t.Context(), "user:alice")
	hold := func(settings *proto.Settings) { settings.UpgradeHeld = true }

	if err := s.PutNode(ctx, &proto.Node{Id: "n1", Name: "one"}, ""); err != nil || log.last.GetAccount() != "" {
		t.Errorf("at level 1: %v, command %v", err, log.last)
	}
	if err := s.ChangeSettings(ctx, hold); !errors.Is(err, ErrLevel) {
		t.Errorf("a hold in the settings of level 1: %v", err)
	}
	raiseTo(t, s, changesLevel)
	if err := s.ChangeSettings(ctx, hold); err != nil || log.last.GetAccount() != "user:alice" {
		t.Errorf("at level %d: %v, command %v", changesLevel, err, log.last)
	}
}

// TestChangesAreBounded: the front is dropped as new ones come, so that no more than maxChanges are on record.
func TestChangesAreBounded(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, changesLevel)
	tag := func(name string) {
		t.Helper()
		if err := s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Tags: []string{name}, Manifest: manifestOf("m")}); err != nil {
			t.Fatal(err)
		}
	}
	tag("first") // three changes
	noError(t, log.machine.Sync())
	// As if as many had come meanwhile as are kept.
	err := update(log.machine, func(c *commandTx) error {
		return c.put(bucketChanges, binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, log.last), 9), &proto.Change{Serial: maxChanges})
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"second", "third"} {
		tag(name)
	}
	var serials []uint64
	err = log.machine.view(func(v view) error {
		return v.Scan(bucketChanges, span{}, func(key, value []byte) error {
			var change proto.Change
			serials = append(serials, 0)
			err := state.Decode(bucketChanges, key, value, &change)
			serials[len(serials)-1] = change.GetSerial()
			return err
		})
	})
	if want := []uint64{3, maxChanges, maxChanges + 1, maxChanges + 2}; err != nil || !slices.Equal(serials, want) {
		t.Errorf("changes %d are on record, not %d: %v", serials, want, err)
	}
}

// releasedLevel is the level of the latest release. The fields of all levels up to it are frozen in testdata/fields-of-level-N.
const releasedLevel = 7

// frozenFields returns the level that brought each field and enumeration value of the releases, by the lines of collectFields.
func frozenFields(t *testing.T) map[string]uint32 {
	t.Helper()
	levels := map[string]uint32{}
	for level := OldestLevel; level <= releasedLevel; level++ {
		content, err := os.ReadFile(fmt.Sprint("testdata/fields-of-level-", level))
		noError(t, err)
		for line := range strings.Lines(string(content)) {
			levels[strings.TrimSpace(line)] = level
		}
	}
	return levels
}

// TestFieldsHaveLevels compares the fields that a command may have, and the values of enumerations in it, with those of the
// releases. A released program ends at any field that it does not know, so what is new needs an entry in fieldLevels.
func TestFieldsHaveLevels(t *testing.T) {
	command, frozen := (&proto.Command{}).ProtoReflect().Descriptor(), frozenFields(t)
	fields := map[string]protoreflect.FullName{}
	collectFields(command, fields, nil)
	for field, level := range frozen {
		if name, ok := fields[field]; !ok {
			t.Errorf("level %d writes %q into its log, and it is not understood any more", level, field)
		} else if listed := fieldLevels[name]; listed != 0 && listed != level {
			t.Errorf("%s was released with level %d, and fieldLevels has %d", name, level, listed)
		}
	}
	raising := []protoreflect.FullName{
		"atoll.v1.Command.raise_level", "atoll.v1.RaiseLevel.level", "atoll.v1.RaiseLevel.members", "atoll.v1.InitCluster.level", "atoll.v1.InitCluster.inventory",
	}
	for level := OldestLevel; level <= releasedLevel; level++ {
		later := maps.Clone(fieldLevels)
		maps.DeleteFunc(later, func(_ protoreflect.FullName, listed uint32) bool { return listed <= level })
		reached := map[string]protoreflect.FullName{}
		collectFields(command, reached, later)
		for _, field := range slices.Sorted(maps.Keys(reached)) {
			name, known := reached[field], frozen[field] != 0 && frozen[field] <= level
			if !known && later[name] == 0 && !slices.Contains(raising, name) {
				t.Errorf("the release of level %d does not know %s: give it a higher level in fieldLevels", level, field)
			}
		}
	}
	for name := range fieldLevels {
		if !slices.Contains(slices.Collect(maps.Values(fields)), name) {
			t.Errorf("fieldLevels has %s, which no command has", name)
		}
	}
}

// TestLevel3IsRefusedAtLevel2: what 0.2.0 does not know does not get into the log before level 3.
func TestLevel3IsRefusedAtLevel2(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1")
	raiseTo(t, s, 2)
	ctx := t.Context()
	changes := map[string]func() error{
		"a witness":   func() error { return s.PutNode(ctx, &proto.Node{Id: "n2", Name: "two", Witness: true}, "") },
		"lost writes": func() error { return s.SetLostWrites(ctx, "n1", true) },
		"the record of a login": func() error {
			return s.PutLogin(ctx, &proto.LoginRecord{Subject: "user:sso:ann", Id: "a", ExpiresUnixMs: 1 << 50})
		},
		"a regular expression": func() error {
			immutable := []*proto.ImmutableTags{{Repositories: []string{"app"}, Tags: []string{"regex:v[0-9]+"}}}
			return s.PutPolicy(ctx, 0, &proto.Policy{Immutable: immutable})
		},
		"redundancy": func() error {
			return s.ChangeSettings(ctx, func(settings *proto.Settings) { settings.Redundancy = proto.Redundancy_REDUNDANCY_ZONE })
		},
	}
	for name, change := range changes {
		before := log.last
		if err := change(); !errors.Is(err, ErrLevel) || !strings.Contains(err.Error(), "needs level 3") || log.last != before {
			t.Errorf("%s at level 2: %v; the log grew by %d", name, err, log.last-before)
		}
	}
	raiseTo(t, s, 3)
	for name, change := range changes {
		if err := change(); err != nil {
			t.Errorf("%s at level 3: %v", name, err)
		}
	}
}

// collectFields lists the fields of a message and of those inside it, with numbers and types, and the values of enumerations.
// It does not look into the closed fields.
func collectFields(m protoreflect.MessageDescriptor, into map[string]protoreflect.FullName, closed map[protoreflect.FullName]uint32) {
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		kind := field.Kind().String()
		if field.Message() != nil && !field.IsMap() {
			kind = string(field.Message().FullName())
		}
		line := fmt.Sprintf("%s %d %v %s", field.FullName(), field.Number(), field.Cardinality(), kind)
		if _, known := into[line]; known {
			continue
		}
		into[line] = field.FullName()
		if closed[field.FullName()] != 0 {
			continue
		}
		if field.Message() != nil && !field.IsMap() {
			collectFields(field.Message(), into, closed)
		}
		for j := 0; field.Enum() != nil && j < field.Enum().Values().Len(); j++ {
			value := field.Enum().Values().Get(j)
			into[fmt.Sprintf("%s %d value", value.FullName(), value.Number())] = value.FullName()
		}
	}
}
