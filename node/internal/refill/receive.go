package refill

import (
	"io"
	"net/http"
	"os"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// maxReceived bounds the blobs that others send to a node at a time.
const maxReceived = 4

// slowestRate, in bytes a second, keeps a slow sender from blocking the others.
const slowestRate = 32 << 10

var errBusy = &api.Error{Status: http.StatusTooManyRequests, Code: "busy", Message: "the node is storing this or other lost blobs: try again in a minute"}

// Receive stores a lost blob from the body of a request by a standby or an edge. Any other blob is ignored. It writes no answer.
func (r *Refiller) Receive(w http.ResponseWriter, request *http.Request, source, digest string) error {
	if !r.Store.IsLost(digest) {
		return nil
	}
	if !r.beginReceiving(digest) {
		return errBusy
	}
	defer r.endReceiving(digest)
	blob, err := r.Store.StoredBlob(request.Context(), digest)
	if err != nil {
		return err
	}
	connection := http.NewResponseController(w)
	until := time.Now().Add(stallTimeout + time.Duration(blob.GetSize()/slowestRate)*time.Second)
	err = r.writer.store(request.Context(), source, blob, PatientBody{request.Body, connection, until})
	_ = connection.SetWriteDeadline(time.Now().Add(stallTimeout)) // Every connection of a node has deadlines.
	return err
}

func (r *Refiller) beginReceiving(digest string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.receiving[digest] || len(r.receiving) == maxReceived {
		return false
	}
	r.receiving[digest] = true
	return true
}

func (r *Refiller) endReceiving(digest string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.receiving, digest)
}

// PatientBody lets a request go on while its bytes move.
type PatientBody struct {
	io.ReadCloser
	Connection *http.ResponseController
	// Until ends the request even if its bytes move; zero for never.
	Until time.Time
}

func (b PatientBody) Read(p []byte) (int, error) {
	if !b.Until.IsZero() && time.Now().After(b.Until) {
		return 0, os.ErrDeadlineExceeded
	}
	_ = b.Connection.SetReadDeadline(time.Now().Add(stallTimeout)) // Every connection of a node has deadlines.
	return b.ReadCloser.Read(p)
}
