package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// An operator's decision to refuse an entry can't go through the log, where it would come after that entry. So each node has the
// decisions in a file beside its state. They work at every level, since the answer to a refused request is no new kind of record.

const (
	// refusedFile has a sealed proto.RefusedEntries. It is missing until there is a refusal.
	refusedFile = "refused"
	// refusedEntriesLevel is the level from which the state and its trail name the refused entries.
	refusedEntriesLevel = 4
)

var keyRefusedEntries = declareKey("refused-entries", refusedEntriesLevel, &proto.RefusedEntries{},
	leftOut("a new cluster has a log of its own"), NotDumped)

func init() {
	fieldLevels[actionName(proto.ChangeAction_CHANGE_ACTION_ENTRY_REFUSED)] = refusedEntriesLevel
}

// nameEntry names an entry with a whole command.
func nameEntry(entry consensus.Entry) *proto.EntryName {
	checksum := binary.BigEndian.Uint32(entry.Data[len(entry.Data)-crc32.Size:])
	return &proto.EntryName{Index: entry.Index, Term: entry.Term, Checksum: checksum}
}

// FormatEntry returns INDEX:TERM:CHECKSUM, by which operators name an entry. The form is part of the state.
func FormatEntry(name *proto.EntryName) string {
	return fmt.Sprintf("%d:%d:%08x", name.GetIndex(), name.GetTerm(), name.GetChecksum())
}

// ParseEntry reverses FormatEntry.
func ParseEntry(text string) (*proto.EntryName, error) {
	name := &proto.EntryName{}
	_, err := fmt.Sscanf(text, "%d:%d:%x", &name.Index, &name.Term, &name.Checksum)
	if err != nil || FormatEntry(name) != text {
		return nil, fmt.Errorf("%q is not the name of a log entry: copy INDEX:TERM:CHECKSUM from the message of the halted node", text)
	}
	return name, nil
}

// HasEntry reports whether name is among names.
func HasEntry(names []*proto.EntryName, name *proto.EntryName) bool {
	return slices.ContainsFunc(names, func(other *proto.EntryName) bool {
		return other.GetIndex() == name.GetIndex() && pb.Equal(other, name)
	})
}

// entryRefusals are the decisions of operators.
type entryRefusals struct {
	saving sync.Mutex
	// known are those in refusedFile, and recorded those in the state.
	known, recorded atomic.Pointer[proto.RefusedEntries]
}

func (r *entryRefusals) all() []*proto.EntryName { return r.known.Load().GetEntries() }

func (r *entryRefusals) load(dir string) error {
	path := filepath.Join(dir, refusedFile)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		content, err = state.Unseal(state.LocalBucket, []byte(refusedFile), content)
	}
	known := &proto.RefusedEntries{}
	if err == nil {
		err = pb.Unmarshal(content, known)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	r.known.Store(known)
	return nil
}

func (r *entryRefusals) publish(v view) error {
	recorded, err := v.findRecord[*proto.RefusedEntries](bucketCluster, []byte(keyRefusedEntries))
	if err == nil {
		r.recorded.Store(recorded)
	}
	return err
}

// RefuseEntry makes Apply refuse an entry, from now on and after any restart. The caller must know that all nodes will do the same.
func (m *Machine) RefuseEntry(name *proto.EntryName) error {
	m.refusals.saving.Lock()
	defer m.refusals.saving.Unlock()
	if HasEntry(m.refusals.all(), name) {
		return nil
	}
	known := &proto.RefusedEntries{Entries: append(slices.Clone(m.refusals.all()), name)}
	content, err := encode(known)
	if err == nil {
		err = durable.WriteFile(filepath.Join(m.cfg.Dir, refusedFile), state.Seal(state.LocalBucket, []byte(refusedFile), content))
	}
	if err != nil {
		return fmt.Errorf("save the refusal of log entry %s: %w", FormatEntry(name), err)
	}
	m.refusals.known.Store(known)
	m.cfg.Logger.Warn().Str("entry", FormatEntry(name)).Msg("an operator has refused a log entry")
	return nil
}

// carryOutUnlessRefused is carryOut, but runs no code of a refused entry's command. The answer is remembered like any other, so
// later copies of the request get it too.
func (c *commandTx) carryOutUnlessRefused(entry consensus.Entry, command *proto.Command) (*proto.Result, error) {
	if len(c.refused) == 0 || !HasEntry(c.refused, nameEntry(entry)) {
		result, err := c.carryOut(command)
		if err == nil && c.afterCommand != nil {
			err = c.afterCommand(command)
		}
		return result, err
	}
	if err := c.WriteThrough(); err != nil { // An earlier release, which ignores refusedFile, must never replay the entry.
		return nil, err
	}
	if c.level >= refusedEntriesLevel {
		if err := c.recordRefusal(nameEntry(entry), command); err != nil {
			return nil, err
		}
	}
	return &proto.Result{Refusal: proto.Refusal_REFUSAL_INVALID, Detail: "it has run into a bug in atoll, and an operator has refused it"}, nil
}

// recordRefusal notes a refused entry in the state and on the trail.
func (c *commandTx) recordRefusal(name *proto.EntryName, command *proto.Command) error {
	recorded, err := c.view.recordOrEmpty[*proto.RefusedEntries](bucketCluster, []byte(keyRefusedEntries))
	if err != nil {
		return err
	}
	recorded.Entries = append(recorded.Entries, name)
	if err := c.put(bucketCluster, []byte(keyRefusedEntries), recorded); err != nil {
		return err
	}
	c.republish = true
	c.changes = 0
	if c.now, err = c.clock(); err != nil {
		return err
	}
	detail := "command " + string(command.ProtoReflect().WhichOneof(commandBody).Name())
	if account := command.GetAccount(); account != "" {
		detail += " of " + account
	}
	return c.appendChange(&proto.Change{
		Action: proto.ChangeAction_CHANGE_ACTION_ENTRY_REFUSED, TimeUnixMs: c.now, Subject: FormatEntry(name), Details: []string{detail},
	})
}
