package edge

import (
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/metadata/policy"
)

// noLoginFor is how long an edge reports that a client had no login.
const noLoginFor = time.Hour

// loginWatch notices clients that have no login for the edge. containerd then goes on to the cluster without a word,
// with the credentials that its own configuration has for that address.
type loginWatch struct {
	last atomic.Pointer[anonymousRefusal]
}

type anonymousRefusal struct {
	repository string
	at         time.Time
}

// note takes the cluster's answer to a request for a manifest. A request without a token is only a client's first step.
func (w *loginWatch) note(r *http.Request, repository string, status int) {
	var claims jwt.RegisteredClaims
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	_, _, err := jwt.NewParser().ParseUnverified(token, &claims) // It decides on no permission.
	anonymous := err == nil && claims.Subject == policy.Subject{}.String()
	switch last := w.last.Load(); {
	case status == http.StatusUnauthorized && anonymous:
		w.last.Store(&anonymousRefusal{repository, time.Now()})
	case status == http.StatusOK && last != nil && last.repository == repository:
		w.last.CompareAndSwap(last, nil)
	}
}

// isMissing reports whether a repository was refused for want of a login, and has not been pulled since.
func (w *loginWatch) isMissing() bool {
	last := w.last.Load()
	return last != nil && time.Since(last.at) < noLoginFor
}
