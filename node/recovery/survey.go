package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/node/recovery/lineage"
	atoll "github.com/atollregistry/atoll/proto"
)

// Survey is what a stopped node knows before a recovery, and what the other nodes answer.
type Survey struct {
	// Node, ID and Cluster are this node's name and ids.
	Node, ID, Cluster string
	// LastTerm and LastIndex are those of this node's last log entry. The node with the higher
	// term has more, and within a term the one with the higher index. AppliedIndex is how far
	// its state is.
	LastTerm, LastIndex, AppliedIndex uint64
	// Appended is when the leader appended that entry; zero if unknown.
	Appended time.Time
	// Fault says why log and state can't be read; empty if they can.
	Fault string
	// Nodes are all nodes of the cluster, this one included, sorted by name.
	Nodes []SurveyNode
	// Recovered is the cluster that was recovered from this node's; nil if no node answers from
	// one.
	Recovered *RecoveredCluster
	// Warnings are worth knowing; Problems prevent the recovery.
	Warnings, Problems []string
}

// SurveyNode is a node that this one knows.
type SurveyNode struct {
	Name, ID, Address string
	Voter             bool
	// Answer says in words which node answers at its address, if any.
	Answer string
}

// RecoveredCluster is a cluster that was recovered from this node's, as another node reports
// it.
type RecoveredCluster struct {
	ID string
	// Node is the name of the node that answered.
	Node string
	// LastTerm and LastIndex are those of the last entry that the recovery kept.
	LastTerm, LastIndex uint64
	// direct says that it was recovered from this node's cluster, rather than both from a third.
	direct bool
}

// Survey examines this node's data, and asks the other nodes who they are. It changes
// nothing.
func (r *Recovery) Survey(ctx context.Context, rejoin bool) (*Survey, error) {
	own := r.folder.Identity
	s := &Survey{Node: own.Name, ID: own.ID, Cluster: own.ClusterID}
	answers, untrusted := r.identifyAll(ctx, r.addresses())
	var members []consensus.Member
	if r.fault != nil {
		s.Fault = r.fault.Error()
	} else if r.offline != nil {
		status, err := r.offline.Status()
		if err != nil {
			return nil, err
		}
		s.LastTerm, s.LastIndex, s.AppliedIndex, s.Appended = status.LastTerm, status.LastIndex, status.AppliedIndex, status.Appended
		members = status.Members
	}
	s.Nodes = r.surveyNodes(answers, untrusted, members)
	if rejoin {
		r.judgeRejoin(s, answers, untrusted)
		return s, nil
	}
	if err := r.machine.Verify(); err != nil {
		return nil, fmt.Errorf("check the state: %w: recover another node", err)
	}
	r.judgeRecover(s, answers)
	for _, address := range untrusted {
		s.Problems = append(s.Problems, fmt.Sprintf("the node at %s runs, but can't be asked for its cluster: %s; if that is impossible, stop that node first", address, untrustedAdvice))
	}
	return s, nil
}

// untrustedAdvice is what to do about a node that runs but can't be talked to.
const untrustedAdvice = "one of the two rejects the other's certificate, which has expired, or whose CA was replaced: " +
	"start this node once, with a token from 'atoll node token create --member NAME' there if its log asks for one"

// surveyNodes describes the nodes of the cluster, as this one knows it.
func (r *Recovery) surveyNodes(answers map[string]*atoll.IdentifyResponse, untrusted []string, members []consensus.Member) []SurveyNode {
	var nodes []SurveyNode
	for _, node := range r.members() {
		n := SurveyNode{Name: node.Name, ID: node.Id, Address: node.ClusterAddress, Answer: "does not answer"}
		for _, member := range members {
			n.Voter = n.Voter || member.ID == node.Id && member.Voter
		}
		if node.Id == r.folder.Identity.ID {
			n.Answer = "is this one"
		} else if answer := answers[node.ClusterAddress]; answer != nil {
			n.Answer = r.describe(answer)
		} else if slices.Contains(untrusted, node.ClusterAddress) {
			n.Answer = "runs, but one of the two rejects the other's certificate"
		}
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b SurveyNode) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}

// describe says in words to which cluster a node belongs.
func (r *Recovery) describe(answer *atoll.IdentifyResponse) string {
	switch {
	case answer.ClusterId == "":
		return "runs on an empty data folder"
	case answer.ClusterId == r.folder.Identity.ClusterID:
		return "runs"
	case r.goesOn(answer):
		return "runs in the recovered cluster " + answer.ClusterId
	default:
		return "runs in another cluster, " + answer.ClusterId
	}
}

// lineage returns this cluster's lineage, as far as the data folder has it.
func (r *Recovery) lineage() lineage.Lineage {
	l := lineage.Lineage{ID: r.folder.Identity.ClusterID}
	if r.machine != nil {
		l.Recoveries = r.machine.Recoveries()
	}
	return l
}

// goesOn reports whether a node that answers is in a cluster that was recovered from this
// node's, or from a common former one.
func (r *Recovery) goesOn(answer *atoll.IdentifyResponse) bool {
	own := r.lineage()
	return own.IsRelated(answer) && own.RecoveryFrom(answer.ClusterId) == nil
}

// judgeRecover adds what speaks against recovering this node.
func (r *Recovery) judgeRecover(s *Survey, answers map[string]*atoll.IdentifyResponse) {
	problem := func(format string, args ...any) { s.Problems = append(s.Problems, fmt.Sprintf(format, args...)) }
	begun := r.folder.Identity.Recovering
	if s.Cluster == "" || s.LastIndex == 0 {
		problem("this node has never been a member of a cluster: it has nothing to recover")
		return
	}
	for _, address := range slices.Sorted(maps.Keys(answers)) {
		answer := answers[address]
		switch {
		case answer.ClusterId == s.Cluster:
			problem("node %s at %s runs: if most voters can run, start them, and the cluster works again; if not, stop that node first", answer.Name, address)
		case r.goesOn(answer):
			problem("the cluster was already recovered, as cluster %s, according to node %s: run 'atoll cluster recover --rejoin' here", answer.ClusterId, answer.Name)
		}
	}
	voters := slices.DeleteFunc(slices.Clone(s.Nodes), func(n SurveyNode) bool { return !n.Voter })
	if len(voters) == 1 && voters[0].ID == s.ID && begun == nil {
		problem("this node is the only voter: it needs no recovery, just start it")
	}
	if begun != nil {
		s.Warnings = append(s.Warnings, "an earlier recovery of this node was interrupted: --yes completes it")
	}
}

// judgeRejoin finds the cluster to rejoin, and adds what speaks against it.
func (r *Recovery) judgeRejoin(s *Survey, answers map[string]*atoll.IdentifyResponse, untrusted []string) {
	problem := func(format string, args ...any) { s.Problems = append(s.Problems, fmt.Sprintf(format, args...)) }
	if s.Cluster == "" {
		problem("this node has never been a member of a cluster: just start it")
		return
	}
	for _, address := range slices.Sorted(maps.Keys(answers)) {
		answer := answers[address]
		switch {
		case answer.ClusterId == s.Cluster && len(answer.Recoveries) > 0:
			problem("this node already belongs to the recovered cluster %s: start it", s.Cluster)
			return
		case !r.goesOn(answer):
		case s.Recovered != nil && s.Recovered.ID != answer.ClusterId:
			problem("there are two recovered clusters, node %s answers from %s and node %s from %s: stop the nodes of one of them", s.Recovered.Node, s.Recovered.ID, answer.Name, answer.ClusterId)
		default:
			s.Recovered = r.recoveredCluster(answer)
		}
	}
	if s.Recovered == nil {
		problem("no node answers from a cluster that was recovered from this node's, cluster %s: recover one node with 'atoll cluster recover' and start it first; asked were %s",
			s.Cluster, strings.Join(r.addresses(), ", "))
		if len(untrusted) > 0 {
			problem("the nodes at %s run, but can't be asked: %s", strings.Join(untrusted, ", "), untrustedAdvice)
		}
		return
	}
	if s.Fault != "" {
		return
	}
	if !s.Recovered.direct {
		s.Warnings = append(s.Warnings, fmt.Sprintf("this node was itself recovered, as cluster %s: a rejoin gives up what was pushed there since, and what only this node had", s.Cluster))
		return
	}
	more := cmp.Or(cmp.Compare(s.LastTerm, s.Recovered.LastTerm), cmp.Compare(s.LastIndex, s.Recovered.LastIndex)) > 0
	if more {
		s.Warnings = append(s.Warnings, fmt.Sprintf("this node has more than the recovered cluster started with: term %d, log index %d here, term %d, log index %d there. "+
			"A rejoin gives up what only this node has; to keep that, stop the recovered nodes and recover this one instead",
			s.LastTerm, s.LastIndex, s.Recovered.LastTerm, s.Recovered.LastIndex))
	}
}

// recoveredCluster describes the cluster of a node that answered, and where it diverged from this node's.
func (r *Recovery) recoveredCluster(answer *atoll.IdentifyResponse) *RecoveredCluster {
	recovered := &RecoveredCluster{ID: answer.ClusterId, Node: answer.Name}
	own, other := r.lineage(), lineage.Lineage{ID: answer.ClusterId, Recoveries: answer.Recoveries}
	parting := other.RecoveryFrom(own.ID)
	recovered.direct = parting != nil
	if !recovered.direct {
		_, parting = own.ForkFrom(other)
	}
	recovered.LastTerm, recovered.LastIndex = parting.LastTerm, parting.LastIndex
	return recovered
}

// Refusal returns the problems as an error; nil if there are none.
func (s *Survey) Refusal() error {
	var errs []error
	for _, problem := range s.Problems {
		errs = append(errs, errors.New(problem))
	}
	return errors.Join(errs...)
}
