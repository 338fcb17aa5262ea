package bodies

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

const maxBytes = 1 << 20

var errBusy = errors.New("busy")

func read(b *Budget, body io.Reader) (release func(), err error) {
	cost := func(content []byte) (int64, error) { return 100 * int64(len(content)), nil }
	return b.Read(httptest.NewRequest(http.MethodPost, "/", body), maxBytes, cost)
}

func wantRead(t *testing.T, b *Budget, size int, want error) (release func()) {
	t.Helper()
	release, err := read(b, strings.NewReader(strings.Repeat("a", size)))
	if !errors.Is(err, want) {
		t.Fatalf("a body of %d bytes: %v, want %v", size, err, want)
	}
	return release
}

func TestBodiesWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget("bodies", 3_000_000, errBusy)
		wantRead(t, b, maxBytes+1, ErrTooLarge)
		release := wantRead(t, b, maxBytes, nil)
		wantRead(t, b, maxBytes, errBusy)
		wantRead(t, b, 10_000, nil)
		wantRead(t, b, 10_000, errBusy)
		wantRead(t, b, 1000, nil)
		release()
		wantRead(t, b, maxBytes, nil)
	})
}

func TestSlowSenderHoldsNoMemoryForParsing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget("bodies", 3_000_000, errBusy)
		body, sender := io.Pipe()
		result := make(chan error)
		go func() {
			_, err := read(b, body)
			result <- err
		}()
		if _, err := sender.Write(make([]byte, maxBytes-1)); err != nil {
			t.Fatal(err)
		}
		wantRead(t, b, maxBytes, errBusy)
		if taken := b.parsing.limiter.Taken(); taken != 0 {
			t.Errorf("%v of the memory for parsing is taken", taken)
		}
		sender.CloseWithError(io.ErrUnexpectedEOF)
		if err := <-result; !errors.Is(err, ErrIncomplete) {
			t.Errorf("a broken body: %v", err)
		}
		wantRead(t, b, maxBytes, nil)
	})
}
