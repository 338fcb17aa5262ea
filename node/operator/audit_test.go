package operator

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Whatever an operator does with the cluster's keys and members is written down, and keys
// are not changed while it can't be.
func TestOperatorIsAudited(t *testing.T) {
	m := membertest.Found(t, identity.IssuedLifetime)
	folder := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(folder, "audit.log")
	audit, err := audit.Open(file, "n1", zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer audit.Close()
	a := &Operations{
		Audit: audit, Log: zerolog.Nop(), Store: m.Store,
		Machine: m.Log.Machine,
		Peers:   peers.New(m.Folder.Identity.ID, nil, m.Store.LocalNodes, zerolog.Nop()),
	}
	handler := socketOf(a)
	ask := func(method, path string) int {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(method, path, nil))
		return answer.Code
	}
	ask(http.MethodPost, api.Prefix+"/keys/rotate")
	ask(http.MethodGet, "/backup")
	ask(http.MethodPost, api.Prefix+"/remove?node=n7&force=true")
	written := filetest.ReadBytes(t, file)
	for _, event := range []string{"keys rotate", "backup", "node remove"} {
		if strings.Count(string(written), `"event":"`+event+`"`) != 1 {
			t.Errorf("%q is not written down once: %s", event, written)
		}
	}

	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	ask(http.MethodGet, "/backup") // finds out that it can't be written down
	for _, path := range []string{"/keys/rotate", "/ca/rotate", "/tokens?ttl=1h&uses=1"} {
		before := m.Log.Count()
		if got := ask(http.MethodPost, api.Prefix+path); got != http.StatusConflict || m.Log.Count() != before {
			t.Errorf("%s while nothing can be written down: status %d, %d proposals", path, got, m.Log.Count()-before)
		}
	}
}

// The logs say of an operation what has come of it, not that it was answered.
func TestAuditSaysWhatWasRefused(t *testing.T) {
	late := trail.AfterChange(errors.New("not yet out of the Raft group"))
	for name, test := range map[string]struct {
		removal *cluster.Removal
		err     error
		want    string
	}{
		"done":              {&cluster.Removal{Removed: true}, nil, `"result":"ok"`},
		"done, group later": {&cluster.Removal{Removed: true}, late, `"result":"ok"`},
		"refused":           {&cluster.Removal{Refusal: "n2 is alive"}, nil, `"result":"failed"`},
		"no such node":      {nil, socket.Refusal("no node"), `"result":"failed"`},
		"no answer":         {nil, fmt.Errorf("remove: %w", metadata.ErrOutcomeUnknown), `"result":"unknown"`},
	} {
		file := filepath.Join(t.TempDir(), "audit.log")
		audit, err := audit.Open(file, "n1", zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		var own bytes.Buffer
		a := &trail.Trail{Audit: audit, Log: zerolog.New(&own)}
		a.RecordChange(t.Context(), "node remove", "n2", "", outcomeOf(test.removal, test.err))
		written, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(written), test.want) {
			t.Errorf("%s: written down is %s, %v", name, written, err)
		}
		if name == "refused" && !strings.Contains(string(written), `"reason":"n2 is alive"`) {
			t.Errorf("the reason is missing: %s", written)
		}
		if done := strings.Contains(own.String(), `"done":true`); done != strings.Contains(test.want, "ok") {
			t.Errorf("%s: the node's log has %s", name, own.String())
		}
		if err := audit.Close(); err != nil {
			t.Error(err)
		}
	}
}
