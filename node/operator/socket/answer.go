package socket

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
)

// Refusal says why the node did not do what an operator asked for.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// APIError implements api.Known.
func (r Refusal) APIError() *api.Error {
	return &api.Error{Status: http.StatusConflict, Code: "refused", Message: string(r)}
}

// Malformed says what is wrong with a request that the node could not decode. Nothing was done.
type Malformed string

func (m Malformed) Error() string { return string(m) }

// APIError implements api.Known.
func (m Malformed) APIError() *api.Error {
	return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: string(m)}
}

// Answer writes the answer to an operator's request: result as JSON, or err as text.
func Answer(w http.ResponseWriter, answer any, err error) {
	var refused Refusal
	var malformed Malformed
	var said *api.Error
	switch {
	case errors.As(err, &malformed):
		http.Error(w, malformed.Error(), http.StatusBadRequest)
	case errors.As(err, &refused):
		http.Error(w, refused.Error(), http.StatusConflict)
	case errors.As(err, &said) && said.Status == http.StatusConflict:
		http.Error(w, said.Message, http.StatusConflict)
	case errors.Is(err, metadata.ErrStandby), errors.Is(err, metadata.ErrFrozen):
		http.Error(w, err.Error(), http.StatusConflict)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "application/json")
		// A broken connection is the only way that this fails.
		_ = json.NewEncoder(w).Encode(answer)
	}
}

// bodyBytes bounds a request's body. A policy is the largest.
const bodyBytes = 1 << 20

// Read decodes a request's body. Error: Malformed.
func Read(w http.ResponseWriter, r *http.Request, into any) error {
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, bodyBytes))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return Malformed("can't decode the request, is the command of another release? " + err.Error())
	}
	return nil
}
