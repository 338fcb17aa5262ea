package systemtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// addWebhook adds a webhook whose requests go to a handler.
func (c *devCluster) addWebhook(name string, handler http.Handler, flags ...string) {
	c.t.Helper()
	server := httptest.NewServer(handler)
	c.t.Cleanup(func() {
		server.Listener.Close()
		server.CloseClientConnections()
	})
	c.webhook(append([]string{"add", name, server.URL + "/hook"}, flags...)...)
}

func (c *devCluster) webhook(args ...string) string {
	c.t.Helper()
	return command(c.t, append([]string{program(c.t, "atoll"), "webhook", args[0], "--data=" + c.dir}, args[1:]...)...)
}

// envelopes keeps what it is sent, without white space, and without the values that no two registries share.
type envelopes struct {
	mu  sync.Mutex
	all []string
}

var ownValues = regexp.MustCompile(`"(id|timestamp|addr|instanceID)":"[^"]+"|127\.0\.0\.1:\d+`)

func (e *envelopes) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	compact, _ := json.Marshal(json.RawMessage(body))
	text := r.Header.Get("Content-Type") + " " + ownValues.ReplaceAllString(string(compact), "<$1>")
	if strings.Contains(text, `"HEAD"`) || strings.Contains(text, "/blobs/") && !strings.Contains(text, `"mount"`) {
		return // atoll has no such events
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = append(e.all, text)
}

func (e *envelopes) sorted() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(e.all)))
}

// TestWebhookLikeDockerRegistry has a client do the same with both, and compares the bytes that their endpoints get.
func TestWebhookLikeDockerRegistry(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker-registry")
	var theirs, ours envelopes
	endpoint := httptest.NewServer(&theirs)
	defer endpoint.Close()
	reference := startReference(t, fmt.Sprintf("notifications: {endpoints: [{name: test, url: %q, timeout: 30s}]}", endpoint.URL))
	c := startDev(t, filepath.Join(t.TempDir(), "data"), "--nodes=1")
	c.addWebhook("test", &ours, "--actions=push,pull,mount,delete")
	image := makeImage(t, 1000)
	for _, host := range []string{withoutScheme(reference), c.host("")} {
		cranePush(t, host, "app:v1", image)
		command(t, program(t, "crane"), "copy", host+"/app:v1", host+"/copy:v1")
		command(t, program(t, "crane"), "delete", host+"/copy@"+craneDigest(t, host, "copy:v1"))
	}
	const events = 7 // two pushes, a pull, two mounts, and the deletions of a tag and a manifest
	proctest.Eventually(t, proctest.ReadyTimeout, "all events are there", func() bool { return len(theirs.sorted()) >= events && len(ours.sorted()) >= events })
	if got, want := strings.Join(ours.sorted(), "\n"), strings.Join(theirs.sorted(), "\n"); got != want {
		t.Errorf("atoll sends\n%s\ndocker-registry sends\n%s", got, want)
	}
}

// TestReceiverOfTheManual runs the receiver in docs/webhooks.md.
func TestReceiverOfTheManual(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "python3")
	page := filetest.Read(t, "../../../docs/webhooks.md")
	port, secret := proctest.FreePort(t), filepath.Join(t.TempDir(), "secret")
	script := regexp.MustCompile("(?s)```python\n(.*?)```").FindStringSubmatch(page)[1]
	script = strings.Replace(script, `"", 8080`, fmt.Sprint(`"127.0.0.1", `, port), 1)
	receiver, out := exec.CommandContext(t.Context(), "python3", "-c", script), &filetest.Log{}
	receiver.Env, receiver.Stdout = append(os.Environ(), "SECRET=s3cret"), out
	if err := errors.Join(os.WriteFile(secret, []byte("s3cret\r\n"), 0o600), receiver.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = receiver.Wait() }) // it was killed
	c, url := startDev(t, filepath.Join(t.TempDir(), "data"), "--nodes=1"), fmt.Sprint("http://127.0.0.1:", port)
	c.webhook("add", "signed", url, "--actions=tag", "--secret-file="+secret)
	c.webhook("add", "unsigned", url)
	cranePush(t, c.host(""), "team/app:1.2", makeImage(t, 1000))
	proctest.Eventually(t, proctest.ReadyTimeout, "the receiver prints the image, and refuses what is not signed", func() bool {
		return strings.Contains(c.webhook("show", "unsigned"), "401 Unauthorized") && out.String() == c.host("")+"/team/app:1.2\n"
	})
}
