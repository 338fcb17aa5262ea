package simtest

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/node"
)

// sabotage breaks the nodes in front of their handler, to show that an invariant can fail.
type sabotage struct {
	breaks invariant
	// status answers the requests with this method whose path has this part, and the node never sees them.
	method, path string
	status       int
}

var sabotages = map[string]sabotage{
	"manifests are dropped":   {acknowledgedIsServed, http.MethodPut, "/v2/red/app/manifests/", http.StatusCreated},
	"members stay":            {withdrawnIsRefused, http.MethodDelete, "/members", http.StatusOK},
	"deletions are dropped":   {removedStaysGone, http.MethodDelete, "/manifests/sha256:", http.StatusAccepted},
	"the status sees nothing": {okMeansServed, http.MethodGet, "/v2/canary/app/blobs/", http.StatusInternalServerError},
}

func (s sabotage) options() []node.Option {
	if s.method == "" {
		return nil
	}
	return []node.Option{node.WithSeams(node.Seams{Handler: func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != s.method || !strings.Contains(r.URL.Path, s.path) {
				next.ServeHTTP(w, r)
				return
			}
			w.WriteHeader(s.status)
			w.Write([]byte("{}"))
		})
	}})}
}
