package upkeep

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// This file is the world of TestClusterLivesForYears: machines with files on their disks, and the records. What is free or can be
// read always follows from the files. atoll sees only the nodes' reports, which are up to a second old.

const (
	lifeExtentBytes = 128 << 20
	lifeDownAfter   = 5 * time.Minute
)

var lifeRules = layout.Rules{CellBytes: 256 << 10, SmallBlobBytes: 128 << 10, MaxDataShards: 8, Parity: -1}

// file is a shard on a disk. One that has left the records is deleted at some time.
type file struct {
	bytes     int64
	deletedAt time.Time
}

type machine struct {
	id, zone string
	// used is the size of the files, and copied that of a copy of the state.
	size, used, copied int64
	copiedUntil        time.Time
	// released are those of the files that have left the records.
	files, released map[string]*file
	// pushed counts what clients have written here, and held what the records name.
	pushed, held int64
	// awaySince is zero while it runs.
	awaySince, maintenanceUntil time.Time
	draining                    bool
	report                      layout.NodeInfo
}

func (m *machine) runs() bool  { return m.awaySince.IsZero() }
func (m *machine) free() int64 { return max(0, m.size-m.used-m.copied) }

// leaving returns the bytes that are free again soon.
func (m *machine) leaving(now time.Time) int64 {
	bytes := m.copied
	for _, f := range m.released {
		if f.deletedAt.Sub(now) < time.Minute {
			bytes += f.bytes
		}
	}
	return bytes
}

func fileName(e *proto.Extent, number int) string { return string(e.GetId()) + string(rune(number)) }

func (m *machine) write(e *proto.Extent, number int) {
	if old := m.files[fileName(e, number)]; old != nil {
		m.used -= old.bytes
		delete(m.released, fileName(e, number))
	}
	m.files[fileName(e, number)] = &file{bytes: bytesOfShard(e)}
	m.used += bytesOfShard(e)
	m.held += bytesOfShard(e)
}

func bytesOfShard(e *proto.Extent) int64 {
	k := uint64(e.GetLayout().GetDataShards())
	return int64((e.GetSize() + k - 1) / k)
}

// image is what a client has pushed.
type image struct {
	extents []*proto.Extent
	bytes   int64
	// deleted is when it has gone to history; zero if it has not.
	deleted time.Time
}

// running is a batch that a node works on.
type running struct {
	jobs  []layout.Job
	until time.Time
	// pushed has each machine's counter from when the batch was planned.
	pushed map[string]int64
}

type world struct {
	Catalog // The leader needs only the methods below.
	t       *testing.T
	random  *rand.Rand
	now     time.Time

	machines []*machine
	made     int
	// fewest is the least number of machines that were to stay during the current step.
	fewest int
	images []*image
	// extents are the records, sorted by id, and owners has their images.
	extents []*proto.Extent
	owners  map[*proto.Extent]*image

	leader  *Repairer
	status  RepairStatus
	batches map[string]*running
	// seen counts what has happened, by kind.
	seen map[string]int
}

func (w *world) machine(id string) *machine {
	if at := slices.IndexFunc(w.machines, func(m *machine) bool { return m.id == id }); at >= 0 {
		return w.machines[at]
	}
	return nil
}

func (w *world) addMachine(zones int) {
	m := &machine{id: fmt.Sprint("n", w.made), size: int64(2+w.random.IntN(5)) << 30, files: map[string]*file{}, released: map[string]*file{}}
	if zones > 0 {
		m.zone = fmt.Sprint("zone", w.made%zones)
	}
	w.made++
	w.machines = append(w.machines, m)
	w.heartbeats()
}

func (w *world) newID() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, w.random.Uint64()), w.random.Uint64())
}

func (w *world) find(id []byte) (at int, found bool) {
	return slices.BinarySearchFunc(w.extents, id, func(e *proto.Extent, id []byte) int { return bytes.Compare(e.GetId(), id) })
}

// store writes an extent's shards and records it.
func (w *world) store(e *proto.Extent, owner *image) {
	for number, id := range e.GetHolders() {
		w.machine(id).write(e, number)
	}
	at, _ := w.find(e.GetId())
	w.extents = slices.Insert(w.extents, at, e)
	w.owners[e] = owner
	owner.extents = append(owner.extents, e)
}

// forget takes an extent off the records, and has its files deleted after some time.
func (w *world) forget(e *proto.Extent, after time.Duration) {
	for number := range e.GetHolders() {
		w.release(e, number, after)
	}
	at, _ := w.find(e.GetId())
	w.extents = slices.Delete(w.extents, at, at+1)
	owner := w.owners[e]
	owner.extents = slices.DeleteFunc(owner.extents, func(other *proto.Extent) bool { return other == e })
	delete(w.owners, e)
}

func (w *world) release(e *proto.Extent, number int, after time.Duration) {
	m := w.machine(e.GetHolders()[number])
	if m == nil {
		return
	}
	m.held -= bytesOfShard(e)
	if f := m.files[fileName(e, number)]; f != nil {
		f.deletedAt = w.now.Add(after)
		m.released[fileName(e, number)] = f
	}
}

func (w *world) drop(gone *image) {
	for _, e := range slices.Clone(gone.extents) {
		w.forget(e, 0)
	}
	w.images = slices.DeleteFunc(w.images, func(other *image) bool { return other == gone })
}

// spare returns how many more of an extent's shards than it needs are on machines that run.
func (w *world) spare(e *proto.Extent) int {
	spare := -int(e.GetLayout().GetDataShards())
	for number, id := range e.GetHolders() {
		if m := w.machine(id); m != nil && m.runs() && m.files[fileName(e, number)] != nil {
			spare++
		}
	}
	return spare
}

// heartbeats deletes the files whose time has come, and renews the reports.
func (w *world) heartbeats() {
	for _, m := range w.machines {
		if !m.runs() {
			continue
		}
		if w.now.After(m.copiedUntil) {
			m.copied = 0
		}
		for name, f := range m.released {
			if !w.now.Before(f.deletedAt) {
				m.used -= f.bytes
				delete(m.files, name)
				delete(m.released, name)
			}
		}
		m.report = reportOf(m, w.now)
	}
}

func (w *world) nodes() (nodes []layout.NodeInfo) {
	for _, m := range w.machines {
		n := m.report
		n.ID, n.Zone, n.Healthy, n.Draining = m.id, m.zone, m.runs(), m.draining
		n.Down = !m.runs() && w.now.Sub(m.awaySince) >= lifeDownAfter && w.now.After(m.maintenanceUntil)
		n.HeldBytes = uint64(m.held)
		nodes = append(nodes, n)
	}
	return nodes
}

// elect gives the cluster a leader that remembers nothing. The old one's batches end with it.
func (w *world) elect() {
	w.leader = NewRepairer(RepairWork{
		Rules: lifeRules, Nodes: w.nodes, Catalog: w, RebalanceThreshold: 0.05, RebalanceMinBytes: lifeExtentBytes,
		Publish: func(status *RepairStatus) { w.status = *status },
	})
	w.leader.now = func() time.Time { return w.now }
	clear(w.batches)
}

// tick lets time pass. The nodes report before the batches end, so the leader plans with reports that lack them.
func (w *world) tick(passed time.Duration) {
	w.now = w.now.Add(passed)
	w.heartbeats()
	for _, m := range w.machines {
		if batch := w.batches[m.id]; batch != nil && !w.now.Before(batch.until) {
			delete(w.batches, m.id)
			w.leader.settle(batchResult{node: m.id, errs: w.carryOut(m, batch)})
		}
	}
	planned := w.leader.Plan(context.Background())
	for _, m := range w.machines {
		if jobs := planned[m.id]; jobs != nil {
			w.batches[m.id] = &running{jobs: jobs, until: w.now.Add(time.Duration(1+w.random.IntN(3)) * time.Second), pushed: w.pushedBytes()}
		}
	}
	w.leader.publish()
}

func (w *world) pushedBytes() map[string]int64 {
	pushed := map[string]int64{}
	for _, m := range w.machines {
		pushed[m.id] = m.pushed
	}
	return pushed
}

func (w *world) carryOut(worker *machine, batch *running) (errs []error) {
	for _, j := range batch.jobs {
		errs = append(errs, w.carryOutJob(worker, j.Task, batch))
	}
	return errs
}

func (w *world) carryOutJob(worker *machine, task *proto.RepairTask, batch *running) error {
	old, number := task.GetExtent(), int(task.GetShardNumber())
	if w.owners[old] == nil || !worker.runs() {
		return layout.ErrTooFewShards
	}
	source := w.machine(old.GetHolders()[number])
	copies := !task.GetReencode() && source != nil && source.runs() && source.files[fileName(old, number)] != nil
	if !copies && w.spare(old) < 0 {
		return layout.ErrTooFewShards
	}
	if task.GetReencode() {
		return w.storeAgain(task, batch)
	}
	if worker.free() < bytesOfShard(old) {
		return layout.ErrNoSpace
	}
	w.release(old, number, replacedAfter)
	worker.write(old, number)
	old.Holders[number] = worker.id
	w.seen["shard moved or rebuilt"]++
	w.checkRoomIsLeft(worker, batch)
	return nil
}

func (w *world) storeAgain(task *proto.RepairTask, batch *running) error {
	old := task.GetExtent()
	e, err := w.replacement(task)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(e.GetHolders(), func(id string) bool { return w.machine(id).free() < bytesOfShard(e) }) {
		return layout.ErrNoSpace
	}
	w.store(e, w.owners[old])
	w.forget(old, replacedAfter)
	w.seen["extent stored again"]++
	for _, id := range e.GetHolders() {
		if !slices.Contains(old.GetHolders(), id) || bytesOfShard(e) > bytesOfShard(old) {
			w.checkRoomIsLeft(w.machine(id), batch)
		}
	}
	return nil
}

func (w *world) place(nodes []layout.NodeInfo, key string, size uint64, parity int) (*proto.Extent, error) {
	l, err := layout.Choose(nodes, size <= uint64(lifeRules.SmallBlobBytes), parity, lifeRules)
	if err != nil {
		return nil, err
	}
	holders, err := layout.Place(nodes, key, int(l.GetDataShards()+l.GetParityShards()))
	return &proto.Extent{Id: w.newID(), Size: size, Layout: l, Holders: holders}, err
}

// cut returns the extents of a push, which end where a disk does, or nil if it is refused. It writes nothing.
func (w *world) cut(size int64) (extents []*proto.Extent) {
	nodes, key := w.nodes(), string(w.newID())
	free := map[string]int64{}
	for _, m := range w.machines {
		free[m.id] = m.free()
	}
	for left := size; left > 0; {
		for i, n := range nodes {
			nodes[i].FreeBytes = uint64(free[n.ID])
		}
		e, err := w.place(nodes, key, uint64(size), 0)
		if err != nil {
			return nil
		}
		fits := min(left, lifeExtentBytes)
		for _, id := range e.GetHolders() {
			fits = min(fits, free[id]*int64(e.GetLayout().GetDataShards()))
		}
		e.Size = uint64(fits)
		for _, id := range e.GetHolders() {
			free[id] -= bytesOfShard(e)
		}
		extents, left = append(extents, e), left-fits
	}
	return extents
}

func (w *world) list(after []byte, limit int, of func(*proto.Extent) bool) (listed []*proto.Extent, err error) {
	at, found := w.find(after)
	if found {
		at++
	}
	for _, e := range w.extents[at:] {
		if len(listed) < limit && of(e) {
			listed = append(listed, e)
		}
	}
	return listed, nil
}

func (w *world) Extents(after []byte, limit int) ([]*proto.Extent, error) {
	return w.list(after, limit, func(*proto.Extent) bool { return true })
}

func (w *world) DegradedExtents(after []byte, limit int) ([]*proto.Extent, error) {
	return w.ExtentsOn("", after, limit)
}

func (w *world) ExtentsOn(node string, after []byte, limit int) ([]*proto.Extent, error) {
	return w.list(after, limit, func(e *proto.Extent) bool { return slices.Contains(e.GetHolders(), node) })
}

func (w *world) ShardUsage() (map[string]*proto.ShardUsage, error) {
	usage := map[string]*proto.ShardUsage{}
	for _, m := range w.machines {
		usage[m.id] = &proto.ShardUsage{Bytes: uint64(m.held)}
	}
	return usage, nil
}

func (w *world) LocalSettings() *proto.Settings { return &proto.Settings{} }
