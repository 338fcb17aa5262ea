package standby

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/recovery/refill"
	"github.com/atollregistry/atoll/proto"
)

// A primary can't connect to its standbys, so they ask which blobs it has lost, and send those.

const (
	wantedEvery = 10 * time.Second
	// wantedPage is how many losses one answer covers, and maxWantedBytes bounds its size.
	wantedPage     = 1000
	maxWantedBytes = 1 << 20
)

// wantedBlobs is a page of what the primary wants. Next is empty on the last one.
type wantedBlobs struct {
	Digests []string `json:"digests"`
	Next    string   `json:"next,omitempty"`
}

func (s *Site) serveWanted(w http.ResponseWriter, r *http.Request, token string) error {
	if !s.Store.IsPrimary() {
		return errNotPrimary
	}
	losses, err := s.Store.LocalLosses(r.URL.Query().Get("after"), wantedPage)
	if err != nil {
		return err
	}
	var page wantedBlobs
	for _, loss := range losses {
		if s.Store.IsWanted(loss.GetDigest()) {
			page.Digests = append(page.Digests, loss.GetDigest())
		}
	}
	if len(losses) == wantedPage {
		page.Next = losses[wantedPage-1].GetDigest()
	}
	encoded, err := json.Marshal(page)
	if err == nil {
		s.send(w, token, bytes.NewReader(encoded), uint64(len(encoded)))
	}
	return err
}

func (s *Site) receiveWanted(w http.ResponseWriter, r *http.Request, _ string) error {
	return s.Refills.Receive(w, r, refill.Standbys, r.PathValue("digest"))
}

// keepSendingWanted runs at a standby until ctx ends.
func (s *Site) keepSendingWanted(ctx context.Context, site *proto.Site) {
	for loop.Sleep(ctx, wantedEvery) == nil {
		if primary, err := s.connect(site.GetPartner()); err == nil {
			s.sendWanted(ctx, primary)
			primary.close()
		}
	}
}

func (s *Site) sendWanted(ctx context.Context, primary *partner) {
	for after := ""; ; {
		page, err := primary.wanted(ctx, after)
		if err != nil { // The follower reports a primary that is away.
			return
		}
		for _, digest := range page.Digests {
			if err := s.sendBlob(ctx, primary, digest); err != nil && ctx.Err() == nil {
				s.Log.Warn().Err(err).Str("blob", digest).Msg("cannot send a blob that the primary has lost, will try again")
			}
		}
		if page.Next <= after {
			return
		}
		after = page.Next
	}
}

func (p *partner) wanted(ctx context.Context, after string) (page wantedBlobs, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	body, err := p.send(ctx, http.MethodGet, pathWanted+"?after="+url.QueryEscape(after), nil)
	if err != nil {
		return page, err
	}
	defer body.Close()
	err = json.NewDecoder(io.LimitReader(body, maxWantedBytes)).Decode(&page)
	return page, err
}

// sendBlob does nothing for a blob that this site lacks too.
func (s *Site) sendBlob(ctx context.Context, primary *partner, digest string) error {
	if !s.Store.LocalHasSoundBlob(digest) {
		return nil
	}
	blob, err := s.Store.StoredBlob(ctx, digest)
	if err != nil {
		return err
	}
	content, err := s.Blobs.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	if err != nil {
		return err
	}
	defer content.Close()
	answer, err := primary.send(ctx, http.MethodPut, pathWanted+digest, io.NopCloser(content))
	if err != nil {
		return err
	}
	return answer.Close()
}
