package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestEveryPutHasANewManifest(t *testing.T) {
	var seen sync.Map
	fake, urls := newFake(t, 1)
	fake.before = func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, "/manifests/") {
			return false
		}
		body, err := io.ReadAll(r.Body)
		if _, again := seen.LoadOrStore(string(body), true); again || err != nil || !json.Valid(body) {
			t.Errorf("%s is no new manifest: %v", body, err)
		}
		w.WriteHeader(http.StatusCreated)
		return true
	}
	if done, _ := runBench(t, testConfig("put-tag", Registry{Name: "fake", URLs: urls})).Counts(); done != 24 {
		t.Errorf("%d manifests were put", done)
	}
}

func TestRegistryThatIsSetUpAnewGetsANewLogin(t *testing.T) {
	var key atomic.Int64
	fake, urls := newFake(t, 1)
	fake.before = func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/token":
			fmt.Fprintf(w, `{"token":"%d"}`, key.Load())
		case r.Header.Get("Authorization") == fmt.Sprint("Bearer ", key.Load()):
			return false
		default:
			w.Header().Set("WWW-Authenticate", `Bearer realm="`+urls[0]+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
		return true
	}
	newKey := func(context.Context) error { key.Add(1); return nil }
	if _, failed := runBench(t, testConfig("push-put", Registry{Name: "fake", URLs: urls, BeforeTurn: newKey})).Counts(); failed > 0 {
		t.Errorf("%d pushes failed", failed)
	}
}

func TestOwnOperationIsObservedWhileItRuns(t *testing.T) {
	_, urls := newFake(t, 1)
	running := make(chan struct{})
	var failure error
	config := testConfig("mine", Registry{Name: "fake", URLs: urls, Observe: func(context.Context) error { <-running; return failure }})
	config.Count = 1
	config.Operation = func(ctx context.Context, _ Registry) (int64, error) {
		select {
		case running <- struct{}{}:
			return 7, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	if report := runBench(t, config); report.Workload != "mine" || report.Registries[0].Turns[1].Bytes != 7 {
		t.Errorf("the report is %+v", report)
	}
	failure = errors.New("no profile")
	if _, err := Run(t.Context(), config); !errors.Is(err, failure) {
		t.Errorf("with an observer that fails: %v", err)
	}
}
