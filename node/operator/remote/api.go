package remote

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Call calls a route of a registry, or of the node with a data folder, and waits for socket.WorkTimeout at most. The
// answer is never nil. Errors: those of Ask.
func Call[In, Out any](ctx context.Context, where string, op api.Op[In, Out], in In) (*Out, error) {
	ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
	defer cancel()
	return op.Call(ctx, Sender(where), in)
}

// SendAPI sends a request to the API of a registry, or of the node with a data folder, whose socket has the same. path
// comes after api.Prefix, and a body is sent as JSON. Errors: those of Ask.
func SendAPI(ctx context.Context, where, method, path string, body, into any) error {
	if IsServer(where) {
		return Ask(ctx, where, method, path, body, into)
	}
	node := socket.Node(where)
	node.Explain = func(f client.Failure) error { return explain(node.Name, f) }
	return node.Call(ctx, method, api.Prefix+path, body, into)
}

// Sender returns SendAPI for one registry or node.
func Sender(where string) api.Sender {
	return func(ctx context.Context, method, path string, body, into any) error {
		return SendAPI(ctx, where, method, path, body, into)
	}
}
