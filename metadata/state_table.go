package metadata

import (
	"slices"
	"strings"
	"sync/atomic"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// namedRecord is a record of a table. A stored one never has revision 0, which stands for a record that does not exist.
type namedRecord interface {
	pb.Message
	GetName() string
	GetRevision() uint64
}

// table is a bucket of records by name, which every node also has in memory. Commands must write it with put and remove.
type table[R namedRecord] struct {
	bucket bucket
	level  uint32
	// noun and plural name the records in refusals.
	noun, plural string
	// limit bounds the number of records, and check, if it is set, refuses one that is invalid in any state.
	limit int
	check func(R) error

	backup BackupFate
	dump   DumpFate
	// defines is the kind of Definition by which a restore gets the records; empty if they are left out.
	defines string
	// definition returns what a restore gets for a record. If it is not set, that is the record itself.
	definition func(*Store, R) (pb.Message, error)
}

// tableCache has a machine's copy of a table.
type tableCache struct {
	// records is a []R, sorted by name. Neither the slice nor its records ever change.
	records atomic.Value
	changed loop.Signal
}

// cachedTable is a table of any type of record.
type cachedTable interface {
	load(m *Machine, v view) error
	reload(m *Machine, v view, names []string) error
}

// tables does not change after the package is initialized.
var tables = map[bucket]cachedTable{}

// declareTable declares a table's bucket, its definitions and its copy in memory.
func declareTable[R namedRecord](t *table[R]) *table[R] {
	declareBucket(t.bucket, t.level, newMessage[R](), t.backup, t.dump)
	if t.defines != "" {
		declareDefinitions(t.defines, t.defineAll)
	}
	tables[t.bucket] = t
	return t
}

// unchanged returns a record, empty if there is none. It refuses a bad name, and a proposer that has seen another revision.
func (t *table[R]) unchanged(c *commandTx, name string, seen uint64) (R, error) {
	record := newMessage[R]()
	if !isName(name) {
		return record, invalid("%s name %q", t.noun, name)
	}
	_, err := c.Record(t.bucket, keyOf(name), record)
	if err == nil && record.GetRevision() != seen {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "%s %s", t.noun, name)
	}
	return record, err
}

// removeUnchanged removes a record, unless the proposer has seen another revision of it.
func (t *table[R]) removeUnchanged(c *commandTx, name string, seen uint64) error {
	if _, err := t.unchanged(c, name, seen); err != nil {
		return err
	}
	return t.remove(c, name)
}

// checkRoom refuses a new record in a full table.
func (t *table[R]) checkRoom(c *commandTx) error {
	names, _, err := c.Suffixes(t.bucket, span{}, t.limit)
	if err == nil && len(names) == t.limit {
		err = invalid("the cluster has %d %s, its limit: remove one", t.limit, t.plural)
	}
	return err
}

// checkPut returns the record that next would replace, like unchanged. It then applies the table's check and its limit. Refusals are
// part of the state, so this order is frozen.
func (t *table[R]) checkPut(c *commandTx, next R, seen uint64) (R, error) {
	old, err := t.unchanged(c, next.GetName(), seen)
	if err == nil && t.check != nil {
		err = t.check(next)
	}
	if err == nil && seen == 0 {
		err = t.checkRoom(c)
	}
	return old, err
}

func (t *table[R]) put(c *commandTx, record R) error {
	c.noteWritten(t.bucket, record.GetName())
	return c.put(t.bucket, keyOf(record.GetName()), record)
}

func (t *table[R]) remove(c *commandTx, name string) error {
	c.noteWritten(t.bucket, name)
	return c.Remove(t.bucket, keyOf(name))
}

func (c *commandTx) noteWritten(b bucket, name string) {
	if c.written == nil {
		c.written = map[bucket][]string{}
	}
	c.written[b] = append(c.written[b], name)
}

// publishTables brings the copies in memory up to date after a transaction. Without one, it reads all records.
func (m *Machine) publishTables(v view, after *commandTx) (err error) {
	for b, t := range tables {
		if after == nil {
			err = t.load(m, v)
		} else if names := after.written[b]; len(names) > 0 {
			err = t.reload(m, v, names)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *table[R]) load(m *Machine, v view) error {
	var records []R
	level, err := v.Level()
	if err == nil && level >= t.level {
		records, err = v.recordsIn[R](t.bucket, span{})
	}
	if err == nil {
		t.publish(m, allOpened(v.keys, records))
	}
	return err
}

// reload decodes some records again, and no others: there can be thousands.
func (t *table[R]) reload(m *Machine, v view, names []string) error {
	records := slices.Clone(t.local(m))
	for _, name := range names {
		record := newMessage[R]()
		stored, err := v.Record(t.bucket, keyOf(name), record)
		if err != nil {
			return err
		}
		i, cached := findByName(records, name)
		if cached {
			records = slices.Delete(records, i, i+1)
		}
		if stored {
			records = slices.Insert(records, i, opened(v.keys, record))
		}
	}
	t.publish(m, records)
	return nil
}

// publish replaces the copy in memory only if it differs, so readers can compare pointers to learn whether it has changed.
func (t *table[R]) publish(m *Machine, records []R) {
	if !slices.EqualFunc(t.local(m), records, func(a, b R) bool { return pb.Equal(a, b) }) {
		m.tables[t.bucket].records.Store(records)
		t.changed(m).Raise()
	}
}

// local returns the records in memory, sorted by name. Callers must not change them.
func (t *table[R]) local(m *Machine) []R {
	records, _ := m.tables[t.bucket].records.Load().([]R)
	return records
}

// localNamed returns one of the records in memory, or nil.
func (t *table[R]) localNamed(m *Machine, name string) (none R) {
	records := t.local(m)
	if i, found := findByName(records, name); found {
		return records[i]
	}
	return none
}

// changed is raised when the records in memory have changed.
func (t *table[R]) changed(m *Machine) *loop.Signal { return &m.tables[t.bucket].changed }

// findByName returns where a name is or would be among records that are sorted by name.
func findByName[R namedRecord](records []R, name string) (int, bool) {
	return slices.BinarySearchFunc(records, name, func(record R, name string) int { return strings.Compare(record.GetName(), name) })
}

func (t *table[R]) defineAll(s *Store, define defineFunc) (err error) {
	for _, record := range t.local(s.machine) {
		var definition pb.Message = record
		if t.definition != nil {
			definition, err = t.definition(s, record)
		}
		if err != nil {
			return err
		}
		define(record.GetName(), definition)
	}
	return nil
}
