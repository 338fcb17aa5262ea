package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/addresses"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/cluster/hostbook"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/cluster/transport/line"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/datafolder/halt"
	"github.com/atollregistry/atoll/node/datafolder/statefile"
	"github.com/atollregistry/atoll/node/health"
	"github.com/atollregistry/atoll/node/health/clientpath"
	"github.com/atollregistry/atoll/node/health/debug"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/health/tracing"
	"github.com/atollregistry/atoll/node/keys/sealing"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/upkeepmetrics"
	"github.com/atollregistry/atoll/node/recovery/lineage"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// parts are the layers of an open node, and the ports that serve them.
type parts struct {
	core
	clusterPort
	registryPort
	capabilities capabilities

	began      time.Time
	knownID    string // cluster that the folder named when it was opened
	listeners  listeners
	machine    *metadata.Machine
	applier    applier // machine, as the replica has it
	replica    *consensus.Replica
	halts      *halt.Applier                   // between replica and applier
	sweeps     atomic.Pointer[blobstore.Store] // blobs, for noteDropped and the like
	eraLength  time.Duration                   // of leadership
	membership *membership.Service
	operations *operator.Operations
	tracing    *tracing.Tracing
	metrics    *prometheus.Registry

	// Heartbeats report on these.
	health    *health.Monitor
	prober    *clientpath.Prober
	ready     *readiness
	upgrades  *upgrade.Tracker
	shortages shortages
	optionals *optionals
	backups   *backup.Schedule
	floating  *addresses.Service
	compactor *statefile.Compactor
	sealer    *sealing.Sealer
	// followed are the files that can be replaced while the node runs, by setting.
	followed map[string]operator.Follower

	// These are the Node's.
	lifetime    time.Duration
	token       string
	logQueue    *outside.Log
	hostBook    *hostbook.Book
	notes       []string
	layerReader layerReader
	configFault *operator.ConfigFault
	shown       *debug.Settings
	nextConfig  *atomic.Pointer[settings.Config]

	closers []func() error // in the order of opening
}

// clusterPort connects a node with the others.
type clusterPort struct {
	cluster *transport.Listener
	// credentials identify this node to the others.
	credentials identity.Credentials
	peerAuth    *transport.Gate
	// published receives a token when the records that peerAuth follows may have changed.
	published chan struct{}
	pool      *transport.Pool
	// addresses has the addresses of nodes that have moved.
	addresses *transport.AddressBook
	rpc       *grpc.Server
	lines     *line.Server
	links     *link.LinkServer
}

// open opens the node from the disk up. On an error it closes what it has opened.
func (n *Node) open(ctx context.Context) (p *parts, err error) {
	p = &parts{
		cfg: n.cfg, log: n.log, network: n.network,
		published: make(chan struct{}, 1),
		began:     time.Now(), metrics: prometheus.NewRegistry(), followed: make(map[string]operator.Follower),
		lifetime: n.lifetime, token: n.token, notes: n.notes, layerReader: n.layerReader, configFault: n.configFault, shown: &n.shown,
		nextConfig: &n.nextConfig,
		logQueue:   n.logQueue, hostBook: n.hostBook,
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.close())
		}
	}()
	p.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if p.folder, err = datafolder.Open(n.cfg.Home(), n.cfg.Name); err != nil {
		return p, err
	}
	p.closers = append(p.closers, p.folder.Close)
	if err := p.folder.CheckRecovered(); err != nil {
		return p, err
	}
	if err := p.folder.CheckRescued(); err != nil && !n.rescuing {
		return p, err
	}
	p.shortages = openShortages(&p.core)
	p.knownID = p.folder.Identity.ClusterID
	if p.folder.SealKeys, err = n.cfg.SealKeys(); err != nil {
		return p, err
	}
	if p.credentials, err = n.openCredentials(ctx, p.folder); err != nil {
		return p, p.askIfMounted(err)
	}
	own := p.credentials.TLS()
	own.Log = p.component("cluster")
	if err := p.listen(ctx, n.listenTCP); err != nil {
		return p, err
	}
	if p.self, err = n.describe(p.folder); err != nil {
		return p, err
	}
	if _, err := settings.OpenAuthorities(n.cfg.Tracing.CA); n.cfg.Tracing.Endpoint != "" && p.unlessMember(err) != nil {
		return p, fmt.Errorf("tracing.ca: %w", err)
	}
	if p.tracing, err = tracing.Open(ctx, n.cfg.Tracing, p.self, p.metrics, p.component("tracing")); err != nil {
		return p, err
	}
	p.closers = append(p.closers, p.tracing.Close)
	p.cluster = transport.NewListener(p.listeners.cluster, own, n.dial, p.component("cluster"))
	p.cluster.Pacer = flow.NewPacer()
	p.cluster.Pacer.Off = n.cfg.Cluster.Unpaced
	p.closers = append(p.closers, p.cluster.Close)
	if err := p.openMetadata(n, own); err != nil {
		return p, err
	}
	return p, p.openServices(n)
}

// wholeBlocksLevel is the level from which the journal of Raft's log has a format that the first release can't read.
const wholeBlocksLevel = 2

// openMetadata opens the state machine and the Raft replica under it.
func (p *parts) openMetadata(n *Node, own *identity.TLS) (err error) {
	dir := p.folder.Path
	// Checksums protect each record, but damage to a key or an inner page would hide a record, and clients would be told that
	// what they pushed does not exist. So the whole state is verified first, unless that would take long.
	p.machine, err = metadata.OpenMachine(metadata.MachineConfig{
		Dir: filepath.Join(dir, datafolder.StateDir), Logger: p.component("metadata"), Fatal: n.die, Published: p.notePublished, Dropped: p.noteDropped,
		Replaced:     p.noteReplaced,
		Stored:       p.noteStored,
		NodeID:       p.self.Id,
		Verify:       n.rescuing || statefile.IsSmall(dir),
		CheckRoom:    func() error { return p.stateRoom.CheckTransfer() },
		SealKeys:     p.folder.SealKeys,
		AfterCommand: n.seams.AfterCommand,
	})
	if err != nil {
		return err
	}
	p.closers = append(p.closers, p.closeMachine)
	p.openStateFile()
	if err := errors.Join(p.checkOwnAddress(), p.checkOwnRole(), p.checkSealKey()); err != nil {
		return err
	}
	if err := p.openPeerAuth(); err != nil {
		return err
	}
	p.addresses = transport.NewAddressBook(p.machine.Nodes)
	p.pool = transport.NewPool(own, n.dial, p.clusterID, p.addresses.NodeAt)
	p.pool.Pacer = p.cluster.Pacer
	p.closers = append(p.closers, p.pool.Close)

	cfg := p.folder.Consensus(p.self.ClusterAddress, n.die)
	cfg.Logger, cfg.GroupID, cfg.Holds = p.component("consensus"), p.clusterID, p.peerAuth.CheckConn
	cfg.Whereabouts, cfg.Places, cfg.KeepVoters = p.addresses.AddressesOf, p.nodePlaces, p.keepsVoters
	cfg.WholeBlocks = func() bool { return p.machine.Level() >= wholeBlocksLevel }
	cfg.GuardRollbacks, cfg.CaughtUp = func() bool { return p.machine.Level() >= guardLevel }, p.noteCaughtUp
	cfg.Impaired = func(id string) bool {
		return p.isImpaired(id) || p.yieldsForMaintenance(id) || id == p.self.Id && p.isStuck()
	}
	cfg.Streamer = p.machine
	cfg.TrailingBytes = p.stateRoom.LogBytes
	cfg.ScaleTimeouts(cmp.Or(p.cfg.Cluster.ElectionTimeout, settings.DefaultElectionTimeout))
	cfg.MustHaveState = p.folder.Identity.ClusterID != "" && !p.folder.Identity.Rejoining
	p.applier.StateMachine = through[consensus.StateMachine](n.seams.Machine, p.machine)
	p.halts = halt.NewApplier(p.self.Id, &p.applier, p.machine, p.pool, p.component("metadata"))
	p.replica, err = consensus.Open(cfg, p.halts, raftNetwork{&p.cluster.Raft, p.pool})
	if err != nil {
		return err
	}
	p.closers = append(p.closers, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), p.cfg.ShutdownTimeout)
		defer cancel()
		return p.replica.Close(ctx)
	})
	p.halts.Attach(p.replica)
	p.closers = append(p.closers, p.halts.Close)
	p.store = metadata.NewStore(p.machine, through(n.seams.Log, p.tracing.Log(p.replica)), metadata.StoreConfig{
		CutOff: p.isCutOff, CheckSpace: p.checkLogSpace, FoundsWithInventory: len(p.layerReader.program) > 0, Verified: p.machine.Verified,
		Logger: p.component("metadata"), BlobGrace: p.cfg.Collect.Grace, UntaggedAge: p.cfg.Collect.UntaggedAge(), ChangeAge: p.cfg.Collect.EventAge(), ExpireInterval: p.cfg.Collect.Interval,
		HistoryAge: p.cfg.Retention.History, TrailAge: p.cfg.Retention.Trail, Notice: p.cfg.Retention.Notice,
		AvailableReads: p.cfg.Reads == settings.ReadsAvailable, Now: p.now, Passed: p.passed, KeepsTime: true,
		RefusesOutdated: true,
		LackingDisks:    func() map[string]bool { return p.peers.LackingDisks() },
	})
	return nil
}

// closeMachine closes the state, unless the disk hangs: the state then continues from its last sync at the next start.
func (p *parts) closeMachine() error {
	closed := make(chan error, 1)
	go func() { closed <- p.machine.Close() }() // ends with the disk's answer
	select {
	case err := <-closed:
		return err
	case <-time.After(p.cfg.ShutdownTimeout):
		return fmt.Errorf("close state: the disk has not answered for %s", p.cfg.ShutdownTimeout)
	}
}

// notePublished is called by the state machine, and must not block it.
func (p *parts) notePublished() { loop.Nudge(p.published) }

// openPeerAuth sets up the check of other nodes' certificates, and adopts the state's CA.
func (p *parts) openPeerAuth() error {
	p.peerAuth = transport.NewGate(p.machine.Nodes, p.published, p.component("cluster"))
	p.peerAuth.InGroup = func(id string) bool { return membership.InGroup(p.replica, id) }
	p.peerAuth.Cluster, p.peerAuth.Credentials, p.peerAuth.Authority = p.cluster, p.credentials, p.machine.Authority
	p.cluster.Gate = p.peerAuth
	if err := p.credentials.Adopt(p.machine.Authority()); err != nil {
		return err
	}
	return p.renewExpired()
}

// renewExpired replaces this node's certificate if it has expired, unless the node was removed.
func (p *parts) renewExpired() error {
	authority := p.machine.Authority()
	if transport.WasRemoved(p.machine.Nodes(), p.self.Id) {
		authority = nil
	}
	return p.credentials.RenewExpired(p.self, authority, p.lifetime, p.log)
}

// clusterID returns the id of this node's cluster; empty for none. A node that rejoins takes it
// from its data folder until its state has arrived: nodes of the former cluster must not take
// it for one of theirs.
func (p *parts) clusterID() string {
	return cmp.Or(p.machine.ClusterID(), p.knownID)
}

// lineage returns the lineage of this node's cluster.
func (p *parts) lineage() lineage.Lineage {
	return lineage.Lineage{ID: p.clusterID(), Recoveries: p.machine.Recoveries()}
}

// raftNetwork is the cluster port as consensus needs it.
type raftNetwork struct {
	*transport.ProtocolListener
	*transport.Pool
}

// openServices opens the blob store and the servers on top of everything.
func (p *parts) openServices(n *Node) (err error) {
	p.fullness = &fullness{taken: p.places.Taken, refusal: p.auditFault, elsewhere: func() bool { return p.peers.HavePlaces() }}
	p.ready = &readiness{readIndex: p.replica.ReadIndex, lag: p.replica.Lag, crowded: p.fullness.crowded, witness: p.cfg.Witness, halted: p.machine.Halted}
	p.ready.outdated = p.store.IsOutdated
	p.ready.servesStale = p.cfg.Reads == settings.ReadsAvailable
	p.peers = peers.New(p.self.Id, p.pool, p.members, p.component("peers"))
	p.peers.OwnHeartbeat, p.peers.OwnInfo, p.peers.Lineage = p.heartbeat, p.ownInfo, p.lineage
	p.peers.OnAnswer = p.halts.HearHeartbeat
	p.openHealth(n.dial)
	p.openAddresses()
	p.upgrades = &upgrade.Tracker{Store: p.store, Peers: p.peers, Replica: p.replica}
	p.openBackups()
	p.openOptionals()
	p.openSealer()

	cfg := blobstore.DefaultConfig()
	cfg.Dir, cfg.Logger = filepath.Join(p.folder.Path, datafolder.ShardsDir), p.component("blobstore")
	for _, dir := range p.cfg.Data[1:] {
		cfg.MoreDirs = append(cfg.MoreDirs, filepath.Join(dir, datafolder.ShardsDir))
	}
	cfg.Parity, cfg.CapacityBytes, cfg.ReserveBytes, cfg.BufferBytes = p.cfg.Parity, p.cfg.Capacity, p.cfg.ReserveBytes, p.cfg.Limits.BufferBytes
	cfg.ScrubPeriod, cfg.ScrubBytesPerSecond = p.cfg.Scrub.Period, p.cfg.Scrub.BytesPerSecond
	cfg.CacheDir, cfg.CacheBytes = filepath.Join(p.folder.Path, datafolder.CacheDir), p.cfg.CacheBytes
	cfg.CachesOnAllDisks = func() bool { return p.store.Level() >= metadata.DiskCachesLevel }
	// A disk does not know whose shard it refuses, so it takes those of all uploads that nodes admit, with their reserves.
	cfg.MaxShardWriters = max(cfg.MaxShardWriters, 2*layout.MaxDataShards*p.cfg.Limits.Uploads)
	cfg.Follow = p.store.Follow
	cfg.Losses = p.store.AllLocalLosses
	cfg.HistoryBytes = p.evictableBytes
	cfg.RepairYieldsTo = func() (uint64, bool) {
		_, set := metadata.RepairRate(p.store.LocalSettings())
		return p.peers.ClientLoad(), !set
	}
	cfg.StateBytes = p.stateRoom.StateBytes
	if !n.rescuing { // The cache may have the only copy of a blob whose record the cluster has lost.
		cfg.IsDeleted = p.store.LacksBlob
		cfg.LocalBlob = p.store.LocalLayerBlob
	}
	if n.tune != nil {
		n.tune(&cfg)
	}
	p.eraLength = max(cfg.SweepGrace/2, minEraLength) // two eras are as long as the grace
	if p.blobs, err = blobstore.Open(cfg, p.peers, through[upkeep.Catalog](n.seams.Catalog, p.store)); err != nil {
		return err
	}
	p.sweeps.Store(p.blobs)
	p.backlog.Caches = p.blobs.Caches
	p.closers = append(p.closers, p.blobs.Close)
	known := &operator.Operations{Store: p.store, Self: p.self, Replica: p.replica, Blobs: p.blobs, Peers: p.peers}
	cluster := &clusterMetrics{node: p, log: p.component("metrics")}
	p.metrics.MustRegister(scrape.Func(cluster.export))
	p.metrics.MustRegister(upkeepmetrics.Repair(known.Repair, p.blobs.ScrubStatus, p.component("metrics")), upkeepmetrics.Cache(p.blobs.Cache, p.blobs.NewBlobs))

	p.rpc = transport.NewServer(p.clusterID, p.peerAuth.MayCall, p.tracing.Calls())
	p.lines = transport.NewLineServer(p.clusterID, p.peerAuth.MayCall)
	p.blobs.Register(p.rpc)
	p.links = p.blobs.LinkServer(func(conn net.Conn, clusterID string) error {
		return p.peerAuth.AdmitLink(conn, clusterID, p.clusterID())
	})
	p.links.Tracer = p.tracing.Tracer()
	p.membership = &membership.Service{
		Self: p.self, Store: p.store, Replica: p.replica, Peers: p.peers, Pool: p.pool, Log: p.component("membership"), ClusterID: p.clusterID,
		Joining: &p.upgrades.Joining, Gate: p.peerAuth, Lifetime: p.lifetime, Addresses: p.addresses, Began: p.began,
	}
	for _, server := range []grpc.ServiceRegistrar{p.rpc, p.lines} {
		p.replica.Register(server)
		atoll.RegisterMembershipServer(server, p.membership)
		atoll.RegisterNetworkServer(server, networkService{health: p.health, backlog: &p.backlog})
	}
	if p.credentials.ByToken() {
		enroller := identity.NewEnroller(p.store, p.clusterID, p.lifetime, p.component("enrolment"))
		enroller.Settings, enroller.Dial = n.givenSettings, n.dial
		p.cluster.Enroll = enroller.Serve
	}
	return p.openGateway(n.seams.Handler)
}

// close closes everything in reverse order, and returns all errors.
func (p *parts) close() error {
	var errs []error
	for _, closePart := range slices.Backward(p.closers) {
		errs = append(errs, closePart())
	}
	return errors.Join(errs...)
}

// noteDropped is called by the state machine with extents that have left the records, and must not block it. Those that come
// while the node is being opened are left to the sweep.
func (p *parts) noteDropped(dropped []metadata.DroppedExtent) {
	blobs := p.sweeps.Load()
	if blobs == nil {
		return
	}
	for _, d := range dropped {
		if d.Duplicates != "" {
			blobs.DroppedDuplicate(d.Extent, d.Duplicates)
		} else {
			blobs.Dropped(d.Extent, d.Unread)
		}
	}
}

// noteReplaced is noteDropped for the shards that repair has replaced.
func (p *parts) noteReplaced(shards []*atoll.ShardRef) {
	if blobs := p.sweeps.Load(); blobs != nil {
		blobs.Replaced(shards)
	}
}

// noteStored is noteDropped for new blobs. Those that come while the node is being opened are left to their first pull.
func (p *parts) noteStored(stored []*atoll.Blob) {
	if blobs := p.sweeps.Load(); blobs != nil {
		blobs.Stored(stored)
	}
}
