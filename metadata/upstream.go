package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// An upstream can be added or removed only while no repository has its prefix. So no pushed repository is ever taken for a
// cached one, and none that lacks layers (upstream_cached.go) for a pushed one.

const (
	// upstreamsLevel is the level from which there are upstreams.
	upstreamsLevel = 2
	// MaxUpstreams bounds their number: every pull looks through them.
	MaxUpstreams = 64
	// DefaultTTL is how long a cached tag is served without a check, unless its upstream says otherwise.
	DefaultTTL = 10 * time.Second
	// freshTagsLevel is the level from which that is the default. Below, it was earlierDefaultTTL.
	freshTagsLevel, earlierDefaultTTL = 8, time.Hour
)

var upstreamTable = declareTable(&table[*proto.Upstream]{
	bucket:  "upstreams",
	level:   upstreamsLevel,
	noun:    "upstream",
	plural:  "upstreams",
	limit:   MaxUpstreams,
	backup:  withoutClearSecrets[*proto.Upstream](restored("revision")),
	dump:    "upstreams",
	defines: DefinesUpstream,
	definition: func(s *Store, upstream *proto.Upstream) (pb.Message, error) {
		upstream = pb.CloneOf(upstream)
		if s.Level() < freshTagsLevel {
			shortenDefaultTTL(upstream)
		}
		return upstream, nil
	},
})

func init() {
	declareCommand((*commandTx).putUpstream, commandKind{
		level:   upstreamsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_UPSTREAM_CHANGED,
		writes:  string(upstreamTable.bucket),
		subject: func(c *proto.Command) string { return c.GetPutUpstream().GetUpstream().GetName() },
	})
	declareCommand((*commandTx).deleteUpstream, commandKind{
		level:   upstreamsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_UPSTREAM_DELETED,
		removes: string(upstreamTable.bucket),
		subject: func(c *proto.Command) string { return c.GetDeleteUpstream().GetName() },
	})
}

func (c *commandTx) putUpstream(command *proto.PutUpstream) error {
	next := pb.CloneOf(command.GetUpstream())
	name := next.GetName()
	if strings.Contains(name, "/") {
		return invalid("upstream name %q", name)
	}
	if _, err := upstreamTable.unchanged(c, name, next.GetRevision()); err != nil {
		return err
	}
	all, err := c.view.recordsIn[*proto.Upstream](upstreamTable.bucket, span{})
	if err != nil {
		return err
	}
	other := slices.IndexFunc(all, (*proto.Upstream).GetDefault)
	if next.GetDefault() && other >= 0 && all[other].GetName() != name {
		return invalid("upstream %s is the default, and only one can be: change that one first", all[other].GetName())
	}
	if next.GetRevision() == 0 {
		if err := cmp.Or(upstreamTable.checkRoom(c), c.checkPrefixFree(name)); err != nil {
			return err
		}
	}
	next.Revision = c.At.LogIndex
	return errors.Join(upstreamTable.put(c, next), c.adoptUpstreams())
}

// shortenDefaultTTLs gives upstreams the new default when its level begins. A standby gets its primary's records.
func (c *commandTx) shortenDefaultTTLs() error {
	if c.level != freshTagsLevel || !isPrimary(c.site) {
		return nil
	}
	all, err := c.view.recordsIn[*proto.Upstream](upstreamTable.bucket, span{})
	for _, upstream := range all {
		if err == nil && shortenDefaultTTL(upstream) {
			upstream.Revision = c.At.LogIndex
			err = upstreamTable.put(c, upstream)
		}
	}
	return err
}

func shortenDefaultTTL(upstream *proto.Upstream) (changed bool) {
	if changed = upstream.GetTtlMs() == earlierDefaultTTL.Milliseconds(); changed {
		upstream.TtlMs = DefaultTTL.Milliseconds()
	}
	return changed
}

func (c *commandTx) checkPrefixFree(name string) error {
	own, err := c.firstBelow(name)
	if err != nil {
		return err
	}
	project := c.policy.Project(name)
	if err := CheckUpstreamName(name, project != nil && project.SelfService, own); err != nil {
		return invalid("%v", err)
	}
	return nil
}

// CheckUpstreamName refuses a new upstream if a user's project has its name, or if own is a repository below that name.
func CheckUpstreamName(name string, usersProject bool, own string) error {
	switch {
	case usersProject:
		return fmt.Errorf("%s is a user's project, whose owners would manage the cached images: "+
			"give the upstream another name, or adopt the project", name)
	case own != "":
		return fmt.Errorf("%s/ has repositories of its own, such as %s: give the upstream another name, or delete them", name, own)
	}
	return nil
}

func (c *commandTx) deleteUpstream(command *proto.DeleteUpstream) error {
	name := command.GetName()
	if left, err := c.firstBelow(name); err != nil || left != "" || !slices.Contains(c.policy.Upstreams(), name) {
		return cmp.Or(err, refuse(proto.Refusal_REFUSAL_CHANGED, "upstream %s", name))
	}
	return errors.Join(upstreamTable.remove(c, name), c.adoptUpstreams())
}

// adoptUpstreams has the upstreams count from the next command on. Nothing after it may refuse the command.
func (c *commandTx) adoptUpstreams() error {
	names, err := c.upstreamNames()
	c.policy = c.policy.WithUpstreams(names)
	c.republish = true
	return err
}

// firstBelow returns a repository with an upstream's prefix; empty if there is none.
func (v view) firstBelow(name string) (string, error) {
	rest, _, err := v.Suffixes(bucketRepositories, span{Prefix: []byte(name + "/")}, 1)
	if len(rest) == 0 {
		return "", err
	}
	return name + "/" + rest[0], err
}

func (v view) upstreamNames() ([]string, error) {
	if level, err := v.Level(); err != nil || level < upstreamsLevel {
		return nil, err
	}
	names, _, err := v.Suffixes(upstreamTable.bucket, span{}, MaxUpstreams)
	return names, err
}

// LocalUpstreams returns all upstreams by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalUpstreams() []*proto.Upstream { return upstreamTable.local(s.machine) }

// UpstreamsChanged returns a channel that is closed when LocalUpstreams may have changed.
func (s *Store) UpstreamsChanged() <-chan struct{} { return upstreamTable.changed(s.machine).Next() }

// LocalUpstream returns one of them, or nil.
func (s *Store) LocalUpstream(name string) *proto.Upstream {
	return upstreamTable.localNamed(s.machine, name)
}

// PutUpstream adds an upstream, or changes the revision that it names. Errors: ErrChanged, ErrInvalid, ErrLevel, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutUpstream(ctx context.Context, upstream *proto.Upstream) error {
	if upstream.GetSealed() != nil && (upstream.GetUser() == "" || upstream.GetPasswordFile() != "") {
		upstream.Sealed = nil // It no longer needs the lost password.
	}
	if s.Level() < PrivacyLevel && upstream.GetPublicOnly() {
		return fmt.Errorf("%w: until the upgrade is final, a login fetches private images too: "+
			"name what it may fetch with --repositories, or wait for 'atoll upgrade'", ErrLevel)
	}
	if s.Level() < PrivacyLevel {
		upstream.PublicOnly = nil // It acts the same without a value.
	}
	return s.submit(ctx, &proto.PutUpstream{Upstream: upstream})
}

// RemoveUpstream deletes an upstream's repositories, counts them, and then deletes the upstream. If it is cut off, it can be repeated.
// Errors: ErrFrozen, and those of PutUpstream.
func (s *Store) RemoveUpstream(ctx context.Context, upstream *proto.Upstream) (deleted int, err error) {
	if err := s.RequireTakesImages(ctx); err != nil { // The mark alone would stop the cache.
		return 0, err
	}
	name, marked := upstream.GetName(), pb.CloneOf(upstream)
	marked.Removing = true
	if err := s.PutUpstream(ctx, marked); err != nil {
		return 0, err
	}
	for ; ; deleted++ {
		var next string
		var current proto.Upstream
		err := s.read(ctx, func(v view) (err error) {
			if _, err = v.Record(upstreamTable.bucket, keyOf(name), &current); err == nil && current.GetRemoving() {
				next, err = v.firstBelow(name)
			}
			return err
		})
		if err != nil || !current.GetRemoving() { // Then another call has finished it.
			return deleted, err
		}
		if next == "" {
			return deleted, s.DeleteEmptyUpstream(ctx, name)
		}
		if err := s.DeleteRepository(ctx, next); err != nil && !errors.Is(err, ErrRepositoryUnknown) {
			return deleted, fmt.Errorf("delete repository %s: %w", next, err)
		}
	}
}
