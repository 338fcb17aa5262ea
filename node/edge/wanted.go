package edge

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// resendAfter is the pause after the cluster has not taken a blob. Mostly another edge is sending it.
	resendAfter = time.Minute
	// A blob may take sendTimeout, and as long again for each sendStep bytes.
	sendTimeout = time.Minute
	sendStep    = 4 << 20
)

// keepSending sends the blobs that the cluster has lost. That is apart from the reviews, which must not wait for a slow link.
func (s *session) keepSending(ctx context.Context) {
	for {
		select {
		case blobs := <-s.wanted:
			if !s.sendAll(ctx, blobs) && pause(ctx, resendAfter) == nil {
				s.wantReview()
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *session) sendAll(ctx context.Context, blobs []string) (sent bool) {
	sent = true
	for _, digest := range blobs {
		if err := s.sendWanted(ctx, digest); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn().Err(err).Str("blob", digest).Msg("the edge can't send a blob that the cluster has lost, and tries again")
			sent = false
		}
	}
	return sent
}

// sendWanted does nothing unless the edge has the whole blob.
func (s *session) sendWanted(ctx context.Context, digest string) error {
	held, size := s.blobs.Held(digest)
	if held == 0 || held < size {
		return nil
	}
	sending, cancel := context.WithTimeout(ctx, sendTimeout*time.Duration(1+size/sendStep))
	defer cancel()
	body, to := io.Pipe()
	copied := make(chan struct{})
	go func() { // ends with body, or when a hung disk answers
		defer close(copied)
		to.CloseWithError(s.copyHeld(sending, to, digest, size))
	}()
	err := s.post(sending, digest, size, body)
	_ = body.Close() // A pipe's Close does not fail.
	select {
	case <-copied: // So a hung disk holds one goroutine, however often the blob is wanted.
	case <-ctx.Done():
	}
	return err
}

func (s *session) post(ctx context.Context, digest string, size uint64, body io.Reader) error {
	request, err := s.client.NewRequest(ctx, http.MethodPost, edgewire.Prefix+edgewire.PathWanted+digest, body)
	if err != nil {
		return err
	}
	request.ContentLength = int64(size)
	answer, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("the cluster answers %s", answer.Status)
	}
	s.cfg.Log.Info().Str("blob", digest).Msg("the edge has sent a blob that the cluster had lost")
	return nil
}

// copyHeld has no signed grant, so it fetches nothing.
func (s *session) copyHeld(ctx context.Context, w io.Writer, digest string, size uint64) error {
	content, err := s.blobs.Open(ctx, edgewire.Grant{Digest: digest, Size: size}, 0, size)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(w, content)
	return err
}
