// Package client sends requests to a cluster's API and decodes the answers. Commands, the web UI and mirrors all use it. Only a
// client's transport knows whether a request goes to a socket, to a URL or to a handler in this process.
package client

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
)

// maxErrorBytes bounds how much of a failure's body is read.
const maxErrorBytes = 64 << 10

// Client asks one server.
type Client struct {
	// Name is the server's name in errors, as in "node in /var/lib/atoll".
	Name string
	// Base is the URL that paths are appended to.
	Base string
	// Transport sends a request, with the caller's credentials. Its errors are returned as they are.
	Transport func(*http.Request) (*http.Response, error)
	// Explain returns the error that the caller gets for a failure.
	Explain func(Failure) error
}

// Failure is an answer whose status is not a success.
type Failure struct {
	// StatusCode and Status are those of HTTP, as in 404 and "404 Not Found".
	StatusCode int
	Status     string
	// Said is the API's error. It is nil if the answer came from a proxy, another server or a socket's own route.
	Said *api.Error
	// Text is the body.
	Text string
}

// ErrNoRoute explains a Failure for which LacksRoute is true. It has no status, so no caller takes it for a missing
// image or account.
var ErrNoRoute = errors.New("it does not know this request, since it runs another release: " +
	"upgrade it, or use the program of its release ('atoll upgrade' shows the nodes' releases)")

// LacksRoute reports whether a node has no route with the request's method and path.
func (f Failure) LacksRoute() bool {
	if f.Said != nil {
		return f.Said.Code == "route_unknown" || f.Said.Code == "method_unknown"
	}
	return f.StatusCode == http.StatusNotFound && f.Text == "404 page not found" // as http.ServeMux answers
}

type noticeKey struct{}

// WithChangeNotice returns a context in which clients call notice before each request that may change something.
func WithChangeNotice(ctx context.Context, notice func()) context.Context {
	return context.WithValue(ctx, noticeKey{}, notice)
}

// NoticeChange calls the notice of a context, if it has one.
func NoticeChange(ctx context.Context) {
	if notice, wanted := ctx.Value(noticeKey{}).(func()); wanted {
		notice()
	}
}

// NoticeRequest is NoticeChange for a request, unless that only reads. Whatever sends a command's requests without a Client calls it.
func NoticeRequest(request *http.Request) {
	if request.Method != http.MethodGet && request.Method != http.MethodHead {
		NoticeChange(request.Context())
	}
}

// Call sends body as JSON, and decodes the answer into into. Either may be nil.
func (c Client) Call(ctx context.Context, method, path string, body, into any) error {
	var content bytes.Buffer
	if body != nil {
		// By default, JSON would replace the bytes that are not UTF-8, and so change a password or a name.
		err := jsonv2.MarshalWrite(&content, body, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
		if _, is := errors.AsType[*json.SyntaxError](err); is {
			return api.Invalid("a text that you gave is not UTF-8, so nothing was sent: " +
				"save its file as UTF-8, or type it in a terminal that uses UTF-8")
		}
		if err != nil {
			return fmt.Errorf("ask %s: %w", c.Name, err)
		}
	}
	response, err := c.Open(ctx, method, path, &content)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if into == nil {
		return nil
	}
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("ask %s: read its answer: %w", c.Name, err)
	}
	return nil
}

// Open sends a request whose body is JSON or nil, and returns a successful answer. The caller closes the answer's body.
func (c Client) Open(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.Base+path, body)
	if err != nil {
		return nil, fmt.Errorf("ask %s: %w", c.Name, err)
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	NoticeRequest(request)
	response, err := c.Transport(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes)) // The status says enough without it.
	return nil, c.Explain(Failure{response.StatusCode, response.Status, api.ReadError(text), strings.TrimSpace(string(text))})
}
