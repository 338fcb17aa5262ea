package check

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// minPushBytes keeps a random blob from being one that somebody else has.
	minPushBytes, maxPushBytes = 1 << 10, 64 << 30
	// slowestLink is in bytes per second. It gives a transfer its deadline.
	slowestLink = 32 << 10
)

// push stores a random blob, and no manifest: that would stay in the history, and be announced and mirrored as an image. It finishes
// the upload only if it can delete the result, and deletes only by names that it has drawn at random.
type push struct {
	upload
	// temporary says that the repository is the push's own.
	temporary bool
	// obstacle is why the upload must not be finished.
	obstacle diagnosis.NotChecked
	// stored says that the registry may have the blob.
	stored bool
}

func (v *visit) tryPush(ctx context.Context, trial *diagnosis.Trial) {
	client, err := outbound.New(v.config())
	if err != nil {
		trial.Note("push", "", err)
		return
	}
	defer client.Close()
	p := &push{upload: newUpload(client, v.pushTo, v.pushBytes)}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+2*time.Duration(p.size/slowestLink)*time.Second)
	defer cancel()
	err = p.plan(ctx, trial)
	if err == nil {
		err = p.store(ctx)
	}
	sent := fmt.Sprintf("sent %s in one request to %s", input.FormatBytes(uint64(p.size)), p.repository)
	if err == nil && p.obstacle != "" {
		trial.Note("upload", sent, nil)
		trial.Note("push", "", "a quota may still refuse it: the upload was not finished, since "+p.obstacle)
		trial.Note("read-back", "", diagnosis.NotChecked("nothing was stored"))
	} else if trial.Note("push", sent, err); err == nil {
		trial.Note("read-back", "the same bytes came back", p.readBack(ctx))
	}
	if p.location != nil {
		detail, err := p.remove(ctx)
		trial.Note("removal", detail, err)
	}
}

// plan finds out what can be removed, by deleting it before it exists.
func (p *push) plan(ctx context.Context, trial *diagnosis.Trial) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := trial.Registry.TryUpload(ctx, p.repository); err != nil {
		return err
	}
	if _, err := p.send(ctx, http.MethodGet, p.url("tags/list?n=1")); err == nil {
		if err := p.delete(ctx, p.url("blobs/"+p.digest)); err != nil {
			p.obstacle = diagnosis.NotChecked("its blob could not be deleted again: " + outbound.Cause(err))
		}
		return nil
	} else if outbound.Status(err) != http.StatusNotFound {
		return err
	}
	// A blob would create the repository, and deleting that could take somebody's first push with it.
	own := p.repository + "-check-" + strings.ToLower(rand.Text())
	if p.deleteRepository(ctx, own) != nil || trial.Registry.TryUpload(ctx, own) != nil {
		p.obstacle = "it would leave a new repository behind: name one that exists"
		return nil
	}
	p.repository, p.temporary = own, true
	return nil
}

func (p *push) store(ctx context.Context) error {
	if err := p.advance(ctx, http.MethodPost, p.url("blobs/uploads/")); err != nil {
		return err
	}
	if err := p.advance(ctx, http.MethodPatch, p.location.String()); err != nil || p.obstacle != "" {
		return err
	}
	ctx, cancel := uninterrupted(ctx) // Otherwise the removal could overtake this request.
	defer cancel()
	p.stored = true
	return p.finish(ctx)
}

// remove cancels the upload first, so that a request whose answer was lost can't finish it later.
func (p *push) remove(ctx context.Context) (detail string, err error) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	detail, remedy := "cancelled the upload", "the registry drops the upload after a day"
	err = p.delete(ctx, p.location.String())
	switch {
	case p.stored && p.temporary:
		detail, remedy = "deleted the temporary repository", "run 'atoll repository delete "+p.repository+"'"
		err = p.deleteRepository(ctx, p.repository)
	case p.stored:
		detail, remedy = "deleted the blob", "the registry drops the blob after collect.grace, since no image uses it"
		err = p.delete(ctx, p.url("blobs/"+p.digest))
	}
	if err != nil {
		return "", advised{fmt.Errorf("the push may remain in %s: %s", p.repository, outbound.Cause(err)), "check that proxies allow DELETE; " + remedy}
	}
	return detail, nil
}

// deleteRepository also succeeds if there is none.
func (p *push) deleteRepository(ctx context.Context, name string) error {
	_, err := contents.DeleteRepository.Call(ctx, apiOf(p.client), contents.DeleteRepositoryInput{Repository: name})
	if said, ok := errors.AsType[*api.Error](err); ok && said.Code == "repository_unknown" {
		return nil
	}
	return err
}

func uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
}
