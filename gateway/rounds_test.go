package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
)

// countedLog counts read indexes.
type countedLog struct {
	metadata.Log
	rounds int
}

func (l *countedLog) ReadIndex(context.Context) error {
	l.rounds++
	return nil
}

// askingAccounts has a real store decide whether a read takes a round.
type askingAccounts struct {
	*memoryAccounts
	store *metadata.Store
}

func (a askingAccounts) CatchUp(ctx context.Context) error { return a.store.CatchUp(ctx) }

// One read index covers both the rights and the upload.
func TestStepsOfAnUploadTakeOneRound(t *testing.T) {
	state := storetest.Open(t)
	log := &countedLog{Log: state.Log}
	store := metadata.NewStore(state.Log.Machine, log, metadata.StoreConfig{})
	accounts := askingAccounts{newMemoryAccounts(t, testPolicy), store}
	accounts.addUser(t, "alice", "password of alice", "team-a")
	handler := New(Config{Logger: zerolog.Nop(), Auth: &login.AuthConfig{Accounts: accounts}}, store, newMemoryBlobs())
	step := func(method, target, body string, status int) (location string) {
		request, response := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body)), httptest.NewRecorder()
		user("alice")(request)
		log.rounds = 0
		handler.ServeHTTP(response, request)
		if response.Code != status || log.rounds != 1 {
			t.Fatalf("%s: status %d after %d rounds, want %d after one", method, response.Code, log.rounds, status)
		}
		return response.Header().Get("Location")
	}
	location := step(http.MethodPost, "/v2/a/app/blobs/uploads/", "", http.StatusAccepted)
	location = step(http.MethodPatch, location, "layer", http.StatusAccepted)
	step(http.MethodPut, location+"&digest="+reference.DigestOf(reference.SHA256, []byte("layer")), "", http.StatusCreated)
}
