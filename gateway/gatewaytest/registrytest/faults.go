package registrytest

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
)

// Fault answers a request in the registry's place. next gives the right answer.
type Fault func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc)

type rule struct {
	pattern *regexp.Regexp
	fault   Fault
}

// On has a fault answer the requests whose "METHOD /path" matches a regular expression, until mend is called.
func (r *Registry) On(pattern string, fault Fault) (mend func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := &rule{regexp.MustCompile(pattern), fault}
	r.rules = append(r.rules, added)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.rules = slices.DeleteFunc(r.rules, func(other *rule) bool { return other == added })
	}
}

// Inject is On for a fault that leaves no sign in the result. The test fails at its end if the fault has met no request.
func (r *Registry) Inject(t testing.TB, pattern string, fault Fault) (mend func()) {
	t.Helper()
	var met atomic.Bool
	t.Cleanup(func() {
		if !met.Load() {
			t.Errorf("no request has met the fault at %q: correct the pattern", pattern)
		}
	})
	return r.On(pattern, func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		met.Store(true)
		fault(w, q, next)
	})
}

// Times limits a fault to the first n requests.
func Times(n int, fault Fault) Fault {
	var seen atomic.Int64
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		if seen.Add(1) > int64(n) {
			next(w, q)
			return
		}
		fault(w, q, next)
	}
}

// Before calls do, which may wait or change tags, and then answers rightly.
func Before(do func()) Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		do()
		next(w, q)
	}
}

// Status answers with a status, and headers as pairs of name and value.
func Status(status int, headers ...string) Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
		for pair := range slices.Chunk(headers, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
	}
}

// Limit allows n GETs and then answers them with 429, with Docker Hub's headers. HEAD is free.
func Limit(n int) Fault {
	var used atomic.Int64
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		over := q.Method == http.MethodGet && used.Add(1) > int64(n)
		w.Header().Set("Ratelimit-Limit", strconv.Itoa(n)+";w=21600")
		w.Header().Set("Ratelimit-Remaining", strconv.Itoa(max(0, n-int(used.Load())))+";w=21600")
		if over {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		next(w, q)
	}
}

// Hang never answers.
func Hang() Fault {
	return func(_ http.ResponseWriter, q *http.Request, _ http.HandlerFunc) { <-q.Context().Done() }
}

// Stall sends so many bytes of the body, and the rest once release is closed; never if it is nil.
func Stall(after int, release <-chan struct{}) Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		rest := begin(w, record(w, q, next), after)
		select {
		case <-release:
			_, _ = w.Write(rest)
		case <-q.Context().Done():
		}
	}
}

// Cut ends the connection after so many bytes of the body.
func Cut(after int) Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		begin(w, record(w, q, next), after)
		panic(http.ErrAbortHandler)
	}
}

// Corrupt changes a bit in the middle of the body, under the right digest and size.
func Corrupt() Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		answer := record(w, q, next)
		if body := answer.Body.Bytes(); len(body) > 0 {
			body[len(body)/2] ^= 1
		}
		begin(w, answer, answer.Body.Len())
	}
}

// Resize cuts or pads the body to a size, and says that this is the whole.
func Resize(size int) Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		answer := record(w, q, next)
		answer.Body.Write(make([]byte, max(0, size-answer.Body.Len())))
		w.Header().Set("Content-Length", strconv.Itoa(size))
		begin(w, answer, size)
	}
}

// Header replaces a header of the right answer, like Docker-Content-Digest. An empty value removes it.
func Header(name, value string) Fault {
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		answer := record(w, q, next)
		if w.Header().Set(name, value); value == "" {
			w.Header().Del(name)
		}
		begin(w, answer, answer.Body.Len())
	}
}

// record returns the right answer, and gives w its headers.
func record(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	next(answer, q)
	maps.Copy(w.Header(), answer.Header())
	return answer
}

// begin sends an answer up to n bytes of its body.
func begin(w http.ResponseWriter, answer *httptest.ResponseRecorder, n int) (rest []byte) {
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Next(n))
	_ = http.NewResponseController(w).Flush()
	return answer.Body.Bytes()
}
