package login

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"
)

// issuerFaultLife is how long a failure counts. Once an issuer has passed its check, it is asked only when somebody logs in, and may
// be well again unnoticed.
const issuerFaultLife = 5 * time.Minute

// IssuerHealth remembers whether the last request to an issuer failed, and which claims its tokens lacked.
type IssuerHealth struct {
	last   atomic.Pointer[issuerFault]
	claims atomic.Pointer[findings]
}

type issuerFault struct {
	why error
	at  time.Time
}

// Fault says why nobody can log in by the issuer; empty if somebody can, as far as that is known.
func (h *IssuerHealth) Fault() string {
	if last := h.last.Load(); last != nil && time.Since(last.at) < issuerFaultLife {
		return last.why.Error()
	}
	return ""
}

// Misconfigured reports whether the fault is in the settings. Fault then says how to correct it.
func (h *IssuerHealth) Misconfigured() bool {
	last := h.last.Load()
	return last != nil && time.Since(last.at) < issuerFaultLife && mistakeIn(last.why) != nil
}

// note takes the outcome of a request. Other refusals are about one login, and say nothing against the issuer. One request does
// not show that a mistake was corrected either: that takes a whole login or check.
func (h *IssuerHealth) note(r *http.Request, response *http.Response, err error) {
	switch {
	case h == nil || errors.Is(r.Context().Err(), context.Canceled) || h.Misconfigured():
	case err != nil:
		h.set(err)
	case response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusNotFound:
		h.set(errors.New("it answers " + http.StatusText(response.StatusCode)))
	default:
		h.set(nil)
	}
}

// set records a fault; nil for none. h may be nil.
func (h *IssuerHealth) set(why error) {
	if wrong := mistakeIn(why); wrong != nil {
		why = wrong
	}
	switch {
	case h == nil:
	case why == nil:
		h.last.Store(nil)
	default:
		h.last.Store(&issuerFault{why, time.Now()})
	}
}

// Findings tells of claims that recent tokens lacked.
func (h *IssuerHealth) Findings() (problems, notes []string) { return h.claimFindings().recent() }

// claimFindings returns where to keep findings about claims. h may be nil.
func (h *IssuerHealth) claimFindings() *findings {
	if h == nil {
		return &findings{}
	}
	h.claims.CompareAndSwap(nil, &findings{})
	return h.claims.Load()
}
