package client

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
)

// InProcess returns a transport that has a handler of this process answer. It holds each answer whole in memory.
func InProcess(handler http.Handler) func(*http.Request) (*http.Response, error) {
	return func(r *http.Request) (*http.Response, error) {
		got := &answer{header: http.Header{}}
		handler.ServeHTTP(got, r)
		return &http.Response{StatusCode: cmp.Or(got.status, http.StatusOK), Body: io.NopCloser(&got.body)}, nil
	}
}

// answer keeps what a handler answers.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *answer) Header() http.Header { return a.header }

func (a *answer) WriteHeader(status int) {
	a.status = cmp.Or(a.status, status)
}

func (a *answer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.body.Write(p)
}

// Flush implements http.Flusher, for answers that are streams.
func (a *answer) Flush() { a.WriteHeader(http.StatusOK) }
