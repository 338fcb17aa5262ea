package nodetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// cachedRegistry is an upstream, and a node that caches it.
type cachedRegistry struct {
	*registrytest.Registry
	t    *testing.T
	m    *Member
	name string
}

func (m *Member) addUpstream(t *testing.T, name, ttl string, options registrytest.Options) cachedRegistry {
	t.Helper()
	r := cachedRegistry{registrytest.New(t, options), t, m, name}
	upstream := map[string]any{"name": name, "url": r.URL, "ttl": ttl, "ca": r.CA, "user": options.User, "password": options.Password}
	if options.User != "" {
		upstream["repositories"] = []string{"**"}
	}
	r.operate("POST", "/upstreams", upstream)
	return r
}

func (r cachedRegistry) on(m *Member) cachedRegistry {
	r.m = m
	return r
}

func (r cachedRegistry) operate(method, path string, body any) string {
	r.t.Helper()
	var answer json.RawMessage
	if err := remote.SendAPI(r.t.Context(), r.m.Config.Home(), method, path, body, &answer); err != nil {
		r.t.Fatal(err)
	}
	return string(answer)
}

// want sends "METHOD PATH", below the upstream's prefix unless the path begins with a slash. The texts must be in header or body.
func (r cachedRegistry) want(status int, request string, texts ...string) (http.Header, []byte) {
	r.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	if path[0] != '/' {
		path = "/v2/" + r.name + "/" + path
	}
	response, body, err := r.m.Do(method, path, nil, nil)
	if err != nil {
		r.t.Fatalf("%s: %v", request, err)
	}
	all := fmt.Sprint(response.Header) + string(body)
	if response.StatusCode != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		r.t.Fatalf("%s: %s %.900q, want %d with %q", request, response.Status, all, status, texts)
	}
	return response.Header, body
}

func (r cachedRegistry) wantContent(path string, d v1.Descriptor) http.Header {
	r.t.Helper()
	header, body := r.want(200, "GET "+path)
	if Digest(body) != d.Digest.String() {
		r.t.Fatalf("%s has %s, want %s", path, Digest(body), d.Digest)
	}
	return header
}

func (r cachedRegistry) pull(repository, reference string, image registrytest.Image) {
	r.t.Helper()
	r.wantContent(repository+"/manifests/"+reference, image.Descriptor)
	for _, blob := range append([]v1.Descriptor{image.Config}, image.Layers...) {
		r.wantContent(repository+"/blobs/"+blob.Digest.String(), blob)
	}
}

func (r cachedRegistry) wantRequests(pattern string, n int) {
	r.t.Helper()
	if got := r.Count(pattern); got != n {
		r.t.Errorf("the upstream had %d requests like %q, want %d", got, pattern, n)
	}
}

func (r cachedRegistry) must(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// begin waits for the header of a blob. finish reads the rest.
func (r cachedRegistry) begin(repository string, blob v1.Descriptor) (finish func()) {
	r.t.Helper()
	response, err := http.Get(r.m.URL() + "/v2/" + r.name + "/" + repository + "/blobs/" + blob.Digest.String()) //nolint:bodyclose // finish does
	r.must(nil, err)
	return func() {
		r.t.Helper()
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); err != nil || Digest(body) != blob.Digest.String() {
			r.t.Errorf("%s from %s with %d bytes: %v", response.Status, r.m.Config.Name, len(body), err)
		}
	}
}

func TestUpstreams(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = 8 << 20 })
	c.setPolicy(`{rules: [], immutable: [{repositories: ["**"], tags: ["v*"]}], quotas: [{repositories: ["quota/**"], bytes: 100}],
		retention: [{repositories: ["retention/**"], keep: {newest: 1}}]}`)
	for _, part := range []struct {
		name string
		test func(*testing.T, cachedRegistry)
	}{
		{"parts", cachesParts},
		{"tags", followsTags},
		{"lies", servesNoLies},
		{"quota", passesOn},
		{"retention", letsGo},
		{"docker.io", knowsShortNames},
		{"limit", obeysLimits},
		{"full", passesRangesOn},
	} {
		t.Run(part.name, func(t *testing.T) { part.test(t, c.Members[0].addUpstream(t, part.name, "0", registrytest.Options{})) })
	}
	c.Eventually(FormTimeout, "no spool is left", func() error {
		return os.Remove(filepath.Join(c.Members[0].Config.Home(), "arriving"))
	})
}

func cachesParts(t *testing.T, r cachedRegistry) {
	image, other := r.Image("app", "", Bytes(1, 50_000), Bytes(2, 100), nil), r.Image("app", "", Bytes(3, 100))
	index := r.Index("app", "v1", image.Descriptor, other.Descriptor)
	signature := r.Referrer("app", index, "application/x.signature", []byte("signed"))
	large := r.Index("app", "large", slices.Repeat([]v1.Descriptor{other.Descriptor}, 700)...)
	r.want(200, "GET app/referrers/"+index.Digest.String(), signature.Digest.String())
	r.wantContent("app/manifests/v1", index)
	r.wantContent("app/manifests/large", large)
	r.wantContent("app/manifests/"+image.Digest.String(), image.Descriptor)
	for _, page := range []string{"repository?name=parts/app", "image?repository=parts/app&reference=v1", "image?repository=parts/app&reference=" + image.Digest.String()} {
		r.want(200, "GET /ui/"+page)
	}
	r.want(200, "HEAD app/blobs/"+image.Layers[0].Digest.String(), "50000")
	r.wantRequests("GET .*/blobs/", 0)
	r.wantContent("app/blobs/"+image.Layers[0].Digest.String(), image.Layers[0])
	r.m.cluster.Eventually(FormTimeout, "the other layers follow", func() error {
		_, err := r.m.node.Metadata().Blob(t.Context(), "parts/app", image.Layers[2].Digest.String())
		return err
	})
	r.pull("app", signature.Digest.String(), signature)
	r.Tag("app", "a", index.Digest)
	r.want(200, "GET app/tags/list?n=2", `["a","large"]`, "last=large")
	r.wantRequests(other.Digest.String(), 0)
	for path, unwanted := range map[string]string{"/v2/parts/app/tags/list": `"a"`, "/v2/_catalog": "parts/"} {
		if _, body, err := r.m.Do("GET", path, nil, http.Header{"User-Agent": {"atoll"}}); err != nil || strings.Contains(string(body), unwanted) {
			t.Errorf("a mirror gets %s, %v", body, err)
		}
	}

	shared := image.Layers[0].Digest.String()
	r.want(404, "GET second/blobs/"+shared)
	r.pull("second", "v1", r.Image("second", "v1", Bytes(1, 50_000)))
	r.wantRequests("GET .*/app/blobs/"+shared, 1)
	r.wantRequests("GET .*/second/blobs/"+shared, 1) // It has confirmed the 404, and the pull has sent none.

	r.Close()
	r.wantContent("app/manifests/v1", index)
	r.wantContent("app/manifests/large", large)
	r.pull("app", image.Digest.String(), image)
	r.want(200, "GET app/referrers/"+index.Digest.String(), signature.Digest.String(), "Warning")
	r.want(200, "GET app/tags/list", `["large","v1"]`, "Warning")
	r.want(502, "GET app/manifests/"+other.Digest.String(), "upstream parts")
	if status, err := r.m.Status(); err != nil || !strings.Contains(fmt.Sprint(status.Problems), "upstream parts fails") {
		t.Errorf("status %+v, %v", status, err)
	}
	r.want(403, "POST app/blobs/uploads/", "takes no pushes")
	r.operate("DELETE", "/upstreams/parts", nil)
	r.want(202, "POST app/blobs/uploads/")
	if _, catalog := r.want(200, "GET /v2/_catalog"); bytes.Contains(catalog, []byte(`"parts/`)) {
		t.Errorf("left after the removal: %s", catalog)
	}
}

// awaitTag waits until a tag is served as wanted. On a slow machine any check may take too long.
func (r cachedRegistry) awaitTag(d v1.Descriptor, warning string) {
	r.t.Helper()
	r.m.cluster.Eventually(FormTimeout, "the tag is checked", func() error {
		header, body := r.want(200, "GET app/manifests/v1")
		if got := header.Get("Warning"); Digest(body) != d.Digest.String() || !strings.Contains(got, warning) || warning == "" && got != "" {
			return fmt.Errorf("%s with warning %q, want %s with %q", Digest(body), got, d.Digest, warning)
		}
		return nil
	})
}

func followsTags(t *testing.T, r cachedRegistry) {
	first, second := r.Image("app", "v1", Bytes(1, 100)), r.Image("app", "", Bytes(2, 100))
	mend := r.On("GET", registrytest.Before(func() { r.Tag("app", "v1", second.Digest) }))
	r.pull("app", "v1", first)
	mend()
	r.awaitTag(second.Descriptor, "")
	mend = r.On("", registrytest.Status(500))
	r.awaitTag(first.Descriptor, "500") // Of the second there is only the manifest.
	mend()
	r.pull("app", second.Digest.String(), second)
	for _, status := range []int{404, 401, 429, 503} {
		mend := r.On("", registrytest.Status(status))
		r.awaitTag(second.Descriptor, http.StatusText(status))
		mend()
	}
	r.must(nil, r.m.wantMetric(`atoll_upstream_stale_total{reason="deleted",upstream="tags"} 1`))
	r.wantRequests("GET .*/manifests/sha256:", 2)
	r.wantRequests("GET .*/manifests/v1", 2) // It has confirmed the 404, and looked for an outage.

	r.Tag("app", "v1", first.Digest)
	release := make(chan struct{})
	r.On("", registrytest.Before(func() { <-release }))
	r.awaitTag(second.Descriptor, "no answer within 2s")
	close(release)
	r.awaitTag(first.Descriptor, "")

	r.Inject(t, "HEAD", registrytest.Header("Docker-Content-Digest", ""))
	r.awaitTag(r.Image("app", "v1", Bytes(3, 100)).Descriptor, "")
}

func servesNoLies(t *testing.T, r cachedRegistry) {
	image := r.Image("app", "v1", Bytes(4, 300_000))
	layer := "blobs/" + image.Layers[0].Digest.String()
	for name, fault := range map[string]registrytest.Fault{
		"corrupt": registrytest.Corrupt(), "empty": registrytest.Resize(0), "short": registrytest.Resize(100), "long": registrytest.Resize(400_000),
		"cut": registrytest.Cut(0),
	} {
		mend := r.On("GET", fault)
		for _, path := range []string{"manifests/v1", "manifests/" + image.Digest.String(), "blobs/" + image.Config.Digest.String(), layer} {
			for _, header := range []http.Header{nil, {"Range": {"bytes=0-"}}, {"Range": {"bytes=10-,0-9"}}, {"Range": {"bytes=0-5,3-9"}}} {
				if response, body, err := r.m.Do("GET", "/v2/lies/app/"+path, nil, header); err == nil && response.StatusCode != http.StatusBadGateway {
					t.Errorf("%s, %s, %v: %s with %d bytes", name, path, header, response.Status, len(body))
				}
			}
		}
		mend()
	}
	r.Inject(t, "GET", registrytest.Header("Docker-Content-Digest", Digest(nil))) // What counts is the digest of the content.
	r.Inject(t, layer, registrytest.Cut(100_000))
	if _, body, err := r.m.Do("GET", "/v2/lies/app/"+layer, nil, http.Header{"Range": {"bytes=7-"}}); err != nil || !bytes.Equal(body, Bytes(4, 300_000)[7:]) {
		t.Errorf("a range over broken connections: %d bytes, %v", len(body), err)
	}
	r.pull("app", "v1", image)
}

func passesOn(t *testing.T, r cachedRegistry) {
	image := r.Image("app", "v1", Bytes(5, 50_000), make([]byte, 5<<20)) // The second has no room on the disk.
	r.pull("app", "v1", image)
	r.must(nil, r.m.wantMetric(`atoll_upstream_not_kept_total{reason="quota",upstream="quota"} 3`))
	r.must(nil, r.m.wantMetric(`atoll_upstream_not_kept_total{reason="failed",upstream="quota"} 1`))
	r.On("", registrytest.Corrupt())
	r.want(502, "GET app/manifests/v1")
	if _, _, err := r.m.Do("GET", "/v2/quota/app/blobs/"+image.Layers[1].Digest.String(), nil, nil); err == nil {
		t.Error("a wrong blob was passed on whole")
	}
}

func letsGo(t *testing.T, r cachedRegistry) {
	old := r.Image("app", "v1", Bytes(6, 100))
	r.wantContent("app/manifests/v1", old.Descriptor)
	r.pull("app", "v2", r.Image("app", "v2", Bytes(7, 100)))
	r.operate("POST", "/retention/run?repository=retention/app", nil)
	r.m.cluster.Eventually(FormTimeout, "the older tag goes", func() error {
		tags, _, err := r.m.node.Metadata().Tags(t.Context(), "retention/app", "", 10)
		if err == nil && !slices.Equal(tags, []string{"v2"}) {
			err = fmt.Errorf("tags %q", tags)
		}
		return err
	})
	r.pull("app", "v1", old)
}

func knowsShortNames(_ *testing.T, r cachedRegistry) {
	image := r.Image("library/app", "v1", Bytes(8, 100))
	for _, name := range []string{"app", "library/app", "/v2/library/app"} {
		r.pull(name, "v1", image)
	}
	r.wantRequests("GET", 3)
	r.want(200, "HEAD /v2/library/app/manifests/"+image.Digest.String()+"?ns=docker.io")
	r.want(404, "GET /v2/library/app/manifests/v1?ns=other.example.net")
	r.m.wantStatus(404, "GET", "/v2/library/app/manifests/v1", nil, http.Header{"User-Agent": {"atoll"}})

	// A first push is not told to leave anything out. In a project, it does not depend on the upstream.
	r.Close()
	r.want(404, "HEAD /v2/library/app/blobs/"+image.Config.Digest.String())
	r.want(404, "HEAD /v2/library/app/manifests/own")
	r.want(403, "POST /v2/library/app/blobs/uploads/", "atoll project add library")
	r.want(502, "POST /v2/library/new/blobs/uploads/", "can't be asked")
	r.operate("POST", "/projects", map[string]any{"name": "library", "visibility": "public"})
	r.must(r.m.cluster.PushImage("library/app", "own", [][]byte{Bytes(8, 100)}, r.m))
	r.want(404, "GET /v2/library/app/manifests/v1")
	r.want(200, "GET /v2/library/app/manifests/v1?ns=docker.io")
	r.operate("PATCH", "/upstreams/docker.io", map[string]any{"repositories": []string{"other/*"}})
	r.pull("app", "v1", image)
	r.want(404, "GET app/manifests/v2", "not among the repositories")
}

func obeysLimits(t *testing.T, r cachedRegistry) {
	mend := r.On("manifests", registrytest.Limit(100))
	r.pull("app", "v1", r.Image("app", "v1", Bytes(9, 100)))
	mend()
	r.On("", registrytest.Status(429, "Retry-After", "600"))
	for range 2 {
		r.want(429, "GET app/manifests/v2", "Retry-After")
	}
	r.wantRequests("manifests/v2", 1)
	if list := r.operate("GET", "/upstreams", nil); !strings.Contains(list, `"pulls":100,"remaining":99,"window_seconds":21600`) || !strings.Contains(list, `"last_error":"429`) {
		t.Errorf("the list is %s", list)
	}
}

func TestUpstreamIsAskedByOneNode(t *testing.T) {
	needtest.Slow(t, "takes several nodes")
	t.Parallel()
	c := Start(t, 3)
	r := c.Members[0].addUpstream(t, "hub", "1h", registrytest.Options{})
	for _, m := range c.Members {
		r.must(m.Status()) // which has it ask all others
	}
	image := r.Image("app", "v1", Bytes(1, 300_000))
	layer, release := r.Blob("twin", "text/plain", Bytes(1, 300_000)), make(chan struct{})
	r.On("GET .*"+layer.Digest.String(), registrytest.Stall(100_000, release))
	var pulls []func()
	for _, m := range c.Members {
		r.on(m).wantContent("app/manifests/v1", image.Descriptor)
		pulls = append(pulls, r.on(m).begin("app", layer), r.on(m).begin("app", layer), r.on(m).begin("twin", layer))
	}
	close(release)
	for _, finish := range pulls {
		finish()
	}
	r.pull("app", "v1", image)
	r.wantRequests("GET", 3)
	r.wantRequests("HEAD .*/manifests/", 1)

	// The node that fetches dies in the middle.
	layer, pulls = r.Blob("app", "text/plain", Bytes(2, 300_000)), nil
	r.On(layer.Digest.String(), registrytest.Times(1, registrytest.Stall(100_000, nil)))
	ids := []string{c.Members[0].node.ID(), c.Members[1].node.ID(), c.Members[2].node.ID()}
	upstream.Rank(ids, layer.Digest.String())
	var fetcher *Member
	for _, m := range c.Members {
		if m.node.ID() == ids[0] {
			fetcher = m
		} else {
			pulls = append(pulls, r.on(m).begin("app", layer))
		}
	}
	fetcher.Crash()
	for _, finish := range pulls {
		finish()
	}
	r.wantRequests(layer.Digest.String(), 2)
}

func TestUpstreamWithLogins(t *testing.T) {
	needtest.Slow(t, "takes several nodes")
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled, cfg.Audit.File = true, audit })
	m := c.Members[0]
	c.addUser("lea", "password of lea")
	c.setPolicy(`rules: [{repositories: ["docker.io/library/**"], subjects: [anonymous], rights: [pull]}, {repositories: ["**"], subjects: ["user:lea"], rights: [admin]}]`)
	r := m.addUpstream(t, "docker.io", "1h", registrytest.Options{TLS: true, User: "ann", Password: "s3cret"})
	public, private := r.Image("library/app", "v1", Bytes(1, 100)), r.Image("ann/app", "v1", Bytes(2, 100))

	r.want(401, "GET ann/app/manifests/v1")
	r.want(401, "GET /v2/ann/app/manifests/v1?ns=docker.io")
	r.wantRequests("", 0)
	r.pull("/v2/library/app", "v1", public)
	r.pull("app", "v1", public)
	stranger := m.token("stranger", "repository:library/app:pull")
	m.wantStatus(200, "GET", "/v2/library/app/manifests/v1", nil, stranger)
	m.wantStatus(401, "GET", "/token?scope=repository:ann/app:pull", nil, http.Header{"Authorization": {basicAuth("stranger", "wrong")}})
	m.wantStatus(401, "GET", "/v2/ann/app/manifests/v1", nil, m.token("lea", "repository:library/app:pull"))
	m.wantStatus(404, "HEAD", "/v2/library/app/manifests/v1", nil, m.token("lea", "repository:library/app:pull,push"))

	m.User = url.UserPassword("lea", "password of lea")
	r.must(c.PushImage("library/own", "v1", [][]byte{Bytes(3, 100)}, m))
	r.operate("PATCH", "/upstreams/docker.io", map[string]any{"password": "old s3cret"})
	r.want(404, "GET ann/app/manifests/v1", "401 Unauthorized")
	if list := r.operate("GET", "/upstreams", nil); !strings.Contains(list, `"failing"`) || strings.Contains(list, "s3cret") {
		t.Errorf("the list is %s", list)
	}
	r.operate("PATCH", "/upstreams/docker.io", map[string]any{"password": "s3cret"})
	r.wantContent("ann/app/manifests/v1", private.Descriptor)
	for _, request := range r.Requests("") {
		if user, _, _ := request.BasicAuth(); user == "lea" {
			t.Errorf("%s has the client's login", request.URL)
		}
	}

	m.User = nil
	_, there := r.want(401, "GET /v2/library/own/manifests/v1", "repository:library/own:pull")
	r.want(401, "GET /v2/library/none/manifests/v1", "repository:library/none:pull", string(there))
	if log, err := os.ReadFile(audit); !bytes.Contains(log, []byte("upstream change")) || bytes.Count(log, []byte("wrong name or password")) != 2 || bytes.Contains(log, []byte("s3cret")) {
		t.Errorf("audit log: %v\n%s", err, log)
	}

	t.Run("backup", func(t *testing.T) {
		dir, restored := t.TempDir(), cachedRegistry{r.Registry, t, Start(t, 1).Members[0], r.name}
		before := r.Count("")
		restored.must(backupAt(dir).Backup(t.Context(), m.Config.Home(), true, false))
		summary, err := backupAt(dir).Restore(t.Context(), restored.m.Config.Home(), backup.RestoreOptions{})
		if err != nil || summary.FaultCount > 0 || summary.Tags != 3 || len(restored.m.lost()) > 0 {
			t.Fatalf("restore: %+v, %v", summary, err)
		}
		restored.pull("app", public.Digest.String(), public)
		restored.wantRequests("", before)
		restored.operate("PATCH", "/upstreams/docker.io", map[string]any{"password": "s3cret"})
		restored.pull("ann/app", "v1", private)
	})
	t.Run("page", func(t *testing.T) { managesUpstreamsOnPage(t, r) })
}
