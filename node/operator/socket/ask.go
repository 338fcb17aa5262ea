package socket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/atollregistry/atoll/gateway/api/client"
)

// Limits of requests over the socket.
const (
	// AnswerTimeout bounds a request that the node answers from memory.
	AnswerTimeout = 15 * time.Second
	// WorkTimeout bounds a request that reads all records of a node's shards and then
	// changes something.
	WorkTimeout = 2 * time.Minute
	// ErrorBytes bounds how much of an error's text is read from an answer of Client or Do.
	ErrorBytes = 64 << 10
)

// errNotOperator says that this user may not open the socket.
var errNotOperator = fmt.Errorf("permission denied for the user with the id %d: run this command as the node's user or as root, for example with sudo", os.Getuid())

// Node returns a client for the routes that only the socket of the node with this data folder has.
func Node(dataDir string) client.Client {
	return client.Client{
		Name: "node in " + dataDir, Base: "http://admin",
		Transport: func(r *http.Request) (*http.Response, error) { return Do(dataDir, r) },
		Explain: func(f client.Failure) error {
			switch {
			case f.LacksRoute():
				return fmt.Errorf("ask node in %s: %w", dataDir, client.ErrNoRoute)
			case f.Said != nil:
				return fmt.Errorf("ask node in %s: %w", dataDir, f.Said)
			case f.StatusCode == http.StatusConflict:
				return Refusal(f.Text)
			}
			return fmt.Errorf("ask node in %s: it answered %s: %s", dataDir, f.Status, f.Text)
		},
	}
}

// Ask sends a request to the node with this data folder and decodes the answer. body is sent as JSON; nil for none.
func Ask(ctx context.Context, dataDir, method, path string, body, into any) error {
	return Node(dataDir).Call(ctx, method, path, body, into)
}

// SealKeysPath answers GET with the ids of the seal keys that the node needs to start, and POST with the keys in its memory.
const SealKeysPath = "/seal-keys"

// Open sends a request to the node with this data folder and returns the body of its answer.
func Open(ctx context.Context, dataDir, method, path string, body io.Reader) (io.ReadCloser, error) {
	response, err := Node(dataDir).Open(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// Do sends a request to the node with this data folder, whatever host its URL names.
func Do(dataDir string, request *http.Request) (*http.Response, error) {
	response, err := Client(dataDir).Do(request)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("ask node in %s: %w", dataDir, errNotOperator)
	}
	if err != nil {
		return nil, fmt.Errorf("ask node in %s: no node answers there: %w", dataDir, err)
	}
	return response, nil
}

// Client returns a client for the socket in a data folder.
func Client(dataDir string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return Dial(ctx, dataDir)
		},
	}}
}
