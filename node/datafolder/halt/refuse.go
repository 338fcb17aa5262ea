package halt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// maxRefusals bounds the refusals of a cluster, since every heartbeat carries them.
	maxRefusals = 1000
	// spreadTimeout bounds the wait for the other nodes to adopt a refusal.
	spreadTimeout = 15 * time.Second
)

// member is a node of the Raft group with its answer.
type member struct {
	name           string
	voter, answers bool
	report         *atoll.ApplyReport
}

// Refuse has all nodes refuse the entry at which they have halted, and returns the names of those that have saved the decision.
// The operator vouches that the absent nodes in without have not applied it. Repeating the call is harmless.
func (a *Applier) Refuse(ctx context.Context, entry *atoll.EntryName, without []string) ([]string, error) {
	if own := a.machine.ApplyReport(); !metadata.HasEntry(own.GetRefused(), entry) {
		if own.GetHalted() == nil {
			return nil, errors.New("this node has not halted at any log entry, so there is nothing to refuse")
		}
		if err := judge(entry, a.survey(ctx), without); err != nil {
			return nil, fmt.Errorf("log entry %s was not refused: %w", metadata.FormatEntry(entry), err)
		}
		if err := a.machine.RefuseEntry(entry); err != nil {
			return nil, err
		}
	}
	return a.awaitSpread(ctx, entry, without)
}

// survey asks all members at once.
func (a *Applier) survey(ctx context.Context) []member {
	return await.All(a.replica.Status().Members, func(node consensus.Member) member {
		asked := member{name: a.nameOf(node.ID), voter: node.Voter}
		if node.ID == a.self {
			asked.report, asked.answers = a.machine.ApplyReport(), true
		} else {
			asked.report, asked.answers = a.ask(ctx, node.ID, node.Address)
		}
		return asked
	})
}

// judge returns what speaks against refusing an entry.
func judge(entry *atoll.EntryName, members []member, without []string) error {
	for _, name := range without {
		if !slices.ContainsFunc(members, func(m member) bool { return m.name == name }) {
			return fmt.Errorf("there is no node %s: 'atoll status' lists the nodes", name)
		}
	}
	var objections []error
	voters, present := 0, 0
	for _, m := range members {
		if m.answers || !slices.Contains(without, m.name) {
			objections = append(objections, m.objection(entry))
		}
		if m.voter {
			voters++
		}
		if m.voter && m.answers {
			present++
		}
	}
	if 2*present <= voters {
		objections = append(objections, fmt.Errorf("only %d of %d voters answer, and the others may have gone on: "+
			"start them, or use 'atoll cluster recover --refuse' if they are gone for good", present, voters))
	}
	return errors.Join(objections...)
}

// objection returns nil if the member has never applied the entry, and can't do so while its process runs.
func (m member) objection(entry *atoll.EntryName) error {
	halted := m.report.GetHalted()
	switch {
	case !m.answers:
		return fmt.Errorf("node %s does not answer, and may have applied it: start that node, or add --without %[1]s if you know that it has not", m.name)
	case halted != nil && !pb.Equal(halted, entry):
		return fmt.Errorf("node %s has halted at another entry, %s: compare the names", m.name, metadata.FormatEntry(halted))
	case m.report.GetEverAppliedIndex() >= entry.GetIndex():
		return fmt.Errorf("node %s has applied it, so clients may have seen it: start all nodes with the release that applied it", m.name)
	case halted == nil:
		return fmt.Errorf("node %s has not come to it yet: try again, or stop that node and add --without %[1]s", m.name)
	case !m.report.GetIntact():
		return fmt.Errorf("node %s is still checking its state: try again when its log says that the state is intact", m.name)
	case len(m.report.GetRefused()) >= maxRefusals:
		return fmt.Errorf("node %s has refused %d entries, which is the limit: use a release that mends the bug", m.name, maxRefusals)
	default:
		return nil
	}
}

// awaitSpread waits until heartbeats have brought a refusal to all members but those in without.
func (a *Applier) awaitSpread(ctx context.Context, entry *atoll.EntryName, without []string) ([]string, error) {
	deadline := time.Now().Add(spreadTimeout)
	for {
		var saved, missing []string
		for _, m := range a.survey(ctx) {
			if metadata.HasEntry(m.report.GetRefused(), entry) {
				saved = append(saved, m.name)
			} else if !slices.Contains(without, m.name) {
				missing = append(missing, m.name)
			}
		}
		if len(missing) == 0 {
			slices.Sort(saved)
			return saved, nil
		}
		if time.Now().After(deadline) || loop.Sleep(ctx, pollInterval) != nil {
			return nil, fmt.Errorf("log entry %s is refused, but node %s has not confirmed that: change no program, and run the command again",
				metadata.FormatEntry(entry), missing[0])
		}
	}
}
