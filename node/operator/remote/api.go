package remote

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// AskAPI puts a question to the API of a registry, or of the node with a data folder, whose socket has the same. path comes
// after api.Prefix. Errors: those of Ask; socket.ErrOlderRelease.
func AskAPI(ctx context.Context, where, method, path string, into any) error {
	return SendAPI(ctx, where, method, path, nil, into)
}

// SendAPI is AskAPI with a body, which is sent as JSON.
func SendAPI(ctx context.Context, where, method, path string, body, into any) error {
	if IsServer(where) {
		return Ask(ctx, where, method, path, body, into)
	}
	node := socket.Node(where)
	node.Explain = func(f client.Failure) error {
		if f.Said == nil && f.StatusCode == http.StatusNotFound {
			return fmt.Errorf("ask %s: %w", node.Name, socket.ErrOlderRelease)
		}
		return explain(node.Name, f)
	}
	return node.Call(ctx, method, api.Prefix+path, body, into)
}

// Sender returns SendAPI for one registry or node.
func Sender(where string) api.Sender {
	return func(ctx context.Context, method, path string, body, into any) error {
		return SendAPI(ctx, where, method, path, body, into)
	}
}
