package metadata

import (
	"time"
	"uuid"

	"github.com/atollregistry/atoll/proto"
)

// maxRecoveries is how many recoveries a cluster remembers. A node that missed more is told only that it belongs to
// another cluster.
const maxRecoveries = 64

func init() { declareCommand((*commandTx).recoverCluster, commandKind{atStandby: true}) }

// recoverCluster gives the cluster a new id. Only the id, which every connection between nodes carries, separates it
// from nodes that still have the old one.
func (c *commandTx) recoverCluster(command *proto.RecoverCluster) error {
	former := command.GetRecovery().GetFormerClusterId()
	if !isName(command.GetClusterId()) || !isName(former) || former == command.GetClusterId() {
		return invalid("cluster id %q can't follow %q", command.GetClusterId(), former)
	}
	id, err := c.clusterID()
	if err != nil {
		return err
	}
	switch id {
	case command.GetClusterId():
		return nil // an interrupted recovery, started again
	case former:
	default:
		return refuse(proto.Refusal_REFUSAL_CLUSTER_ID, "the cluster is %s, not %s", id, former)
	}
	all, err := c.recoveries()
	if err != nil {
		return err
	}
	all = append(all, command.GetRecovery())
	all = all[max(0, len(all)-maxRecoveries):]
	c.republish = true
	if err := c.put(bucketCluster, []byte(keyRecoveries), &proto.Recoveries{Recoveries: all}); err != nil {
		return err
	}
	return c.PutValue(bucketCluster, []byte(keyClusterID), []byte(command.GetClusterId()))
}

// recoveries returns the cluster's recoveries, oldest first.
func (v view) recoveries() ([]*proto.Recovery, error) {
	var all proto.Recoveries
	_, err := v.Record(bucketCluster, []byte(keyRecoveries), &all)
	return all.GetRecoveries(), err
}

// RecoverCommand returns the log entry that turns a state into that of the cluster with the given id. Error:
// ErrInvalid.
func RecoverCommand(clusterID string, recovery *proto.Recovery, now time.Time) ([]byte, error) {
	id := uuid.NewV7()
	return encodeCommand(&proto.Command{
		RequestId: id[:], TimeUnixMs: now.UnixMilli(),
		Body: &proto.Command_RecoverCluster{RecoverCluster: &proto.RecoverCluster{ClusterId: clusterID, Recovery: recovery}},
	})
}

// Nodes returns all nodes in the state, including removed ones, sorted by id. The slice and its messages are shared:
// callers must not change them.
func (m *Machine) Nodes() []*proto.Node { return *m.nodes.Load() }

// ClusterID returns the id of the state's cluster, or an empty string if it has none yet.
func (m *Machine) ClusterID() string { return *m.clusterID.Load() }

// Recoveries returns the cluster's recoveries, oldest first. The slice and its messages are shared: callers must not
// change them.
func (m *Machine) Recoveries() []*proto.Recovery { return *m.recoveries.Load() }

// Recoveries returns the cluster's recoveries as this node knows them, oldest first, without asking other nodes.
// Callers must not change them.
func (s *Store) Recoveries() []*proto.Recovery { return s.machine.Recoveries() }
