package systemtest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

const hookSecret = "known to both ends"

var anyDigest = regexp.MustCompile(`sha256:[0-9a-f]{64}`)

// hookEndpoint takes the events of the webhooks of an upgraded cluster: "load" is active all the time, and "deploy" is paused.
type hookEndpoint struct {
	// refusing has it refuse the events of "deploy".
	refusing atomic.Bool
	// got has the name of a webhook, a space and a digest, for each event with the right signature and header.
	got sync.Map
}

func (e *hookEndpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // What breaks off has the wrong signature.
	signer, name := hmac.New(sha256.New, []byte(hookSecret)), r.URL.Path[1:]
	signer.Write(body)
	signed := r.Header.Get("X-Atoll-Signature") == "sha256="+hex.EncodeToString(signer.Sum(nil))
	if !signed || r.Header.Get("X-Team") != "shop" || name == "deploy" && e.refusing.Load() {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	e.got.Store(name+" "+string(anyDigest.Find(body)), true)
}

// addHooks adds both webhooks. The endpoint refuses the events of "deploy".
func (c *releasedCluster) addHooks() *hookEndpoint {
	c.t.Helper()
	e := &hookEndpoint{}
	e.refusing.Store(true)
	server := httptest.NewServer(e)
	c.t.Cleanup(server.Close)
	both := []string{"webhook", "add", "--actions=push", "--header=X-Team=shop", "--secret-file=" + filetest.Temp(c.t, hookSecret)}
	c.operate(append(both, "deploy", server.URL+"/deploy", "--repositories="+shop)...)
	c.operate(append(both, "load", server.URL+"/load", "--repositories=team/load*", "--format=cloudevents")...)
	return e
}

// pauseWithRefusals pauses "deploy" once it has set an event aside. Later ones wait.
func (e *hookEndpoint) pauseWithRefusals(c *releasedCluster) {
	c.t.Helper()
	proctest.Eventually(c.t, proctest.ReadyTimeout, "an event is set aside", func() bool {
		var hook struct {
			SetAside int `json:"set_aside"`
		}
		must(c.t, json.Unmarshal([]byte(c.operate("webhook", "show", "deploy", "--json")), &hook))
		return hook.SetAside > 0
	})
	c.operate("webhook", "pause", "deploy")
	e.refusing.Store(false)
}

// checkResumed wants the events that "deploy" has set aside, and those that have waited.
func (e *hookEndpoint) checkResumed(c *releasedCluster, images ...libraryImage) {
	c.t.Helper()
	c.operate("webhook", "resume", "deploy")
	c.operate("webhook", "retry", "deploy")
	for _, image := range images {
		e.await(c.t, "deploy", digestOf(image.manifest))
	}
}

// await waits until a webhook has announced an image.
func (e *hookEndpoint) await(t *testing.T, name, digest string) {
	t.Helper()
	event := name + " " + digest
	proctest.Eventually(t, proctest.ReadyTimeout, "the endpoint has the event "+event, func() bool {
		_, got := e.got.Load(event)
		return got
	})
}
