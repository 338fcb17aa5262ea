package gateway

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
)

// AsOperator wraps the handler of New so that requests need no login and have all rights. It is for requests that only
// the operator can send, such as those on the operator's socket.
func AsOperator(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r.WithContext(inprocess.WithSender(r.Context(), operator)))
	})
}

func isOperator(r *http.Request) bool {
	who, _ := inprocess.Sender(r)
	return who.Method == login.MethodOperator
}

// isInside reports whether a request is the operator's or the node's own. Limits for clients don't hold for it, and its pulls are
// no use of an image.
func isInside(r *http.Request) bool {
	_, known := inprocess.Sender(r)
	return known
}

// operator is the operator's identity. Policies do not know it.
var operator = login.Identity{Method: login.MethodOperator, Presented: true}
