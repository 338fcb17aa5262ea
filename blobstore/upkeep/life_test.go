package upkeep

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

var lifeSeeds = flag.Uint64("life-seeds", 9, "how many clusters TestClusterLivesForYears draws")

const (
	lifeSteps = 30
	day       = 24 * time.Hour
	// historyLasts is long enough for history to meet faults.
	historyLasts = 120 * day
)

// A cluster with disks of unequal size, 40 to 85 % full, lives through years of pushes, faults and changes. The leader's planner, placement
// and the account of space are atoll's. Disks, workers and clients are a model (lifecluster_test.go), by which all is checked.
func TestClusterLivesForYears(t *testing.T) {
	needtest.Long(t, "takes nine clusters through years")
	if alloctest.RaceDetector {
		t.Skip("it has one goroutine, and would take minutes: .ci/run runs it without the race detector")
	}
	seen := map[string]int{}
	for _, seed := range needtest.Seeds(t, 0, *lifeSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { live(t, seed, seen) })
	}
	t.Log(seen)
	if t.Failed() || seen["clusters"] < 9 { // Only a few seeds were asked for.
		return
	}
	for _, kind := range append(slices.Collect(maps.Keys(events)), "two at a time", "shard moved or rebuilt", "extent stored again",
		"repair waits for room", "history evicted", "image restored", "drain refused", "drain completed", "parity raised", "healing foretold") {
		if seen[kind] == 0 {
			t.Errorf("no seed has had this: %s", kind)
		}
	}
}

func live(t *testing.T, seed uint64, seen map[string]int) {
	w := &world{
		t: t, random: rand.New(rand.NewPCG(seed, 74)), now: time.Unix(1e9, 0),
		owners: map[*proto.Extent]*image{}, batches: map[string]*running{}, seen: seen,
	}
	began := w.now
	zones := []int{0, 0, 3}[seed%3]
	for range []int{1, 3, 3, 4, 5, 6, 7, 11}[w.random.IntN(8)] {
		w.addMachine(zones)
	}
	w.elect()
	kinds := slices.Sorted(maps.Keys(events))
	for range lifeSteps {
		w.useUntil(0.4 + 0.45*w.random.Float64())
		w.calm()
		drawn := []string{kinds[w.random.IntN(len(kinds))]}
		if w.random.IntN(3) == 0 {
			drawn = append(drawn, kinds[w.random.IntN(len(kinds))])
			seen["two at a time"]++
		}
		w.step(drawn, zones)
		w.tick(time.Duration(10+w.random.IntN(50)) * day)
	}
	seen["clusters"]++
	seen["days"] += int(w.now.Sub(began) / day)
}

// An event begins something, and returns how long it lasts and what ends it. It returns nil if it is not possible now.
var events = map[string]func(w *world, zones int) (lasts time.Duration, end func()){
	"absence of minutes": func(w *world, _ int) (time.Duration, func()) {
		return time.Duration(1+w.random.IntN(15)) * time.Minute, w.stop(w.pick())
	},
	"absence of days": func(w *world, _ int) (time.Duration, func()) { return 3 * day, w.stop(w.pick()) },
	"absence of the largest": func(w *world, _ int) (time.Duration, func()) {
		return day, w.stop(slices.MaxFunc(w.machines, func(a, b *machine) int { return cmp.Compare(a.held+a.free(), b.held+b.free()) }))
	},
	"maintenance": func(w *world, _ int) (time.Duration, func()) {
		m := w.pick()
		m.maintenanceUntil = w.now.Add(4 * time.Hour)
		return time.Duration(1+w.random.IntN(6)) * time.Hour, w.stop(m)
	},
	"lost disk": func(w *world, zones int) (time.Duration, func()) {
		m := w.pick()
		if w.stop(m) == nil {
			return 0, nil
		}
		clear(m.files)
		clear(m.released)
		return day, func() {
			w.remove(m)
			w.addMachine(zones)
		}
	},
	"growth": func(w *world, zones int) (time.Duration, func()) {
		for range min(1+w.random.IntN(3), 13-len(w.machines)) {
			w.addMachine(zones)
		}
		return time.Hour, func() {}
	},
	"grown volume": func(w *world, _ int) (time.Duration, func()) {
		w.pick().size += 1 << 30
		return time.Hour, func() {}
	},
	"compaction": func(w *world, _ int) (time.Duration, func()) {
		m := w.pick()
		m.copied = min(m.free(), m.size/25)
		m.copiedUntil = w.now.Add(time.Minute)
		return time.Minute, func() {}
	},
	"drain": (*world).drain,
	"flood of pushes": func(w *world, _ int) (time.Duration, func()) {
		for i := 0; i < 40 && w.push(lifeExtentBytes); i++ {
			w.tick(time.Second)
		}
		return time.Minute, func() {}
	},
}

func (w *world) pick() *machine { return w.machines[w.random.IntN(len(w.machines))] }

// stop stops a machine, and returns what starts it. It returns nil if that would end the quorum, without which nothing changes.
func (w *world) stop(m *machine) (start func()) {
	running := slices.DeleteFunc(slices.Clone(w.machines), func(other *machine) bool { return other == m || !other.runs() })
	if !m.runs() || m.draining || 2*len(running) <= len(w.machines) {
		return nil
	}
	m.awaySince = w.now
	return func() { m.awaySince = time.Time{} }
}

func (w *world) remove(gone *machine) {
	w.machines = slices.DeleteFunc(w.machines, func(m *machine) bool { return m == gone })
	for _, e := range w.extents {
		if number := slices.Index(e.GetHolders(), gone.id); number >= 0 {
			e.Holders[number] = ""
		}
	}
	w.elect()
}

func (w *world) drain(int) (time.Duration, func()) {
	m := w.pick()
	staying := slices.DeleteFunc(slices.Clone(w.machines), func(other *machine) bool { return other.draining || !other.runs() })
	if len(staying) <= 3 || !m.runs() || m.draining {
		return 0, nil
	}
	if CheckDrain(w.t.Context(), lifeRules, w.nodes(), w, m.id) != nil {
		w.seen["drain refused"]++
		return 0, nil
	}
	m.draining = true
	w.fewest--
	return day, func() {
		m.draining = false
		if left, _ := w.ExtentsOn(m.id, nil, 1); len(left) == 0 {
			w.seen["drain completed"]++
			w.remove(m)
		} else if len(w.status.Waiting) == 0 && w.status.LastError == "" {
			w.t.Fatalf("the drain of %s stands still, and the status gives no reason: %+v", m.id, w.status)
		}
	}
}

// step lets events happen together, while clients push a little, and then ends them.
func (w *world) step(drawn []string, zones int) {
	w.t.Logf("%v with %s", drawn, w.describe())
	before := w.spares()
	largest, spareBytes := w.healing()
	w.fewest = len(w.machines)
	var ends []func()
	var longest time.Duration
	for _, kind := range drawn {
		if lasts, end := events[kind](w, zones); end != nil {
			ends, longest = append(ends, end), max(longest, lasts)
			w.seen[kind]++
		}
		w.tick(time.Second)
		w.tick(time.Second)
	}
	away := slices.DeleteFunc(slices.Clone(w.machines), (*machine).runs)
	for until := w.now.Add(longest); w.now.Before(until); w.tick(longest / 4) {
		w.work(until, func() {
			w.push(1 + w.random.Int64N(200<<10))
			w.checkReadable(before, len(away))
		})
	}
	if len(drawn) == 1 && len(away) == 1 && away[0].id == largest && longest >= day && spareBytes > 2*lifeExtentBytes {
		w.seen["healing foretold"]++
		if left, _ := w.ExtentsOn(largest, nil, 1); len(left) > 0 {
			w.t.Fatalf("the status saw room to heal, with %d bytes to spare, but then says %+v: %s", spareBytes, w.status, w.describe())
		}
	}
	for _, end := range ends {
		end()
	}
	w.checkReadable(before, len(away))
	for _, gone := range slices.Clone(w.images) { // More has failed than these were protected against.
		if slices.ContainsFunc(gone.extents, func(e *proto.Extent) bool { return w.spare(e) < 0 }) {
			w.seen["image lost"]++
			w.drop(gone)
		}
	}
	w.calm()
	for owner, spare := range w.spares() {
		if was, known := before[owner]; known && spare > was {
			w.seen["parity raised"]++
		}
	}
}

const noRoom = "no room on the nodes that could take it"

// work ticks until the leader has been idle for a while, or a time has come. It calls meanwhile every few seconds.
func (w *world) work(until time.Time, meanwhile func()) {
	for ticks, idle := 0, 0; idle < 12 && w.now.Before(until); ticks++ {
		if ticks > 5000 {
			w.t.Fatalf("the work does not end: %+v: %s", w.status, w.describe())
		}
		if ticks%8 == 0 {
			meanwhile()
		}
		w.tick(time.Second * time.Duration(1+idle))
		if idle++; len(w.batches) > 0 {
			idle = 0
		}
		if len(w.batches) > 0 && w.random.IntN(200) == 0 {
			w.tick(time.Minute) // An election takes time, in which the nodes report.
			w.elect()
		}
	}
	if w.status.Waiting[noRoom] > 0 {
		w.seen["repair waits for room"]++
	}
}

// useUntil has clients push, delete and restore until the disks are so full, or take no more.
func (w *world) useUntil(fill float64) {
	for _, old := range slices.Clone(w.images) {
		switch draw := w.random.IntN(20); {
		case old.deleted.IsZero() && draw < 3:
			old.deleted = w.now
		case old.deleted.IsZero():
		case w.now.Sub(old.deleted) > historyLasts:
			w.drop(old)
		case draw < 2:
			old.deleted = time.Time{}
			w.seen["image restored"]++
		}
	}
	for w.heartbeats(); w.fill() > 0.85 && len(w.images) > 0; w.heartbeats() {
		w.drop(w.images[0]) // The operator deletes forever.
	}
	for w.fill() < fill && w.push(1+w.random.Int64N(3*lifeExtentBytes)) {
		w.heartbeats()
	}
}

func (w *world) fill() float64 {
	var used, size int64
	for _, m := range w.machines {
		used, size = used+m.used, size+m.size
	}
	return float64(used) / float64(size)
}

// push reports whether an image was acknowledged.
func (w *world) push(size int64) bool {
	w.heartbeats()
	w.evict()
	if fits := w.pushable(); fits > int64(lifeRules.SmallBlobBytes) && w.cut(fits) == nil {
		w.t.Fatalf("the status says that %d bytes fit, but such a push is refused: %s", fits, w.describe())
	}
	extents := w.cut(size)
	if extents == nil {
		w.seen["push refused"]++
		return false
	}
	pushed := &image{bytes: size}
	for _, e := range extents {
		w.store(e, pushed)
		for _, id := range e.GetHolders() {
			w.machine(id).pushed += bytesOfShard(e)
		}
	}
	w.images = append(w.images, pushed)
	return true
}

// evict drops the history that atoll wants to. That is right only if too few nodes for a push have a twentieth of their disk left.
func (w *world) evict() {
	history := slices.DeleteFunc(slices.Clone(w.images), func(i *image) bool { return i.deleted.IsZero() })
	var historyBytes int64
	for _, old := range history {
		historyBytes += old.bytes
	}
	bytes := w.eviction(historyBytes)
	if bytes == 0 || historyBytes == 0 {
		return
	}
	if roomy := w.count(func(m *machine) bool { return m.free()+m.leaving(w.now) > m.size/20 }); roomy > w.parity() {
		w.t.Fatalf("history is evicted, although %d nodes have room: %s", roomy, w.describe())
	}
	for ; bytes > 0 && len(history) > 0; history = history[1:] {
		bytes -= history[0].bytes
		w.drop(history[0])
		w.seen["history evicted"]++
	}
	w.heartbeats()
}

// count counts the machines that take shards and match.
func (w *world) count(matches func(*machine) bool) (count int) {
	for _, m := range w.machines {
		if m.runs() && !m.draining && matches(m) {
			count++
		}
	}
	return count
}

// parity returns what the manual promises a new blob.
func (w *world) parity() int { return parityOf(len(w.machines)) }

func parityOf(machines int) int { return []int{0, 0, 1, 1, 1, 2}[min(machines, 5)] }

// checkRoomIsLeft is called when repair has added to a disk. It must not have brought it to where history goes.
func (w *world) checkRoomIsLeft(m *machine, batch *running) {
	if left := m.free() + m.leaving(w.now) + m.pushed - batch.pushed[m.id]; left <= m.size/20 {
		w.t.Fatalf("repair has left %d bytes on %s: %s", left, m.id, w.describe())
	}
}

// spares returns how many failures each image survives.
func (w *world) spares() map[*image]int {
	spares := map[*image]int{}
	for e, owner := range w.owners {
		if least, known := spares[owner]; !known || w.spare(e) < least {
			spares[owner] = w.spare(e)
		}
	}
	return spares
}

// checkReadable checks that no image has lost more of its protection than machines have failed. It may have lost what a new one lacks
// in a cluster that is drained.
func (w *world) checkReadable(before map[*image]int, failed int) {
	for owner, spare := range w.spares() {
		if was, known := before[owner]; known && spare < min(was, parityOf(w.fewest))-failed {
			w.t.Fatalf("an image that survived %d failures survives %d after %d: %s", was, spare, failed, w.describe())
		}
	}
}

// calm waits for the work to end, and checks that each extent is protected like a new one, or that the status says truly why not.
func (w *world) calm() {
	w.tick(extentRestMax)
	w.work(w.now.Add(30*day), func() {})
	var cramped int
	for _, e := range w.extents {
		roomy := w.count(func(m *machine) bool { return m.free()-m.size/10 > int64(e.GetSize()) })
		fresh, err := w.place(w.nodes(), "", e.GetSize(), 0)
		switch {
		case w.spare(e) < w.parity() && roomy > w.parity() && (w.machines[0].zone == "" || roomy == len(w.machines)):
			w.t.Fatalf("%v survives %d failures, although %d nodes have room for it: %+v: %s", e, w.spare(e), roomy, w.status, w.describe())
		case w.spare(e) < w.parity():
			cramped++
		case roomy == len(w.machines) && err == nil && isNarrower(e.GetLayout(), fresh.GetLayout()) && (!w.survivesZone(e) || w.survivesZone(fresh)):
			w.t.Fatalf("%v has not become %v, although all nodes have room: %s", e, fresh.GetLayout(), w.describe())
		}
	}
	if cramped > 0 && (w.status.Waiting[noRoom] < cramped || w.missingBytes() == 0) {
		w.t.Fatalf("%d extents lack their protection, and the status says %+v: %s", cramped, w.status, w.describe())
	}
}

// survivesZone reports whether an extent can be read without any one zone.
func (w *world) survivesZone(e *proto.Extent) bool {
	inZone := map[string]uint32{}
	for _, id := range e.GetHolders() {
		inZone[w.machine(id).zone]++
	}
	return slices.Max(slices.Collect(maps.Values(inZone))) <= e.GetLayout().GetParityShards()
}

func isNarrower(old, fresh *proto.Layout) bool {
	return old.GetParityShards() == fresh.GetParityShards() && old.GetDataShards() < fresh.GetDataShards()
}

func (w *world) describe() (text string) {
	for _, m := range w.machines {
		text += fmt.Sprintf("%s %s %d of %d MiB free, runs %t; ", m.id, m.zone, m.free()>>20, m.size>>20, m.runs())
	}
	return text
}
