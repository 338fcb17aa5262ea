package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/datafolder/statefile"
	"github.com/atollregistry/atoll/node/health/shortage"
	atoll "github.com/atollregistry/atoll/proto"
)

// shortageInterval is how often a node checks its disk space and file descriptors.
const shortageInterval = time.Second

var errLogDisksFull = fmt.Errorf("too few voters have disk space for the log; 'atoll status' names the full ones: %w", layout.ErrNoSpace)

// shortages watch what the node's machine can run out of.
type shortages struct {
	logSpace *shortage.Space
	files    *shortage.Files
}

// openShortages must precede the log and the state, which may need the ballast's space to open.
func openShortages(c *core) shortages {
	dir := c.folder.Path
	files := &shortage.Files{Log: c.component("shortage")}
	logSpace := &shortage.Space{
		Dir:       dir,
		Databases: []string{filepath.Join(dir, datafolder.RaftDir, "raft.db"), statefile.Path(dir)},
		Reserve:   func(total uint64) uint64 { return disk.Reserve(total, c.cfg.ReserveBytes, 0) },
		Log:       c.component("shortage"),
	}
	logSpace.Check()
	return shortages{logSpace, files}
}

func shortageCapability(s shortages, blobs *blobstore.Store) capability {
	s.logSpace.GiveWay = blobs.GiveWay
	return capability{
		manual:   "docs/operations.md#full-disks",
		problems: func(context.Context) (problems, notes []string, err error) { return s.problems(), nil, nil },
		serve: func(ctx context.Context) error {
			for _, check := range []func(){s.logSpace.Check, s.files.Check} {
				go func() { // Nobody waits for it, since a disk may hang.
					check()
					for loop.Poll(ctx, shortageInterval) == nil {
						check()
					}
				}()
			}
			<-ctx.Done()
			return nil
		},
	}
}

// problems returns what this node's machine has run out of, as lines for the status.
func (s shortages) problems() []string {
	return slices.Concat(s.logSpace.Problems(), s.files.Problems())
}

// checkLogSpace fails if the quorum depends on a node whose disk is full. Pushes would use up the space that it holds, and
// end it. Full nodes that the quorum can do without don't stop the others.
func (p *parts) checkLogSpace() error {
	if !slices.ContainsFunc(p.store.LocalNodes(), func(n *atoll.Node) bool { return p.isLogDiskFull(n.Id) }) {
		return nil
	}
	if quorumNeedsFullDisk(p.replica.Status().Members, p.isLogDiskFull, p.peers.Reachable) {
		return errLogDisksFull
	}
	return nil
}

func (p *parts) isLogDiskFull(nodeID string) bool {
	if nodeID == p.self.Id {
		return p.shortages.logSpace.IsFull()
	}
	heartbeat, _, _ := p.peers.LastHeartbeat(nodeID)
	return heartbeat.GetLogDiskFull() && p.peers.Reachable(nodeID)
}

func quorumNeedsFullDisk(members []consensus.Member, isFull, isReachable func(nodeID string) bool) bool {
	var full, withSpace, away int
	for _, member := range members {
		switch {
		case !member.Voter:
		case isFull(member.ID):
			full++
		case isReachable(member.ID):
			withSpace++
		default:
			away++
		}
	}
	return full > 0 && withSpace <= full+away
}
