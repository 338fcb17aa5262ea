package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/inprocess"
	"github.com/atollregistry/atoll/gateway/login"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/proto"
)

// ends are those of a mirror.
type ends struct {
	source, target *live.Registry
	// feed has the source's events, targetFeed the target's.
	feed, targetFeed feed
	// other speaks to the end that is not this cluster.
	other *outbound.Client
}

func (m *Mirrors) clientOf(mirror *proto.Mirror) (*outbound.Client, error) {
	return outbound.New(outbound.Config{URL: mirror.GetUrl(), User: mirror.GetUser(), Password: mirror.GetPassword(), CA: mirror.GetCa(), Guard: m.Guard})
}

// open returns the ends. In this cluster a mirror has all rights, under a name of its own. The caller closes other.
func (r *runner) open() (*ends, error) {
	other, err := r.clientOf(r.mirror)
	if err != nil {
		return nil, err
	}
	who := login.Identity{Method: login.MethodOperator, Presented: true, Duty: "mirror:" + r.mirror.GetName()}
	own := &http.Client{Transport: inprocess.Transport{Handler: r.Registry, Who: who}}
	here, hereErr := live.Cluster(inprocess.URL, own)
	there, thereErr := live.New(other.URL(), other)
	e := &ends{there, here, feed{other.URL(), other.Do, r.mirror.GetUser(), r.mirror.GetPassword()}, feed{url: inprocess.URL, do: own.Do}, other}
	if r.mirror.GetPushes() {
		e.source, e.target, e.feed, e.targetFeed = here, there, e.targetFeed, e.feed
	}
	return e, errors.Join(hereErr, thereErr)
}

// ping fails if the other registry is gone or refuses the login, so that a run says that once.
func (r *runner) ping(ctx context.Context, e *ends) error {
	err := e.other.Registry().Ping(ctx)
	status := outbound.Status(err)
	if err == nil || r.mirror.GetUser() == "" && (status == http.StatusUnauthorized || status == http.StatusForbidden) { // Its images may be public.
		return nil
	}
	if status == 0 || status >= http.StatusInternalServerError {
		r.update(func(p *proto.MirrorProgress) { p.Behind = true }) // Unlike a refusal, this costs nothing to try again.
	}
	return fmt.Errorf("ask %s: %s", e.other.URL(), outbound.Explain(err))
}

// checkTwo fails if both ends are known to be one cluster, as through a balancer. With a prefix it would copy its own copies.
func (e *ends) checkTwo(ctx context.Context) error {
	source, _, sourceErr := e.feed.now(ctx)
	target, _, targetErr := e.targetFeed.now(ctx)
	if sourceErr == nil && targetErr == nil && source == target {
		return fmt.Errorf("%s is this cluster: give the URL of another registry", e.other.URL())
	}
	return nil
}

// patientTarget is the target of a run that events can overtake. A tag may move while the run copies its former image; the run
// then must not put it back.
type patientTarget struct {
	*live.Registry
	source transfer.Source
	prefix string
}

// PutManifest implements transfer.Target.
func (t patientTarget) PutManifest(ctx context.Context, repository string, manifest transfer.Manifest, as transfer.Tagging) error {
	if as.Tag != "" && transfer.AttachedTo(as.Tag) == "" {
		now, err := t.source.Resolve(ctx, strings.TrimPrefix(repository, t.prefix), as.Tag)
		if err != nil && !errors.Is(err, transfer.ErrMissing) {
			return err
		}
		if now.Digest != manifest.Digest {
			return transfer.ErrOvertaken
		}
	}
	return t.Registry.PutManifest(ctx, repository, manifest, as)
}
