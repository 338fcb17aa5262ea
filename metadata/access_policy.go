package metadata

import (
	"context"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// operateLevel is the level from which a policy can name the right to operate the cluster.
const operateLevel = 2

// patternsLevel is the level from which a policy can have regular expressions, semantic versions and labels.
const patternsLevel = 3

// sparePrivateLevel is the level from which a rule can spare private projects, and a new cluster stores its policy.
const sparePrivateLevel = 5

func init() {
	declareCommand((*commandTx).putPolicy, commandKind{
		invalidatesEdges: true,
		action:           proto.ChangeAction_CHANGE_ACTION_POLICY_CHANGED,
		writes:           keyPolicy,
		subject: func(c *proto.Command) string {
			return fmt.Sprint("revision ", c.GetPutPolicy().GetPreviousRevision()+1)
		},
		contentLevel: policyLevel,
		details:      (*Store).policyDetails,
	})
}

// putPolicy replaces the policy, unless it has changed since the proposer read it.
func (c *commandTx) putPolicy(command *proto.PutPolicy) error {
	if err := policy.Check(command.GetPolicy()); err != nil {
		return invalid("policy: %v", err)
	}
	current, err := c.currentPolicy()
	if err != nil {
		return err
	}
	if current.GetRevision() != command.GetPreviousRevision() {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the policy is at revision %d, not %d", current.GetRevision(), command.GetPreviousRevision())
	}
	next := pb.Clone(command.GetPolicy()).(*proto.Policy)
	next.Revision = current.GetRevision() + 1
	next.UpdatedUnixMs = c.now
	next.RetentionChangedUnixMs = current.GetRetentionChangedUnixMs()
	if c.level >= historyLevel && !policy.SameRetention(current, next) {
		next.RetentionChangedUnixMs = c.now
	}
	return c.savePolicy(next)
}

func (c *commandTx) savePolicy(next *proto.Policy) error {
	if err := c.put(bucketCluster, []byte(keyPolicy), next); err != nil {
		return err
	}
	// The new policy counts from the next command on. Nothing after this may refuse the command.
	c.policy = policy.Compile(next).WithUpstreams(c.policy.Upstreams()).WithProjects(c.policy.Projects())
	c.republish = true
	return nil
}

// policyLevel returns the level that the names, permissions and patterns of a new policy require. The highest comes first.
func policyLevel(command *proto.Command) uint32 {
	switch next := command.GetPutPolicy().GetPolicy(); {
	case policy.HasReport(next), policy.HasAudit(next):
		return RunningLevel
	case policy.HasBypass(next):
		return GatesLevel
	case policy.HasPrefixedPatterns(next):
		return patternsLevel
	case policy.HasOperate(next):
		return operateLevel
	case !policy.HasFirstNames(next):
		return accountNamesLevel
	}
	return OldestLevel
}

// currentPolicy returns the policy, or the default one if none is stored.
func (v view) currentPolicy() (*proto.Policy, error) {
	current := &proto.Policy{}
	found, err := v.Record(bucketCluster, []byte(keyPolicy), current)
	if err == nil && !found {
		current = policy.Default()
	}
	return current, err
}

// Policy returns the cluster's policy. Error: ErrUnavailable.
func (s *Store) Policy(ctx context.Context) (*proto.Policy, error) {
	return s.readCurrent(ctx, view.currentPolicy)
}

// LocalPolicyRecord is Policy by this node's state, without asking other nodes.
func (s *Store) LocalPolicyRecord() (*proto.Policy, error) { return s.readLocal(view.currentPolicy) }

// LocalPolicy returns the compiled policy from this node's state, without asking other nodes. It is never nil.
func (s *Store) LocalPolicy() *policy.Compiled { return s.machine.access.policy.Load() }

// PutPolicy replaces the policy of the revision that the caller has seen. Errors: ErrChanged, ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutPolicy(ctx context.Context, previousRevision uint64, next *proto.Policy) error {
	return s.submit(ctx, &proto.PutPolicy{Policy: next, PreviousRevision: previousRevision})
}
