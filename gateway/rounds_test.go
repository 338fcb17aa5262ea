package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// countedLog counts read indexes. It takes no commands.
type countedLog struct {
	metadata.Log
	rounds int
}

func (l *countedLog) ReadIndex(context.Context) error {
	l.rounds++
	return nil
}

// askingAccounts and askingMetadata have a real store decide whether a read takes a round.
type askingAccounts struct {
	*memoryAccounts
	store *metadata.Store
}

func (a askingAccounts) CatchUp(ctx context.Context) error { return a.store.CatchUp(ctx) }

type askingMetadata struct {
	Metadata
	store *metadata.Store
}

func (m askingMetadata) NewUpload(ctx context.Context, repository, owner string, limit int) (string, error) {
	if err := m.store.CatchUp(ctx); err != nil {
		return "", err
	}
	return m.Metadata.NewUpload(ctx, repository, owner, limit)
}

func (m askingMetadata) Upload(ctx context.Context, repository, id, owner string) (*proto.Upload, error) {
	if err := m.store.CatchUp(ctx); err != nil {
		return nil, err
	}
	return m.Metadata.Upload(ctx, repository, id, owner)
}

// One read index covers both the rights and the upload.
func TestStepsOfAnUploadTakeOneRound(t *testing.T) {
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer machine.Close()
	log := &countedLog{}
	store := metadata.NewStore(machine, log, metadata.StoreConfig{})
	accounts := askingAccounts{newMemoryAccounts(t, testPolicy), store}
	accounts.addUser(t, "alice", "password of alice", "team-a")
	handler := New(Config{Logger: zerolog.Nop(), Auth: &AuthConfig{Accounts: accounts}}, askingMetadata{newMemoryMetadata(), store}, newMemoryBlobs())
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

// laggingMetadata shows an old record of an upload, once.
type laggingMetadata struct {
	Metadata
	old *proto.Upload
}

func (m *laggingMetadata) Upload(ctx context.Context, repository, id, owner string) (*proto.Upload, error) {
	if old := m.old; old != nil {
		m.old = nil
		return old, nil
	}
	return m.Metadata.Upload(ctx, repository, id, owner)
}

// A node that is one chunk behind answers the last step of an upload as the others do.
func TestWrongGuessChangesNoAnswer(t *testing.T) {
	for name, test := range map[string]struct {
		chunks  [2]string
		content string
		status  int
	}{
		"the digest of both chunks":     {[2]string{"one", "two"}, "onetwo", http.StatusCreated},
		"the digest of the first chunk": {[2]string{"one", "two"}, "one", http.StatusBadRequest},
		"a chunk that was sent again":   {[2]string{"one", "one"}, "one", http.StatusCreated},
	} {
		records := &laggingMetadata{Metadata: newMemoryMetadata()}
		handler := New(Config{}, records, newMemoryBlobs())
		step := func(method, target, body string, status int) http.Header {
			response := httptest.NewRecorder()
			handler.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body)))
			if response.Code != status {
				t.Fatalf("%s: %s: status %d, want %d: %s", name, method, response.Code, status, response.Body)
			}
			return response.Header()
		}
		begun := step(http.MethodPost, "/v2/app/blobs/uploads/", "", http.StatusAccepted)
		location := begun.Get("Location")
		step(http.MethodPatch, location, test.chunks[0], http.StatusAccepted)
		old, err := records.Upload(t.Context(), "app", begun.Get("Docker-Upload-UUID"), "")
		if err != nil {
			t.Fatal(err)
		}
		location = step(http.MethodPatch, location, test.chunks[1], http.StatusAccepted).Get("Location")
		records.old = old
		step(http.MethodPut, location+"&digest="+reference.DigestOf(reference.SHA256, []byte(test.content)), "", test.status)
	}
}

// A node that has not heard of an upload's end answers its last step as the others do, and makes no blob of it.
func TestGuessMeetsAnEndedUpload(t *testing.T) {
	digestOf := func(content string) string { return reference.DigestOf(reference.SHA256, []byte(content)) }
	for name, test := range map[string]struct {
		method, query, body string // what ends the upload
		put, head           int
	}{
		"cancelled":                {http.MethodDelete, "", "", http.StatusNotFound, http.StatusNotFound},
		"finished":                 {http.MethodPut, "&digest=" + digestOf("one"), "", http.StatusCreated, http.StatusOK},
		"finished with more bytes": {http.MethodPut, "&digest=" + digestOf("onetwo"), "two", http.StatusNotFound, http.StatusNotFound},
	} {
		for _, lags := range []bool{false, true} {
			records := &laggingMetadata{Metadata: newMemoryMetadata()}
			handler := New(Config{}, records, newMemoryBlobs())
			step := func(method, target, body string) *httptest.ResponseRecorder {
				response := httptest.NewRecorder()
				handler.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body)))
				return response
			}
			begun := step(http.MethodPost, "/v2/app/blobs/uploads/", "").Header()
			location := step(http.MethodPatch, begun.Get("Location"), "one").Header().Get("Location")
			old, err := records.Upload(t.Context(), "app", begun.Get("Docker-Upload-UUID"), "")
			if err != nil {
				t.Fatal(err)
			}
			if ended := step(test.method, location+test.query, test.body); ended.Code >= http.StatusMultipleChoices {
				t.Fatalf("%s: %s: status %d: %s", name, test.method, ended.Code, ended.Body)
			}
			if lags {
				records.old = old
			}
			put, head := step(http.MethodPut, location+"&digest="+digestOf("one"), ""), step(http.MethodHead, "/v2/app/blobs/"+digestOf("one"), "")
			if put.Code != test.put || head.Code != test.head {
				t.Errorf("%s, lagging %v: PUT has status %d and HEAD %d, want %d and %d: %s", name, lags, put.Code, head.Code, test.put, test.head, put.Body)
			}
		}
	}
}
