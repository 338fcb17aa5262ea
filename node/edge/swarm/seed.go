package swarm

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// errUnreadable makes the edge turn to another node.
var errUnreadable = &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "the node can't read the blob: its log says why"}

// filler answers probes, since reading shards would slow down the streams that need them. It is random, so that no
// tunnel compresses it.
var filler = sync.OnceValue(func() []byte {
	frame := make([]byte, frameBytes)
	rand.Read(frame)
	return frame
})

// Seed is a node's answer to a Want: it reads the blob, and sends it in signed frames. open must return only verified
// bytes, and admitted is asked before each frame. After an error the answer is a refusal or a short stream. An edge
// that hangs up or is no longer admitted is no error.
func Seed(
	w http.ResponseWriter, signer *edgewire.Authority, b Blob, want Want,
	open func(offset, length uint64) (io.ReadCloser, error), admitted func() bool,
) error {
	w.Header().Set("Content-Type", "application/octet-stream")
	answer := &seeding{w: w, reportsPauses: want.getsParts()}
	if want.Probe > 0 {
		answer.sendFiller(min(want.Probe, maxProbeFrames))
		return nil
	}
	if want.From >= b.frames() {
		return nil
	}
	var source io.ReadCloser
	err := answer.await(func() (err error) {
		source, err = open(want.From*contentBytes, b.Size-want.From*contentBytes)
		return err
	})
	if err != nil {
		return err
	}
	defer source.Close()
	buffer := make([]byte, b.frameSize(want.From))
	for index := want.From; index < b.frames(); index++ {
		frame := buffer[:b.frameSize(index)]
		content, signature := splitFrame(frame)
		err := answer.await(func() error {
			_, err := io.ReadFull(source, content)
			return err
		})
		if err != nil {
			return fmt.Errorf("read at byte %d: %w", index*contentBytes, err)
		}
		parts, sum := cutFrame(frame, countParts(len(frame)))
		copy(signature, signer.SignDetached(purposeFrame, b.statement(index, sum)))
		message := [][]byte{{markFrame}, frame}
		if want.getsParts() {
			message = encodeParts(parts[:want.missingParts(index, len(frame))])
		}
		if !admitted() || answer.send(message...) != nil {
			break
		}
	}
	return nil
}

// seeding is a node's stream to an edge.
type seeding struct {
	w                    http.ResponseWriter
	reportsPauses, begun bool
}

// await reads from the blob, and tells the edge how long that takes. It turns an error into a refusal if it still can.
func (s *seeding) await(read func() error) error {
	stop := loop.Start(context.Background(), s.reportPauses)
	defer stop()
	err := read()
	stop()
	if err != nil && !s.begun {
		errUnreadable.Write(s.w)
	}
	return err
}

func (s *seeding) reportPauses(ctx context.Context) {
	for s.reportsPauses && loop.Sleep(ctx, pauseUnit) == nil {
		_ = s.send([]byte{markPause}) // The next frame fails too.
	}
}

func (s *seeding) send(message ...[]byte) error {
	s.begun = true
	return send(s.w, message...)
}

func (s *seeding) sendFiller(frames uint64) {
	for range frames {
		if s.send([]byte{markFrame}, filler()) != nil {
			return
		}
	}
}
