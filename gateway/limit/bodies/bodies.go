// Package bodies bounds the memory of the request bodies that the API and the web UI read whole.
package bodies

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/atollregistry/atoll/gateway/limit"
)

const (
	// freeBytes is the memory that a body gets without waiting, so that logins and bans don't queue behind large bodies. A request's
	// header may take as much.
	freeBytes = 128 << 10
	// wait is how long a body waits for its memory.
	wait = 20 * time.Second
)

// CostOfManifestByte estimates the memory for parsing a manifest with many annotations.
const CostOfManifestByte = 12

// The errors of Read.
var (
	ErrTooLarge   = errors.New("the request body is too large")
	ErrIncomplete = errors.New("the request body came too slowly or broke off: send it again")
)

// Budget is the memory for bodies. Those that are still arriving have a pool of their own, so slow senders hold none for parsing.
type Budget struct{ arriving, parsing pool }

// NewBudget returns a budget of size bytes for parsing, and half as many for bodies that arrive. name says in the plural what
// they are, and busy is the error after waiting in vain.
func NewBudget(name string, size int64, busy error) *Budget {
	return &Budget{arriving: newPool("bytes of arriving "+name, size/2, busy), parsing: newPool("bytes for parsing "+name, size, busy)}
}

// Read receives a body of up to maxBytes, and reserves the memory that cost estimates for parsing it. It then replaces r.Body with
// what it has received. The caller must call release, and may do so more than once.
func (b *Budget) Read(r *http.Request, maxBytes int64, cost func([]byte) (int64, error)) (release func(), err error) {
	if r.Body == nil { // as in a request from this process
		r.Body = http.NoBody
	}
	expected := r.ContentLength
	if expected <= 0 || expected > maxBytes {
		expected = maxBytes
	}
	content, arrived, err := b.receive(r, expected)
	if err != nil {
		return nil, err
	}
	defer arrived()
	if int64(len(content)) > maxBytes {
		return nil, fmt.Errorf("%w: send at most %d bytes", ErrTooLarge, maxBytes)
	}
	needed, err := cost(content)
	if err != nil {
		return nil, err
	}
	r.Body = io.NopCloser(bytes.NewReader(content))
	return b.Reserve(r.Context(), needed)
}

// Reserve waits for size bytes of the memory for parsing.
func (b *Budget) Reserve(ctx context.Context, size int64) (release func(), err error) {
	return b.parsing.acquire(ctx, size)
}

// receive reads up to one byte more than expected. It reserves nothing until the client has sent freeBytes.
func (b *Budget) receive(r *http.Request, expected int64) (content []byte, release func(), err error) {
	body := io.LimitReader(r.Body, expected+1)
	content, err = io.ReadAll(io.LimitReader(body, freeBytes))
	if err != nil {
		return nil, nil, ErrIncomplete
	}
	if len(content) < freeBytes {
		return content, func() {}, nil
	}
	release, err = b.arriving.acquire(r.Context(), expected)
	if err != nil {
		return nil, nil, err
	}
	content, err = io.ReadAll(io.MultiReader(bytes.NewReader(content), body))
	if err != nil {
		release()
		return nil, nil, ErrIncomplete
	}
	return content, release, nil
}

type pool struct {
	limiter *limit.Limiter
	// most is what one body reserves at most. The largest go one at a time, and leave room for the others.
	most int64
}

func newPool(name string, size int64, busy error) pool {
	return pool{limiter: limit.NewNamed(name, size, wait, busy, limit.Metrics{}), most: size * 3 / 5}
}

func (p pool) acquire(ctx context.Context, size int64) (release func(), err error) {
	if size <= freeBytes {
		return func() {}, nil
	}
	release, err = p.limiter.Acquire(ctx, min(size, p.most))
	if err != nil {
		return nil, err
	}
	return sync.OnceFunc(release), nil
}
