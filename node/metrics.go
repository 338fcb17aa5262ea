package node

import (
	"runtime"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// clusterMetrics exports what this node knows of the cluster. Every node reports all nodes, so
// that scraping one is enough.
type clusterMetrics struct {
	node *parts
	log  zerolog.Logger
}

func (m *clusterMetrics) export(out scrape.Output) {
	own := m.node.heartbeat()
	own.CertificateExpiresUnixMs = m.node.credentials.TLS().Expires().UnixMilli() // heartbeats leave out that of a file
	own.CertificateIssuedUnixMs = m.node.credentials.TLS().Begins().UnixMilli()
	out.Gauge("atoll_build_info", "1, labelled with the versions of atoll and Go.", "version", "goversion").
		Set(1, upgrade.Release(), runtime.Version())
	out.Gauge("atoll_ready", "1 while this node can serve tags and pushes: it is a member and reaches a majority.").SetBool(own.Ready)
	out.Gauge("atoll_own_problems", "Problems of this node's settings, files, disk space and sources of logins, which 'atoll status' names.").
		Set(float64(len(own.Problems)))
	out.Gauge("atoll_leader", "1 if this node leads the cluster.").SetBool(m.node.replica.IsLeader())
	out.Gauge("atoll_cluster_level", "Level of the cluster, which rises when an upgrade becomes final.").Set(float64(m.node.machine.Level()))
	if authority, err := identity.ParseAuthority(m.node.machine.Authority()); err == nil {
		out.Gauge("atoll_cluster_authority_expiry_timestamp_seconds", "When the CA that signs the nodes' certificates expires, Unix time.").
			SetTime(authority.Signer().NotAfter)
	}

	usage, err := m.node.store.ShardUsage()
	if err != nil {
		m.log.Warn().Err(err).Msg("no metrics of the nodes' shards")
	}
	for _, member := range m.node.members() {
		reachable := m.node.peers.Reachable(member.Id)
		exportMember(out, member, reachable)
		if member.Id == m.node.self.Id {
			exportHeartbeat(out, member, own, reachable)
		} else if heartbeat, _, ok := m.node.peers.LastHeartbeat(member.Id); ok {
			exportHeartbeat(out, member, heartbeat, reachable)
		}
		if err == nil && !member.Witness {
			out.Gauge("atoll_node_shards", "Shards that a node holds according to the records.", "name").
				Set(float64(usage[member.Id].GetShards()), member.Name)
			out.Gauge("atoll_node_shard_bytes", "Bytes of these shards.", "name").Set(float64(usage[member.Id].GetBytes()), member.Name)
		}
	}
}

func exportMember(out scrape.Output, member *atoll.Node, reachable bool) {
	role := "data"
	if member.Witness {
		role = "witness"
	}
	out.Gauge("atoll_node_info", "1, labelled with a node's zone and its role: data or witness.", "name", "zone", "role").
		Set(1, member.Name, member.Zone, role)
	out.Gauge("atoll_node_lost_writes", "1 if a node has stopped with acknowledged writes that the cluster has lost.", "name").
		SetBool(member.LostWritesUnixMs != 0, member.Name)
	states := out.Gauge("atoll_node_state", "1 for the state that a node is in, 0 for the others.", "name", "state")
	for _, state := range []string{
		cluster.StateActive, cluster.StateUnreachable, cluster.StateDown, cluster.StateDraining,
	} {
		states.SetBool(state == operator.StateOf(member, reachable), member.Name, state)
	}
}

// exportHeartbeat exports a member's last heartbeat. A witness has no metrics of space.
func exportHeartbeat(out scrape.Output, member *atoll.Node, stats *atoll.HeartbeatResponse, reachable bool) {
	if stats.CertificateExpiresUnixMs > 0 {
		out.Gauge("atoll_cluster_certificate_expiry_timestamp_seconds",
			"When a node's certificate for the cluster port expires, Unix time.", "name").
			Set(float64(stats.CertificateExpiresUnixMs)/1000, member.Name)
		out.Gauge("atoll_cluster_certificate_lifetime_seconds", "How long that certificate is valid in all.", "name").
			Set(float64(stats.CertificateExpiresUnixMs-stats.CertificateIssuedUnixMs)/1000, member.Name)
	}
	if reachable {
		out.Gauge("atoll_node_sync_seconds", "How long a sync of a node's Raft log has recently taken; 0 if that is not known.", "name").
			Set((time.Duration(stats.SyncUs) * time.Microsecond).Seconds(), member.Name)
		out.Gauge("atoll_node_processor_wait_seconds", "How long a node has recently waited for a processor during a sync of its Raft log.", "name").
			Set((time.Duration(stats.ProcessorWaitUs) * time.Microsecond).Seconds(), member.Name)
		out.Gauge("atoll_node_rolled_back", "1 while a node's data folder is rolled back and the node has not caught up.", "name").
			SetBool(stats.RolledBack, member.Name)
	}
	if member.Witness {
		return
	}
	out.Gauge("atoll_node_free_bytes", "Space for new shards on a node, without its reserve.", "name").
		Set(float64(stats.FreeBytes), member.Name)
	out.Gauge("atoll_node_capacity_bytes", "Bytes that a node offers for shards.", "name").Set(float64(stats.CapacityBytes), member.Name)
	out.Gauge("atoll_node_full", "1 if a node has no space for new shards: its disk is full up to the reserve.", "name").
		SetBool(stats.FreeBytes == 0 && peers.ObstacleOf(stats) == "", member.Name)
	for _, disk := range stats.Disks {
		out.Gauge("atoll_disk_in_service", "1 if a disk is in service, 0 if its shards are being rebuilt.", "name", "folder").
			SetBool(disk.Fault == "", member.Name, disk.Folder)
		out.Gauge("atoll_disk_state", "1 for the state of a disk, which says whether it takes shards and why not.", "name", "folder", "state").
			Set(1, member.Name, disk.Folder, string(peers.StateOf(disk)))
		out.Gauge("atoll_disk_free_bytes", "Space for new shards on a disk, without its reserve.", "name", "folder").
			Set(float64(disk.FreeBytes), member.Name, disk.Folder)
	}
}
