package inprocess

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/atollregistry/atoll/gateway/access/login"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// ask returns at most limit bytes of the answer.
func ask(ctx context.Context, body io.Reader, limit int64, handler http.HandlerFunc) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, URL, body)
	if err != nil {
		return "", err
	}
	answer, err := Transport{Handler: handler, Who: login.Identity{Duty: "test"}}.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	content, err := io.ReadAll(io.LimitReader(answer.Body, limit))
	return string(content), err
}

func TestHandlerGetsSenderAndBodyAlone(t *testing.T) {
	type outer struct{}
	got, err := ask(context.WithValue(t.Context(), outer{}, 1), io.MultiReader(strings.NewReader("body")), 100, func(w http.ResponseWriter, r *http.Request) {
		if who, _ := Sender(r); who.Duty == "test" && r.ContentLength == -1 && r.Context().Value(outer{}) == nil {
			_, _ = io.Copy(w, r.Body)
		}
	})
	if got != "body" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestAnswerStreamsUntilClosed(t *testing.T) {
	got, err := ask(t.Context(), nil, 5, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "first, and more")
		<-r.Context().Done()
	})
	if got != "first" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestCutAnswerIsAnError(t *testing.T) {
	_, err := ask(t.Context(), nil, 100, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "half")
		panic(http.ErrAbortHandler)
	})
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Error(err)
	}
}

func TestCancelledRequestIsNoSuccess(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	if _, err := ask(ctx, nil, 0, func(http.ResponseWriter, *http.Request) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
