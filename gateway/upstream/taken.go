package upstream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/consensus/share"
	"github.com/atollregistry/atoll/gateway/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// docker asks its mirror for Docker Hub's names as if they were the mirror's own. So a project whose name a user has chosen must not
// answer for a name that the default upstream has. The upstream is asked before the first image comes, and its answer is recorded with
// the repository. Pulls go by that record, and have it renewed behind their backs. A repository that has none for today's default
// upstream, however that came about, is checked at its next use.

const (
	// checkLife is how old a recorded answer is before it is renewed.
	checkLife = 24 * time.Hour
	// checkTimeout bounds asking the upstream, and then recording its answer.
	checkTimeout = 10 * time.Second
	// maxNameChecks bounds the names that a node asks about at once.
	maxNameChecks = 64
)

// Guards reports whether a repository is in a user's project while there is a default upstream. u may be nil.
func (u *Upstreams) Guards(repository string) bool {
	names := u.Names()
	if !names.HasDefault() || names.Prefixed(repository) != "" {
		return false
	}
	project := u.Store.LocalPolicy().Project(repository)
	return project != nil && project.SelfService
}

// CheckName fails if a guarded repository has a name that the default upstream has, or may have. u may be nil. Errors:
// refusal.ErrDenied, refusal.ErrUpstream, refusal.ErrPullsBusy, and those of the store.
func (u *Upstreams) CheckName(ctx context.Context, repository string) error {
	twin := u.Names().Twin(repository)
	if twin == "" || !u.Guards(repository) {
		return nil
	}
	taken, err := u.isTaken(ctx, repository, twin)
	remedy := fmt.Sprintf("ask an operator to run 'atoll project change %s --adopt'", policy.ProjectName(repository))
	switch f := failureIn(err); {
	case f != nil:
		return refusal.New(refusal.ErrUpstream, fmt.Sprintf("a user's project can use the name %s only if upstream %s does not have it, and that can't be asked (%s): "+
			"try again later, or %s", repository, nameOf(twin), f.GetMessage(), remedy), nil)
	case taken:
		return refusal.New(refusal.ErrDenied, fmt.Sprintf("upstream %s has the name %s too, so a user's project can't use it: "+
			"choose another name, or %s. The upstream's images are at %s", nameOf(twin), repository, remedy, twin), nil)
	}
	return err
}

// Admit runs write, which brings images to a repository, if CheckName allows it. u may be nil.
func (u *Upstreams) Admit(ctx context.Context, repository string, write func() error) error {
	if err := u.CheckName(ctx, repository); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	_ = u.CheckName(ctx, repository) // This records the answer with a first image. If it fails, the next pull does it.
	return nil
}

func (u *Upstreams) isTaken(ctx context.Context, repository, twin string) (bool, error) {
	if cached, err := u.Store.LocalNameUse(twin); err != nil || cached.HasImages {
		return err == nil, err
	}
	use, err := u.Store.LocalNameUse(repository)
	if err != nil {
		return false, err
	}
	q := question{kind: proto.UpstreamQuestion_TAGS, repository: twin, reference: repository} // Lists have no reference.
	if q.source, err = u.sourceNamed(nameOf(twin)); err != nil {
		return false, err
	}
	if use.Check.GetUpstreamUrl() == q.GetUrl() {
		if time.Since(time.UnixMilli(use.Check.GetCheckedUnixMs())) > checkLife && u.memory.recall(q, "") == nil {
			u.joinCheck(ctx, q) // The old answer holds until there is a new one.
		}
		return use.Check.GetTaken(), nil
	}
	return u.joinCheck(ctx, q).Wait(ctx)
}

// joinCheck joins the check of a name, or begins it. The question's reference is the repository of the user's project.
func (u *Upstreams) joinCheck(ctx context.Context, q question) *loop.Flight[bool] {
	return u.nameChecks.JoinFor(share.PartyOf(ctx), q, func(ctx context.Context) (bool, error) {
		taken, err := u.recallOrAsk(ctx, q)
		if err == nil {
			u.recordCheck(ctx, q, taken)
		}
		return taken, err
	})
}

// recallOrAsk remembers that a name is free for long enough to serve the requests of a push, and a failure for long enough to spare the
// upstream.
func (u *Upstreams) recallOrAsk(ctx context.Context, q question) (taken bool, err error) {
	if known := u.memory.recall(q, ""); known != nil && known.GetFailure() == nil {
		return false, nil
	}
	if taken, err = u.hasTags(ctx, q); !taken {
		u.memory.note(q, &proto.UpstreamAnswer{Failure: failureIn(err), ValidMs: contentLife.Milliseconds()})
	}
	return taken, err
}

var errHasTags = errors.New("the repository has tags")

// hasTags asks for one page of tags. Many registries deny a repository that they lack.
func (u *Upstreams) hasTags(ctx context.Context, q question) (bool, error) {
	if err := q.checkLimit(); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := q.remote(q.repository).Tags(ctx, "", func(tags []string) error {
		if len(tags) > 0 {
			return errHasTags
		}
		return nil
	})
	switch result := judge(err); {
	case err == nil, errors.Is(err, errHasTags):
		return err != nil, u.observe(q.source, "list", nil)
	case result == "missing", result == "denied" && !q.isLoginRefused(err):
		u.metrics.requests.WithLabelValues(q.GetName(), "list", result).Inc() // It is the answer that was hoped for, so no error is shown.
		return false, nil
	}
	return false, u.observe(q.source, "list", err)
}

// recordCheck keeps the answer if the repository has images. Without the record, the upstream is asked again.
func (u *Upstreams) recordCheck(ctx context.Context, q question, taken bool) {
	use, err := u.Store.LocalNameUse(q.reference)
	if err == nil && use.HasImages {
		err = u.Store.PutNameCheck(ctx, q.reference, &proto.NameCheck{UpstreamUrl: q.GetUrl(), Taken: taken})
	}
	if err != nil && !errors.Is(err, metadata.ErrRepositoryUnknown) {
		u.Log.Warn().Err(err).Str("repository", q.reference).Msg("the check of a name at the default upstream is not recorded")
	}
}
