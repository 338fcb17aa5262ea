package simtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	// homeFolder is the first data folder, on the first volume. Further volumes are data folders themselves.
	homeFolder = "atoll"
	// endTimeout is how long a process may take to end, and how long one that has failed gets to come to rest.
	endTimeout = 40 * time.Second
)

// unsyncedFiles are those that a node never syncs, or not yet.
var unsyncedFiles = []string{"shards/tmp/*", cacheFiles, furtherCacheFiles, "raft/committed"}

// machine is a host with disks that runs a node.
type machine struct {
	*host
	site    *site
	config  settings.Config
	volumes []*volume
	// process is nil while the node does not run.
	process  *process
	snapshot *snapshot
	stalls   stalls
	// held is set while a step works on its process or its volumes, so that no other does.
	held bool
	// troubles counts its faults that have not ended.
	troubles    int
	hasHadFault bool
	// refusals has the present refusal of each disk. The node's goroutines read it out of turn.
	refusals [maxDisks]atomic.Pointer[refusal]
	// floods counts the faults that fill its disks, and flooded is when the last one has ended.
	floods  int
	flooded time.Time
	// hasSmallCache is set once its cache has to evict.
	hasSmallCache bool
	// mayBeRemoved is set once an operator has asked for that, and retired when it has left its site.
	mayBeRemoved, retired bool
	// isDrained is set once an operator has asked for a drain.
	isDrained bool
	// hasLostMetadata is set once a fault has destroyed that. A snapshot may bring the damage back.
	hasLostMetadata bool
	// needsRescue says that it has ended with writes that its site has lost, and rescues counts the attempts since.
	needsRescue bool
	rescues     int
}

// process is one run of a node.
type process struct {
	*sockets
	node   *node.Node
	cancel context.CancelFunc
	// stopped says that its end is wanted.
	stopped, ended bool
	err            error
}

func (m *machine) runs() bool { return m.process != nil }

// isFree reports whether a step may stop it, or work on its volumes.
func (m *machine) isFree() bool { return m.runs() && !m.held }

func (m *machine) hasJoined() bool { return len(files(m.volumes, "membership.json")) > 0 }

func setHeld(machines []*machine, held bool) {
	for _, m := range machines {
		m.held = held
	}
}

func (m *machine) mountPoint(disk int) string {
	return scratchFolder(fmt.Sprint(m.name, "-disk", disk))
}

// install puts volumes in the place of those that it has. No process may run.
func (m *machine) install(volumes []*volume) {
	m.world.discard(m.volumes)
	m.volumes = volumes
	for disk, v := range volumes {
		m.world.must(v.moveTo(m.mountPoint(disk)))
	}
}

// installNewDisks gives it empty volumes, which other programs have filled as far as the setup says.
func (m *machine) installNewDisks() {
	w := m.world
	var volumes []*volume
	for range m.config.Data {
		v := w.newVolume()
		w.must(v.fill(fillerFile, func(free int64) int64 { return free * int64(100-w.fullPercent) / 100 }))
		volumes = append(volumes, v)
	}
	m.install(volumes)
}

func (m *machine) start() { m.run((*node.Node).Run) }

// run starts a process, unless the machine has left its site.
func (m *machine) run(command func(*node.Node, context.Context) error) *process {
	w := m.world
	if m.retired {
		return &process{ended: true}
	}
	m.config.SealKeyFile = w.sealFile(m.site)
	p := &process{sockets: m.plugIn()}
	options := append([]node.Option{node.WithNetwork(p.sockets), node.WithResolver(m.host), node.WithBlobstore(m.tune)}, w.options...)
	if m.site.open {
		options = append(options, node.WithSeams(node.Seams{Handler: w.withHabit}))
	}
	var err error
	p.node, err = node.New(m.config, w.logger(), options...)
	w.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	m.process = p
	w.background(func() {
		w.unlocked(func() { err = command(p.node, ctx) })
		p.ended = true
		p.err = err
		if !p.stopped {
			m.exited(err)
		}
	})
	return p
}

func (w *world) logger() zerolog.Logger {
	return zerolog.New(w.log).Level(zerolog.InfoLevel).With().Timestamp().Logger()
}

// tune scales down the ages and sizes that no setting has.
func (m *machine) tune(cfg *blobstore.Config) {
	m.watchDisks(cfg)
	cfg.CellBytes = 128 << 10
	cfg.CopiedBlobBytes = 192 << 10
	cfg.CachedShardBytes = 256 << 10
	cfg.MaxExtentBytes = 2 << 20
	cfg.MaxShardReads = 4
	cfg.SweepInterval = m.world.sweepGrace / 2
	cfg.SweepGrace = m.world.sweepGrace
	cfg.DiskGrace = 20 * time.Second
	cfg.RebalanceMinBytes = 1 << 20
}

// exited judges a node that has ended by itself, and starts it again where systemd or an operator would.
func (m *machine) exited(err error) {
	w := m.world
	w.say("%s exits: %v", m.name, err)
	switch {
	case errors.Is(err, identity.ErrRemoved) && m.mayBeRemoved:
		m.retire()
	case errors.Is(err, consensus.ErrWritesLost) && m.site.rolledBack:
		m.process = nil
		m.needsRescue = true
	case strings.Contains(told(err), "you need a new token"): // The CA was rotated before it could join.
		m.process = nil
		s := w.unplanned("new join token")
		w.spawn(func() {
			s.insist(okMeansServed, settleTime, func() error {
				token, err := w.joinToken(s.node(m.site))
				if m.retired {
					return nil
				}
				m.prepareJoin(token)
				return err
			})
			m.start()
		})
	case (m.floods > 0 || time.Since(m.flooded) < 10*time.Second) && strings.Contains(told(err), "space"),
		w.sealed && m.config.SealKeyFile == "" && strings.Contains(told(err), "seal-key-file"), // It has joined late.
		m.hasLostMetadata && strings.Contains(err.Error(), "no other node has confirmed"):
		w.tasks++
		m.troubles++
		w.sleep(5 * time.Second)
		w.await(time.Hour, func() bool { return !m.held })
		if m.runs() && m.process.ended {
			m.held = true
			m.kill(nil)
			m.start()
			m.held = false
		}
		m.troubles--
		w.tasks--
	default:
		w.violate(nodesAgree, "node %s has ended by itself: %v", m.name, err)
	}
}

// stop ends the node in order, as SIGTERM does.
func (m *machine) stop() {
	p := m.process
	if p == nil || p.ended {
		m.kill(nil)
		return
	}
	p.stopped = true
	m.process = nil
	p.cancel()
	if !m.world.await(endTimeout, func() bool { return p.ended }) {
		m.world.violate(nodesAgree, "node %s does not stop within %s", m.name, endTimeout)
	}
	if errors.Is(p.err, node.ErrFatal) {
		m.process = p
		m.kill(nil)
	}
}

// kill ends the node at once. Its goroutines can't be ended, so they lose the network, and the machine gets a copy of its volumes.
// tear, if not nil, changes that copy.
func (m *machine) kill(tear func([]*volume)) {
	w := m.world
	w.rest()
	p := m.process
	if p == nil {
		return
	}
	copies := w.clone(m.volumes)
	m.unplug()
	w.killing++
	w.await(endTimeout, func() bool { return p.ended && !errors.Is(p.err, node.ErrFatal) })
	w.killing--
	if !p.ended {
		w.violate(nodesAgree, "the goroutines of node %s do not end within %s", m.name, endTimeout)
	}
	m.install(copies)
	if tear != nil {
		w.noteLosses(m.site, func() { tear(m.volumes) }) // A piece in the cache may have been the last copy.
	}
}

// unplug takes the network from the process, and tells it to end. While the machine's links are cut, its peers notice nothing.
func (m *machine) unplug() {
	p := m.process
	if p == nil {
		return
	}
	m.process = nil
	p.stopped = true
	p.unplug()
	m.world.network.Reboot(m.name)
	p.cancel()
}

// loseUnsynced does to the files that were not synced what a power failure may: they are cut off, have zeros, or stay.
func (s *step) loseUnsynced(volumes []*volume) {
	for _, pattern := range unsyncedFiles {
		for _, path := range files(volumes, pattern) {
			info, err := os.Stat(path)
			s.must(err)
			if s.chance(70) {
				s.must(os.Truncate(path, s.Int64N(info.Size()+1)))
			}
			if s.chance(50) {
				s.must(os.Truncate(path, info.Size()))
			}
		}
	}
}

// free deletes what other programs have on its disks under this name.
func (m *machine) free(name string) {
	for _, v := range m.volumes {
		m.world.must(os.RemoveAll(filepath.Join(v.path, name)))
	}
}

// retire switches the machine off for good. Its disks stay as they are.
func (m *machine) retire() {
	if m.retired {
		return
	}
	m.unplug()
	m.retired = true
	m.site.machines = those(m.site.machines, func(other *machine) bool { return other != m })
	m.site.former = append(m.site.former, m)
	m.site.forgetSnapshots()
}
