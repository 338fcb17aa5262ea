package refill

import (
	"io"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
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
	if _, isArriving := r.receiving.LoadOrStore(digest, nil); isArriving {
		return errBusy
	}
	defer r.receiving.Delete(digest)
	if !r.receivers.TryAcquire(1) {
		return errBusy
	}
	defer r.receivers.Release(1)
	blob, err := r.Store.StoredBlob(request.Context(), digest)
	if err != nil {
		return err
	}
	connection := http.NewResponseController(w)
	until := time.Now().Add(stallTimeout + time.Duration(blob.GetSize()/slowestRate)*time.Second)
	err = r.writer.store(request.Context(), source, blob, PatientBody(request.Body, connection, until))
	_ = connection.SetWriteDeadline(time.Now().Add(stallTimeout)) // Every connection of a node has deadlines.
	return err
}

// PatientBody lets a request go on while its bytes move, but only until a time, unless that is zero.
func PatientBody(body io.ReadCloser, connection *http.ResponseController, until time.Time) io.ReadCloser {
	_ = connection.SetReadDeadline(until) // Every connection of a node has deadlines.
	watchdog := flow.NewWatchdog(nil, func() { _ = connection.SetReadDeadline(time.Now()) })
	return watchdog.WatchReads(body, stallTimeout)
}
