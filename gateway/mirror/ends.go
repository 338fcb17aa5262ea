package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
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

// CheckPassword fails if a backup has left out a mirror's password, or no seal key opens it.
func CheckPassword(mirror *proto.Mirror) error {
	if mirror.GetSealed() == nil || mirror.GetUser() == "" || mirror.GetPassword()+mirror.GetPasswordFile() != "" {
		return nil
	}
	return fmt.Errorf("its password was not in the backup, or is lost with its seal key: run 'atoll mirror change %s --password-file FILE'", mirror.GetName())
}

func (m *Mirrors) clientOf(mirror *proto.Mirror) (*outbound.Client, error) {
	if err := CheckPassword(mirror); err != nil {
		return nil, err
	}
	role := outbound.Source
	if mirror.GetPushes() {
		role = outbound.Target
	}
	return outbound.New(outbound.Config{
		URL: mirror.GetUrl(), Role: role, User: mirror.GetUser(), Password: mirror.GetPassword(), ReadPassword: m.Passwords.File(mirror.GetPasswordFile()),
		CA: mirror.GetCa(), Guard: m.Guard, Paces: m.Paces, Bandwidth: outbound.NewBandwidth(mirror.GetBytesPerSecond()),
	})
}

// open returns a mirror's ends. In this cluster a mirror has all rights, under a name of its own. The caller closes other.
func (m *Mirrors) open(mirror *proto.Mirror) (*ends, error) {
	other, err := m.clientOf(mirror)
	if err != nil {
		return nil, err
	}
	who := login.Identity{Method: login.MethodOperator, Presented: true, Duty: sighting.OfMirror(mirror)}
	own := &http.Client{Transport: inprocess.Transport{Handler: m.Registry, Who: who}}
	here, hereErr := live.Cluster(inprocess.URL, own)
	there, thereErr := live.New(other.URL(), other)
	withPassword := func(request *http.Request) (*http.Response, error) {
		if err := other.SetPassword(request); err != nil {
			return nil, err
		}
		return other.Do(request)
	}
	e := &ends{there, here, feed{other.URL(), withPassword}, feed{inprocess.URL, own.Do}, other}
	if mirror.GetPushes() {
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
	// sourceNames has the source's name for each repository of the target.
	sourceNames map[string]string
}

// PutManifest implements transfer.Target.
func (t patientTarget) PutManifest(ctx context.Context, repository string, manifest transfer.Manifest, as transfer.Tagging) error {
	if as.Tag != "" {
		if err := t.checkCurrent(ctx, t.sourceNames[repository], as.Tag, manifest.Digest); err != nil {
			return err
		}
	}
	return t.Registry.PutManifest(ctx, repository, manifest, as)
}

// checkCurrent fails if the source's tag has left a manifest. A list of signatures may differ, since the target's are merged into it.
func (t patientTarget) checkCurrent(ctx context.Context, repository, tag, digest string) error {
	now, err := t.source.Resolve(ctx, repository, tag)
	switch {
	case errors.Is(err, transfer.ErrMissing) && transfer.AttachedTo(tag) != "":
		return nil
	case errors.Is(err, transfer.ErrMissing):
		return transfer.ErrOvertaken
	case err != nil || now.Digest == digest:
		return err
	}
	if subject, err := transfer.SubjectOf(ctx, t.source, repository, tag, now); err != nil || subject != "" {
		return err
	}
	return transfer.ErrOvertaken
}
