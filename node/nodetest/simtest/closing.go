package simtest

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// settleTime is how long after the last fault a site may need to say ok, with an operator who runs its remedies.
	settleTime = 8 * time.Minute
	// patience is how long a closing check may fail at a site that says ok.
	patience = time.Minute
)

// close ends all faults, has the operator do what the status says, and checks everything.
func (s *step) close() {
	s.say("the faults end")
	s.closing = true
	if !s.await(settleTime, func() bool { return s.tasks == 0 }) {
		s.violate(okMeansServed, "%d steps do not end after the last fault", s.tasks)
	}
	for _, at := range those(s.sites(), func(at *site) bool { return len(at.rotten) > 0 }) {
		s.tell("%s looks for rot that nobody has met: %s", at.name,
			told(s.request(bySocket(s.node(at)), cluster.StartScrub, api.None{})()))
		s.sleep(10 * time.Second)
	}
	unsettled := s.persist(settleTime, s.settleSites)
	overwhelmed := slices.ContainsFunc(s.sites(), func(at *site) bool { return at.overwhelmed })
	if unsettled != nil && !overwhelmed {
		s.violate(okMeansServed, "%s after the last fault, and after all remedies that the status names: %v", settleTime, unsettled)
	}
	s.say("the closing checks begin: %s", told(unsettled))
	for _, at := range those(s.sites(), func(at *site) bool { return !at.open }) {
		for _, m := range those(at.machines, func(*machine) bool { return unsettled == nil }) {
			s.insist(okMeansServed, noticeTime, func() error { return s.tryCanary(m) })
		}
		if unsettled == nil {
			s.checkOrphanedCopies(at)
		}
		s.emptyCaches(at)
		s.checkImages(at)
		s.checkLogins(at)
	}
	s.checkNothingReturns()
	if unsettled != nil {
		s.checkLossIsNamed(unsettled)
		return
	}
	if s.unattended && s.remediesRun == 0 {
		s.report.Taken[checkOfNight]++
	}
	s.insist(acknowledgedIsServed, patience, s.checkWants)
	s.insist(removedStaysGone, 2*s.blobGrace, s.checkBlobsAreGone)
	s.insist(acknowledgedIsServed, 3*patience, s.checkWithdrawals)
	s.insist(copiesAreEqual, patience, s.compareDumps)
	for _, at := range s.sites() {
		s.insist(acknowledgedIsServed, patience, func() error { return s.checkListedTags(at) })
		s.insist(nodesAgree, patience, func() error { return s.checkSealed(at) })
		s.insist(nodesAgree, patience, func() error { return s.compareHashes(at) })
	}
	s.checkEdges()
	s.checkOrphans()
}

// insist repeats a check until it passes, for a time.
func (s *step) insist(holds invariant, limit time.Duration, check func() error) {
	if err := s.persist(limit, check); err != nil {
		s.violate(holds, "%v (tried for %s)", err, limit)
	}
}

// settleSites does what operators would, and says what is still wrong.
func (s *step) settleSites() error {
	marked := s.now()
	var errs []error
	for _, at := range s.sites() {
		s.followAdvice(at)
		s.noteRemovals(at)
		if at.restore != nil { // It may have been cut off before the site knew of it.
			errs = append(errs, s.resumeRestore(s.node(at)))
		}
		errs = append(errs, s.checkOK(at))
	}
	if s.standby != nil && (!s.pair.follows || s.pair.primaryIsBehind) {
		errs = append(errs, s.comeBack(nil))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if s.standby != nil && !s.await(10*time.Second, func() bool { return s.standby.has > marked }) {
		return errors.New("the standby has not caught up")
	}
	return nil
}

// noteRemovals retires the machines whose removal has happened without an answer, and fills the site up to three. A new machine that a
// rotation of the CA has overtaken before it was admitted gets another token.
func (s *step) noteRemovals(at *site) {
	status, err := s.status(s.node(at))
	if err != nil || status.Works == nil || !status.Works.Quorum {
		return
	}
	for _, m := range at.machines {
		switch {
		case slices.ContainsFunc(status.Nodes, func(n cluster.NodeStatus) bool { return n.ID == m.name }):
		case m.mayBeRemoved:
			m.retire()
		case m.hasReplacedAuthority():
			s.tell("%s gets another join token: %s", m.name, told(s.joinAgain(m)))
		}
	}
	if len(at.machines) == 2 {
		s.tell("%s gets a third node: %s", at.name, told(s.grow(at)))
	}
}

// emptyCaches does what eviction would in the end, since a cache can hide that the shards of a layer are gone.
func (s *step) emptyCaches(at *site) {
	s.rest()
	for _, m := range at.machines {
		for _, path := range cachedPieces(m.volumes) {
			s.must(os.Remove(path))
		}
	}
}

// checkImages pulls each tag from some node, and each image from every node, with all its members from the last one.
func (s *step) checkImages(at *site) {
	// Where data is lost, a node may rightly wait for the operator to give that up.
	members := those(at.running(), func(m *machine) bool {
		status, err := s.status(m)
		return !at.overwhelmed || err == nil && status.Works != nil && status.Works.Quorum
	})
	for _, k := range those(s.keys, func(k key) bool { return k.kind == ofTag || k.kind == ofImage }) {
		asked := members
		if k.kind == ofTag && len(members) > 0 {
			asked = []*machine{s.dice.oneOf(members...)}
		}
		for _, m := range asked {
			s.insist(acknowledgedIsServed, patience, func() error {
				v := s.viewOf(at)
				v.thorough = k.kind == ofImage && m == asked[len(asked)-1]
				_, owed := v.pull(s.clientOf(m, k.scope, s.admin), k.name)
				return owed
			})
		}
	}
}

// checkLogins has each login that has ever existed log in, and pull an image of each project.
func (s *step) checkLogins(at *site) {
	for _, l := range those(s.logins(), func(l *login) bool { return !l.isFixed() }) {
		v := s.viewOf(at)
		if got, err := s.clientOf(s.node(at), canaryRepository, l).do(http.MethodGet, "/v2/", nil); err == nil && !got.isStale() {
			v.judgeRight(l, v.isValid(l), l.name+" has logged in at "+at.name)
		}
	}
	for _, project := range projectNames {
		v := s.viewOf(at)
		k := s.dice.oneOf(those(s.keys, func(k key) bool {
			return k.kind == ofImage && projectOf(k.scope) == project && v.mustServe(k.scope, k.name)
		})...)
		for _, l := range s.logins() {
			if k.name != "" {
				_, _ = s.viewOf(at).pull(s.clientOf(s.node(at), k.scope, l), k.name) // checkImages has waited for the bytes.
			}
		}
	}
}

// checkNothingReturns asks history for each image that was deleted for good, and looks for revoked standby tokens.
func (s *step) checkNothingReturns() {
	v := s.viewOf(s.primary)
	c := bySocket(s.node(s.primary))
	for _, k := range those(s.keys, func(k key) bool { return k.kind == ofImage && v.has(k, gone).must }) {
		_ = s.undo(c, k, s.request(c, contents.RestoreImage, contents.RestoreImageInput{Repository: k.scope, Digest: k.name})) // It judges a success.
	}
	status, _ := s.world.call(c, standbys.GetStatus, api.None{}) // The other checks notice a site that does not answer.
	for _, token := range status.Tokens {
		if v.has(key{ofStandbyToken, "", token.Name}, revoked).must {
			s.violate(removedStaysGone, "the revoked standby token %s is valid again", token.Name)
		}
	}
}

// checkLossIsNamed is for sites that have had more damage than they survive. They need not be ok, but must say what to do.
func (s *step) checkLossIsNamed(unsettled error) {
	namesLoss := func(at *site) bool {
		answered := false
		for _, m := range at.running() {
			status, err := s.status(m)
			if err == nil && len(status.Problems) == 0 {
				return false
			}
			answered = answered || err == nil // A node without metadata exits again and again while the others have no quorum.
		}
		return at.overwhelmed && answered
	}
	if !slices.ContainsFunc(s.sites(), namesLoss) {
		s.violate(okMeansServed, "no damaged site names a problem, although %v", unsettled)
	}
}

func (s *step) compareDumps() error {
	if s.standby == nil {
		return nil
	}
	original, err := s.world.call(bySocket(s.node(s.primary)), configfile.DumpConfiguration, api.None{})
	if err != nil {
		return err
	}
	copied, err := s.world.call(bySocket(s.node(s.standby)), configfile.DumpConfiguration, api.None{})
	if err != nil {
		return err
	}
	return compareCopy(original.Text, copied.Text, ownSettings)
}

// compareHashes fails until all nodes have applied the same log. They must have the same state then.
func (s *step) compareHashes(at *site) error {
	hashes := map[uint64]string{}
	for _, m := range at.machines {
		status, err := s.status(m)
		if err != nil {
			return err
		}
		if other, known := hashes[status.StateIndex]; status.StateHash == "" || known && other != status.StateHash {
			s.violate(nodesAgree, "%s has the hash %q at the index %d, and another node %q", m.name, status.StateHash, status.StateIndex, other)
		}
		hashes[status.StateIndex] = status.StateHash
	}
	if len(hashes) > 1 {
		return fmt.Errorf("the nodes of %s stay at different indexes: %v", at.name, hashes)
	}
	return nil
}

// checkOrphans waits until the shards that no record names now are gone. Others may become orphans meanwhile, as rules delete.
func (s *step) checkOrphans() {
	waiting := map[*machine][]string{}
	for _, at := range s.sites() {
		for _, m := range at.machines {
			waiting[m] = files(m.volumes, shardFiles)
		}
	}
	s.insist(nodesAgree, 5*s.sweepGrace, func() error {
		var errs []error
		for m, paths := range waiting {
			if waiting[m] = s.orphansAmong(m, paths); len(waiting[m]) > 0 {
				errs = append(errs, fmt.Errorf("no record names %d shards of %s, such as %s", len(waiting[m]), m.name, waiting[m][0]))
			}
		}
		return errors.Join(errs...)
	})
}

// orphansAmong asks a node's records. Only the checks for orphans look inside a node.
func (s *step) orphansAmong(m *machine, paths []string) (orphans []string) {
	if !m.runs() || m.process.ended || m.process.node.Metadata() == nil {
		return nil
	}
	n := m.process.node
	paths = those(paths, func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	})
	var shards []*proto.ShardRef
	for _, path := range paths {
		extent, suffix, _ := strings.Cut(filepath.Base(path), ".")
		id, err := hex.DecodeString(extent)
		s.must(err)
		number, err := strconv.ParseUint(suffix, 10, 32)
		s.must(err)
		shards = append(shards, &proto.ShardRef{ExtentId: id, ShardNumber: uint32(number), NodeId: n.ID()})
	}
	var live []bool
	var err error
	s.unlocked(func() { live, _, err = n.Metadata().LiveShards(context.Background(), shards) })
	for i, path := range paths {
		if err != nil || !live[i] && !s.standsIn(n.Metadata(), shards[i]) {
			orphans = append(orphans, path)
		}
	}
	return orphans
}

// standsIn reports whether a replaced shard has to stay, since its replacement is damaged. At a site that says ok, no blob has that one.
func (s *step) standsIn(records *metadata.Store, shard *proto.ShardRef) bool {
	id := shard.GetExtentId()
	next, err := records.Extents(id[:layout.OriginBytes], 1)
	isDamaged := err == nil && len(next) > 0 && layout.SameOrigin(next[0].GetId(), id) && len(next[0].GetDamagedShards()) > 0
	if isDamaged {
		s.say("a shard of extent %x stays for the damaged %v", id, next[0])
	}
	return isDamaged
}
