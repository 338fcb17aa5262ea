package operator

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/atollregistry/atoll/node/recovery/verify"
)

func (o *Operations) serveVerify(w http.ResponseWriter, r *http.Request) {
	bytesPerSecond, err := strconv.ParseUint(r.URL.Query().Get("rate"), 10, 64)
	if err != nil {
		http.Error(w, "rate must be a number of bytes per second", http.StatusBadRequest)
		return
	}
	encoder, flush := json.NewEncoder(w), http.NewResponseController(w)
	w.Header().Set("Content-Type", "application/json")
	verify.Run(r.Context(), o.Store, o.Blobs.Read, bytesPerSecond, func(one verify.Verified) error { return errors.Join(encoder.Encode(one), flush.Flush()) })
}
