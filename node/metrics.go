package node

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/node/identity"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/upgrade"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// censusAge is how old the counts of blobs in a scrape may be at least.
	censusAge = 15 * time.Second
	// censusShare bounds the time spent counting to 1/20: with millions of shards on a node that
	// is down, one count takes seconds.
	censusShare = 20
	// censusTimeout bounds one count, so that a scrape still gets the rest.
	censusTimeout = 8 * time.Second
)

// clusterMetrics exports what this node knows of the cluster. Every node reports all nodes, so
// that scraping one is enough.
type clusterMetrics struct {
	members func() []*atoll.Node
	usage   func() (map[string]*atoll.ShardUsage, error)
	census  func(ctx context.Context) (operator.BlobCounts, error)
	leads   func() bool
	// stats returns a member's last heartbeat; ok is false if it never answered.
	stats     func(member *atoll.Node) (stats *atoll.HeartbeatResponse, ok bool)
	reachable func(nodeID string) bool
	log       zerolog.Logger

	mu     sync.Mutex // guards the counts; held while they are made
	counts operator.BlobCounts
	until  time.Time // when they are too old
	known  bool

	// authority returns the cluster's certificate authority, from the state.
	authority func() *atoll.ClusterAuthority
	level     func() uint32
	// own returns this node's heartbeat.
	own func() *atoll.HeartbeatResponse

	info, sync, rolledBack, lostWrites, outOfReach                                 *prometheus.Desc
	ready, problems, clusterLevel, certificate, authorityExpires                   *prometheus.Desc
	state, free, capacity, full, disk, diskFree, shards, shardBytes, blobs, leader *prometheus.Desc
}

// newClusterMetrics returns the metrics of p.
func newClusterMetrics(p *parts) *clusterMetrics {
	describe := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("atoll_"+name, help, labels, nil)
	}
	return &clusterMetrics{
		authority:        p.machine.Authority,
		level:            p.machine.Level,
		own:              p.heartbeat,
		ready:            describe("ready", "1 while this node can serve tags and pushes: it is a member and reaches a majority."),
		problems:         describe("own_problems", "Problems of this node's settings, files, disk space and sources of logins, which 'atoll status' names."),
		clusterLevel:     describe("cluster_level", "Level of the cluster, which rises when an upgrade becomes final."),
		certificate:      describe("cluster_certificate_expiry_timestamp_seconds", "When a node's certificate for the cluster port expires, Unix time.", "name"),
		authorityExpires: describe("cluster_authority_expiry_timestamp_seconds", "When the CA that signs the nodes' certificates expires, Unix time."),

		members: p.members, usage: p.store.ShardUsage, leads: p.replica.IsLeader, reachable: p.peers.Reachable, log: p.component("metrics"),
		census: func(ctx context.Context) (operator.BlobCounts, error) {
			return operator.CountBlobs(ctx, p.store, p.peers)
		},
		stats: func(member *atoll.Node) (*atoll.HeartbeatResponse, bool) {
			if member.Id == p.self.Id {
				stats := p.heartbeat()
				stats.CertificateExpiresUnixMs = p.credentials.TLS().Expires().UnixMilli() // heartbeats leave out that of a file
				return stats, true
			}
			stats, _, ok := p.peers.LastHeartbeat(member.Id)
			return stats, ok
		},

		state:      describe("node_state", "1 for the state that a node is in, 0 for the others.", "name", "state"),
		free:       describe("node_free_bytes", "Space for new shards on a node, without its reserve.", "name"),
		capacity:   describe("node_capacity_bytes", "Bytes that a node offers for shards.", "name"),
		full:       describe("node_full", "1 if a node has no space for new shards: its disk is full up to the reserve.", "name"),
		disk:       describe("disk_in_service", "1 if a disk is in service, 0 if its shards are being rebuilt.", "name", "folder"),
		diskFree:   describe("disk_free_bytes", "Space for new shards on a disk, without its reserve.", "name", "folder"),
		shards:     describe("node_shards", "Shards that a node holds according to the records.", "name"),
		shardBytes: describe("node_shard_bytes", "Bytes of these shards.", "name"),
		blobs:      describe("blobs", "Blobs that are whole, degraded, or lost (too few shards on nodes that answer).", "condition"),
		outOfReach: describe("blobs_out_of_reach", "Those of the lost blobs that can be read again once all nodes answer."),
		info:       describe("node_info", "1, labelled with a node's zone and its role: data or witness.", "name", "zone", "role"),
		sync:       describe("node_sync_seconds", "How long a sync of a node's Raft log has recently taken; 0 if that is not known.", "name"),
		rolledBack: describe("node_rolled_back", "1 while a node's data folder is rolled back and the node has not caught up.", "name"),
		lostWrites: describe("node_lost_writes", "1 if a node has stopped with acknowledged writes that the cluster has lost.", "name"),
		leader:     describe("leader", "1 if this node leads the cluster."),
	}
}

// Describe implements prometheus.Collector.
func (m *clusterMetrics) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.ready, m.problems, m.clusterLevel, m.certificate, m.authorityExpires, m.state, m.free, m.capacity, m.full, m.disk, m.diskFree,
		m.shards, m.shardBytes, m.blobs, m.leader, m.info, m.sync, m.rolledBack, m.lostWrites, m.outOfReach,
	} {
		descriptions <- d
	}
}

// Collect implements prometheus.Collector.
func (m *clusterMetrics) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	own := m.own()
	gauge(m.ready, oneIf(own.Ready))
	gauge(m.problems, float64(len(own.Problems)))
	gauge(m.leader, oneIf(m.leads()))
	gauge(m.clusterLevel, float64(m.level()))
	if authority, err := identity.ParseAuthority(m.authority()); err == nil {
		gauge(m.authorityExpires, float64(authority.Signer().NotAfter.Unix()))
	}
	usage, err := m.usage()
	if err != nil {
		m.log.Warn().Err(err).Msg("no metrics of the nodes' shards")
	}
	for _, member := range m.members() {
		m.collectNode(member, gauge)
		if err == nil && !member.Witness {
			gauge(m.shards, float64(usage[member.Id].GetShards()), member.Name)
			gauge(m.shardBytes, float64(usage[member.Id].GetBytes()), member.Name)
		}
	}
	if counts, ok := m.countBlobs(); ok {
		gauge(m.blobs, float64(counts.Whole), "whole")
		gauge(m.blobs, float64(counts.Degraded), "degraded")
		gauge(m.blobs, float64(counts.Lost), "lost")
		gauge(m.outOfReach, float64(counts.OutOfReach))
	}
}

// collectNode exports a member's record and last heartbeat. A witness has no metrics of space.
func (m *clusterMetrics) collectNode(member *atoll.Node, gauge func(d *prometheus.Desc, value float64, labels ...string)) {
	reachable, role := m.reachable(member.Id), "data"
	if member.Witness {
		role = "witness"
	}
	gauge(m.info, 1, member.Name, member.Zone, role)
	gauge(m.lostWrites, oneIf(member.LostWritesUnixMs != 0), member.Name)
	word := operator.StateOf(member, reachable)
	for _, state := range []string{operator.StateActive, operator.StateUnreachable, operator.StateDown, operator.StateDraining} {
		gauge(m.state, oneIf(state == word), member.Name, state)
	}
	stats, ok := m.stats(member)
	if !ok {
		return
	}
	if stats.CertificateExpiresUnixMs > 0 {
		gauge(m.certificate, float64(stats.CertificateExpiresUnixMs)/1000, member.Name)
	}
	if reachable {
		gauge(m.sync, (time.Duration(stats.SyncUs) * time.Microsecond).Seconds(), member.Name)
		gauge(m.rolledBack, oneIf(stats.RolledBack), member.Name)
	}
	if member.Witness {
		return
	}
	gauge(m.free, float64(stats.FreeBytes), member.Name)
	gauge(m.capacity, float64(stats.CapacityBytes), member.Name)
	gauge(m.full, oneIf(stats.FreeBytes == 0), member.Name)
	for _, disk := range stats.Disks {
		gauge(m.disk, oneIf(disk.Fault == ""), member.Name, disk.Folder)
		gauge(m.diskFree, float64(disk.FreeBytes), member.Name, disk.Folder)
	}
}

// countBlobs returns the counts of blobs, at most censusAge old or so. ok is false if there are none.
func (m *clusterMetrics) countBlobs() (counts operator.BlobCounts, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	began := time.Now()
	if began.Before(m.until) {
		return m.counts, m.known
	}
	ctx, cancel := context.WithTimeout(context.Background(), censusTimeout)
	defer cancel()
	counts, err := m.census(ctx)
	if err != nil {
		m.log.Warn().Err(err).Msg("no metrics of blobs")
	}
	m.counts, m.known = counts, err == nil
	m.until = time.Now().Add(max(censusAge, censusShare*time.Since(began)))
	return m.counts, m.known
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// newExpiryMetric exports when the certificate that clients see expires.
func newExpiryMetric(notAfter func() time.Time) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "atoll_gateway_certificate_expiry_timestamp_seconds",
		Help: "When the certificate on the registry port expires, Unix time; 0 if there is none yet.",
	}, func() float64 {
		expiry := notAfter()
		if expiry.IsZero() {
			return 0
		}
		return float64(expiry.Unix())
	})
}

// newBuildMetric exports the program's release.
func newBuildMetric() prometheus.Collector {
	metric := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "atoll_build_info", Help: "1, labelled with the versions of atoll and Go.", ConstLabels: prometheus.Labels{"version": upgrade.Release(), "goversion": runtime.Version()},
	})
	metric.Set(1)
	return metric
}
