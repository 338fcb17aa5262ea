package upstream

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// docker asks its mirror for Docker Hub's names as if they were the mirror's own. So a push can make a name the cluster's only if the
// default upstream does not have it. The upstream is asked before the first bytes come, and never again: metadata.NameClaim lasts.

const (
	// checkTimeout bounds asking the upstream.
	checkTimeout = 10 * time.Second
	// maxNameChecks bounds the names that a node asks about at once.
	maxNameChecks = 64
	// OfficialImages is where Docker Hub has the images whose names have no slash.
	OfficialImages = "library"
)

// CheckName fails if a name is not the cluster's yet, and the default upstream has it or may have it. u may be nil. Errors:
// refusal.ErrDenied, refusal.ErrUpstream, refusal.ErrPullsBusy, and those of the store.
func (u *Upstreams) CheckName(ctx context.Context, repository string) error {
	twin := u.Names().Twin(repository)
	if twin == "" || u.Names().Prefixed(repository) != "" || repository == metadata.FeedRepository {
		return nil
	}
	if claim, err := u.Store.NameClaim(ctx, repository); err != nil || claim != metadata.Unclaimed {
		return err
	}
	taken, err := u.isTaken(ctx, twin)
	remedy := fmt.Sprintf("ask an operator to run 'atoll project add %s'", policy.ProjectName(repository))
	if project := u.Store.LocalPolicy().Project(repository); project != nil {
		remedy = fmt.Sprintf("ask an operator to run 'atoll project change %s --adopt'", project.Name)
	}
	switch f := failureIn(err); {
	case f != nil:
		return refusal.New(refusal.ErrUpstream, fmt.Sprintf("the new name %s can be used only if upstream %s does not have it, and that can't be asked (%s): "+
			"try again later, or %s", repository, nameOf(twin), f.GetMessage(), remedy), nil)
	case taken:
		return refusal.New(refusal.ErrDenied, fmt.Sprintf("the name %s belongs to upstream %s, whose images are at %s: "+
			"choose another name, or %s", repository, nameOf(twin), twin, remedy), nil)
	}
	return err
}

func (u *Upstreams) isTaken(ctx context.Context, twin string) (bool, error) {
	cached, err := u.Store.LocalNameUse(twin)
	if err != nil || cached.HasImages {
		return err == nil, err
	}
	q := question{kind: proto.UpstreamQuestion_TAGS, repository: twin, reference: twin} // Clients' lists have no reference.
	if q.source, err = u.sourceNamed(nameOf(twin)); err != nil {
		return false, err
	}
	return u.nameChecks.JoinFor(share.PartyOf(ctx), q, func(ctx context.Context) (bool, error) { return u.recallOrAsk(ctx, q) }).Wait(ctx)
}

// recallOrAsk remembers that a name is free for long enough to serve the first requests of a push.
func (u *Upstreams) recallOrAsk(ctx context.Context, q question) (taken bool, err error) {
	if u.memory.recall(q, "") != nil {
		return false, nil
	}
	if taken, err = u.hasTags(ctx, q); !taken && err == nil {
		u.memory.note(q, &proto.UpstreamAnswer{ValidMs: contentLife.Milliseconds()})
	}
	return taken, err
}

var errHasTags = errors.New("the repository has tags")

// hasTags asks for one page of tags. Many registries deny a repository that they lack.
func (u *Upstreams) hasTags(ctx context.Context, q question) (bool, error) {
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
		if err = q.checkOpen(ctx); err != nil {
			break
		}
		u.metrics.requests.WithLabelValues(q.GetName(), "list", result).Inc() // It is the answer that was hoped for, so no error is shown.
		return false, nil
	}
	return false, u.observe(q.source, "list", err)
}

// checkOpen fails if the upstream refuses even /v2/, as a firewall or a wrong URL does. Its refusal of a name then says nothing.
func (s *source) checkOpen(ctx context.Context) error {
	err := s.client.Registry().Ping(ctx)
	answer, _ := errors.AsType[*errcode.ErrorResponse](err)
	isOfTokens := answer != nil && !strings.HasSuffix(answer.URL.Path, "/v2/") // Some give anonymous clients no token without a scope.
	if isOfTokens || outbound.Status(err) == http.StatusUnauthorized {
		return nil
	}
	return err
}

// WhoseName says whose a name is; nothing for a name that no upstream can answer for. Error: metadata.ErrUnavailable.
func WhoseName(ctx context.Context, store *metadata.Store, name string) (string, error) {
	names := Names(store.LocalUpstreams())
	if cached := names.Prefixed(name); cached != "" {
		return "the name belongs to upstream " + nameOf(cached), nil
	}
	if !names.HasDefault() {
		return "", nil
	}
	claim, err := store.NameClaim(ctx, name)
	switch byDefault := names.Default().GetName(); claim {
	case metadata.ClaimedByProject:
		return "the name is the cluster's, by the project " + policy.ProjectName(name), err
	case metadata.ClaimedByPush:
		return "the name is the cluster's, by its first push", err
	case metadata.ClaimedByTombstone:
		return fmt.Sprintf("the name is the cluster's, though its repository was deleted: 'atoll cluster tombstone lift %s' releases it to upstream %s",
			name, byDefault), err
	default:
		return fmt.Sprintf("the name is not the cluster's, so upstream %s answers for it", byDefault), err
	}
}

// NameNotes tells of a repository that was here before the names of the default upstream were guarded, and has an official image's name.
func NameNotes(store *metadata.Store) []string {
	byDefault := Names(store.LocalUpstreams()).Default()
	if byDefault == nil || !isHub(byDefault) || store.LocalUpstream(OfficialImages) != nil || store.LocalPolicy().Project(OfficialImages) != nil {
		return nil
	}
	own, err := store.LocalFirstBelow(OfficialImages)
	if err != nil || own == "" {
		return nil
	}
	return []string{fmt.Sprintf("whoever may push %s decides what docker gets for that image of %s: "+
		"'atoll project add %s' leaves all such names to the project's members", own, byDefault.GetName(), OfficialImages)}
}
