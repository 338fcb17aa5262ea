package swarm

import (
	"fmt"
	"io"
	"net/http"

	"github.com/atollregistry/atoll/node/internal/edgewire"
)

// errUnreadable makes the edge turn to another node.
var errUnreadable = &edgewire.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "the node can't read the blob: its log says why"}

// Seed is a node's answer to a Want: it reads the blob, and sends it in signed frames. open must return only verified
// bytes, and admitted is asked before each frame. After an error the answer is a refusal or a short stream. An edge
// that hangs up or is no longer admitted is no error.
func Seed(w http.ResponseWriter, signer *edgewire.Authority, b Blob, from uint64, open func(offset, length uint64) (io.ReadCloser, error), admitted func() bool) error {
	w.Header().Set("Content-Type", "application/octet-stream")
	if from >= b.frames() {
		return nil
	}
	source, err := open(from*contentBytes, b.Size-from*contentBytes)
	if err != nil {
		errUnreadable.Write(w)
		return err
	}
	defer source.Close()
	buffer := make([]byte, b.frameSize(from))
	for index := from; index < b.frames(); index++ {
		frame := buffer[:b.frameSize(index)]
		content, signature := splitFrame(frame)
		if _, err := io.ReadFull(source, content); err != nil {
			if index == from {
				errUnreadable.Write(w)
			}
			return fmt.Errorf("read at byte %d: %w", index*contentBytes, err)
		}
		copy(signature, signer.SignDetached(purposeFrame, b.statement(index, content)))
		if !admitted() || send(w, markFrame, func() error { _, err := w.Write(frame); return err }) != nil {
			break
		}
	}
	return nil
}
