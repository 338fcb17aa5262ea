package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Quotas are decided when a command ends, from what it has added: so they are exact however many clients push, and a
// command that adds nothing passes. Abandoned layers and history count, but give way: the proposer drops some and tries
// again.

const (
	// largestLooks bounds the scopes that are compared for QuotaError.Largest, and largestNamed those in it.
	largestLooks = 1000
	largestNamed = 3
	// immutableLooks bounds the tags and manifests that are looked at for QuotaError.AllImmutable.
	immutableLooks = 20_000
)

// excess returns the quota of a scope that the command exceeds, or nil. The usage includes the command's growth.
func (c *commandTx) excess(scope policy.Scope, usage *proto.Usage) *proto.QuotaExcess {
	quota, limited := c.policy.Quota(scope)
	if !limited || !kindOf(c.command).obeysQuotas || c.command.GetFromBackup() {
		return nil
	}
	switch g := c.growth[scope]; {
	case g.tags > 0 && quota.Tags > 0 && usage.GetTags() > quota.Tags:
		return &proto.QuotaExcess{Scope: scope.String(), Tags: true, Limit: quota.Tags, Used: usage.GetTags() - uint64(g.tags), Adds: uint64(g.tags)}
	case g.bytes > 0 && quota.Bytes > 0 && usage.GetBytes() > quota.Bytes:
		return &proto.QuotaExcess{
			Scope: scope.String(), Limit: quota.Bytes, Used: usage.GetBytes() - uint64(g.bytes), Adds: uint64(g.bytes), History: usage.GetHistoryBytes(),
		}
	}
	return nil
}

func fitsWithoutHistory(e *proto.QuotaExcess) bool {
	return e.GetUsed()+e.GetAdds() <= e.GetLimit()+e.GetHistory()
}

func refuseQuota(excess *proto.QuotaExcess) error {
	return &refusal{&proto.Result{Refusal: proto.Refusal_REFUSAL_QUOTA, Quota: excess}}
}

// discardOverQuota frees the shards of a blob that a quota has refused, unless its proposer is going to try again.
func (c *commandTx) discardOverQuota(refused *proto.Result) error {
	excess := refused.GetQuota()
	isFinal := excess != nil && !fitsWithoutHistory(excess) && !c.command.GetMakesRoom()
	if !isFinal && refused.GetRefusal() != proto.Refusal_REFUSAL_PROJECT_LIMIT {
		return nil
	}
	return c.discardFresh(c.command.GetCommitBlob().GetExtents())
}

// proposeWithinQuota is propose for a command that abandoned layers make room for, once for each quota, and then history. Each
// round leaves less of them.
func (s *Store) proposeWithinQuota(ctx context.Context, command *proto.Command) (*proto.Result, error) {
	command.MakesRoom = true
	var earlier *proto.QuotaExcess
	for cleared := []string(nil); ; {
		result, err := s.propose(ctx, command)
		if result.GetRefusal() == proto.Refusal_REFUSAL_PROJECT_LIMIT {
			party := share.PartyOf(ctx)
			party.Pressure.Note("records of a project", func() string { return fmt.Sprintf("%s was refused, since %v", party, err) })
		}
		excess := result.GetQuota()
		switch {
		case excess == nil:
			return result, err
		case command.GetMakesRoom() && !excess.GetTags() && !slices.Contains(cleared, excess.GetScope()):
			cleared = append(cleared, excess.GetScope())
			if err := s.dropAbandoned(ctx, excess.GetScope()); err != nil {
				return nil, err
			}
			continue
		case !fitsWithoutHistory(excess) && command.GetMakesRoom() && len(command.GetCommitBlob().GetExtents()) > 0:
			command.MakesRoom = false // The next refusal frees the shards.
			continue
		case !fitsWithoutHistory(excess):
			return nil, s.explain(ctx, quotaError(excess))
		}
		room := &proto.DropHistory{Scope: excess.GetScope(), DownToBytes: excess.GetLimit() - min(excess.GetAdds(), excess.GetLimit()), Reason: droppedForQuota}
		released, err := s.dropHistory(ctx, room)
		if err != nil {
			return nil, err
		}
		if released == 0 && pb.Equal(excess, earlier) { // The rest of the history is pinned.
			excess.History = 0
			return nil, s.explain(ctx, quotaError(excess))
		}
		earlier = excess
	}
}

// CheckBlobSize fails with ErrQuota if no blob of at least this size can be pushed to a repository, whatever gives way. One that a
// scope has already adds nothing, so it may be as large as all that the scope has.
func (s *Store) CheckBlobSize(ctx context.Context, repository string, size uint64) error {
	for _, quota := range s.LocalPolicy().Quotas(repository) {
		used, err := s.LocalUsage(quota.String())
		if err == nil && quota.Bytes > 0 && size > max(quota.Bytes, used.GetBytes()) { // After an error, the commit decides.
			return s.explain(ctx, &QuotaError{
				Scope: quota.String(), Limit: quota.Bytes, Used: used.GetBytes(), Adds: size, History: used.GetHistoryBytes(), cutShort: true,
			})
		}
	}
	return nil
}

// QuotaError is an ErrQuota with its figures.
type QuotaError struct {
	Scope string
	// Tags says that the figures are tags, not bytes.
	Tags bool
	// History is the part of Used that would have given way.
	Limit, Used, Adds, History uint64
	// Largest are the scopes below that use most. The client may have no right to know of them.
	Largest []ScopeUsage
	// Unfinished is the part of Used that only pushes without a manifest hold.
	Unfinished uint64
	// AllImmutable says that the scope has nothing that could be deleted.
	AllImmutable bool
	// cutShort says that the upload was refused before its end, so Adds may be only a part.
	cutShort bool
}

func quotaError(e *proto.QuotaExcess) *QuotaError {
	return &QuotaError{Scope: e.GetScope(), Tags: e.GetTags(), Limit: e.GetLimit(), Used: e.GetUsed(), Adds: e.GetAdds(), History: e.GetHistory()}
}

func (e *QuotaError) Error() string {
	if e.Tags {
		return fmt.Sprintf("%v: %s has %d of %d tags, and this adds %d", ErrQuota, e.Scope, e.Used, e.Limit, e.Adds)
	}
	text := fmt.Sprintf("%v: %s uses %s of %s, and this adds %s", ErrQuota, e.Scope,
		policy.FormatBytes(e.Used), policy.FormatBytes(e.Limit), policy.FormatBytes(e.Adds))
	if e.cutShort {
		text += " or more, as the upload was stopped early"
	}
	if e.Unfinished > 0 {
		text += "; unfinished pushes hold " + policy.FormatBytes(e.Unfinished) + " of the quota"
	}
	return text
}

// Advice says what would let the push through.
func (e *QuotaError) Advice() string {
	const raise = "ask an operator to raise the quota"
	switch {
	case e.Adds > e.Limit:
		return "this alone is more than the quota, so " + raise
	case e.Unfinished > 0 && e.Used+e.Adds <= e.Limit+e.History+e.Unfinished:
		return "layers that no manifest names are dropped once nobody has touched them for an hour, so push again then; " +
			"if they belong to this image, it does not fit: " + e.makeRoom(raise)
	}
	return e.makeRoom(raise)
}

func (e *QuotaError) makeRoom(raise string) string {
	switch {
	case !e.Tags && e.Used <= e.Unfinished+e.History:
		return raise
	case e.AllImmutable:
		return "every image there has an immutable tag and can't be deleted, so " + raise
	case e.Tags:
		return "delete tags, or " + raise
	}
	return "delete images (not only their tags), or " + raise
}

// Is makes the error match ErrQuota.
func (e *QuotaError) Is(target error) bool { return target == ErrQuota }

// explain fills in what the refusal itself does not say.
func (s *Store) explain(ctx context.Context, e *QuotaError) error {
	var rows []ScopeUsage
	_ = s.read(ctx, onceCounted(func(v view) (err error) { // The refusal stands without them.
		if rows, _, err = v.usageBelow(scopeOf(e.Scope), "", largestLooks); err == nil {
			e.AllImmutable, err = v.isAllImmutable(s.LocalPolicy(), scopeOf(e.Scope), e.Tags)
		}
		return err
	}))
	used := (*proto.Usage).GetTags
	if !e.Tags {
		held, _ := s.UnfinishedBytes(ctx, e.Scope) // or without this
		used, e.Unfinished = (*proto.Usage).GetBytes, min(held[e.Scope], e.Used)
	}
	slices.SortStableFunc(rows, func(a, b ScopeUsage) int { return cmp.Compare(used(b.Usage), used(a.Usage)) })
	e.Largest = rows[:min(len(rows), largestNamed)]
	return e
}

// isAllImmutable reports whether immutable tags protect all tags of a scope, or else all its manifests. It says no if there are
// more than it looks at.
func (v view) isAllImmutable(rules *policy.Compiled, scope policy.Scope, tags bool) (all bool, err error) {
	level, err := v.Level()
	judge, b, all, looks := &commandTx{view: v, policy: rules, level: level}, bucketManifestAges, true, 0
	if tags {
		b = bucketTags
	}
	look := func(rest, value []byte) (err error) {
		repository, name := splitRepositoryKey(scope.Name + string(rest))
		if looks++; looks <= immutableLooks && !inScope(scope, repository) {
			return nil
		}
		var tag proto.Tag
		if !tags {
			err = judge.checkDeletable(repository, name)
		} else if err = state.Decode(b, rest, value, &tag); err == nil {
			err = judge.checkTagDeletable(repository, name, tag.GetDigest())
		}
		if _, protected := errors.AsType[*refusal](err); protected && looks <= immutableLooks {
			return nil
		} else if err != nil && !protected {
			return err
		}
		all = false
		return errStop
	}
	err = errors.Join(err, v.Scan(b, span{Prefix: []byte(scope.Name)}, look))
	return all && looks > 0, err
}
