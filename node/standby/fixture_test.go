package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// world has clusters of one node with real states, which reach each other without a network, in virtual time.
type world struct {
	*testing.T
	main, second *cluster
	token        string
	// hosts has a *cluster for each name that answers, and held has the digests of the blobs that don't arrive.
	hosts, held sync.Map
	// cuts has the links that are down.
	cuts sync.Map
	// panicsAt, if set, is a part of the paths whose requests panic.
	panicsAt  atomic.Pointer[string]
	sentBytes atomic.Int64
}

type cluster struct {
	*storetest.Registry
	host string
	site *Site
	stop func()
}

func run(t *testing.T, test func(*world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t}
		w.main, w.second = w.start("main", "main"), w.start("second", "second")
		token, err := w.main.site.addToken(t.Context(), "pair")
		w.main.Must(err)
		w.token = token.Token
		w.main.Must(w.main.Store.ChangeSettings(w.Context(), func(s *proto.Settings) { s.HistoryMs = new(time.Hour.Milliseconds()) }))
		test(w)
	})
}

func (w *world) start(host, id string) *cluster {
	c := &cluster{Registry: storetest.Open(w.T), host: host}
	c.Must(c.Store.InitCluster(w.Context(), id))
	keyID, key := seal.NewKeyLine()
	c.Must(c.Store.SealKeys().Load(key))
	c.Must(c.Store.PutSealing(w.Context(), &proto.Sealing{KeyId: keyID}, c.Store.LocalNodes()))
	c.site = &Site{
		Store: c.Store, Blobs: c, NodeURL: "https://" + host,
		Connect: func(_, _ string) (*http.Client, error) { return &http.Client{Transport: uplink{w, c.host}}, nil },
		AdoptCA: func(context.Context, *proto.RegistryCertificate) error { return nil },
	}
	c.Store.ForwardUse(c.site.ForwardUse)
	c.stop = loop.Start(w.Context(), c.site.Lead)
	w.Cleanup(func() { c.stop() })
	w.hosts.Store(host, c)
	return c
}

func (w *world) newLeader(c *cluster) {
	c.stop()
	c.stop = loop.Start(w.Context(), c.site.Lead)
}

// uplink carries the requests of one host.
type uplink struct {
	*world
	from string
}

func linkOf(one, other string) string { return min(one, other) + " " + max(one, other) }

// RoundTrip takes 100 ms, and breaks each blob after 1,000 bytes.
func (w uplink) RoundTrip(r *http.Request) (*http.Response, error) {
	if part := w.panicsAt.Load(); part != nil && strings.Contains(r.URL.Path, *part) {
		panic("an odd answer")
	}
	blob, isBlob := strings.CutPrefix(path.Dir(r.URL.Path), pathBlobs)
	for held := true; held; _, held = w.held.Load(blob) {
		if err := loop.Sleep(r.Context(), 100*time.Millisecond); err != nil {
			return nil, err
		}
	}
	host, found := w.hosts.Load(r.URL.Host)
	if _, isCut := w.cuts.Load(linkOf(w.from, r.URL.Host)); !found || isCut {
		return nil, errors.New("no route to host")
	}
	answer := httptest.NewRecorder()
	host.(*cluster).site.Serve(http.NotFoundHandler()).ServeHTTP(answer, r)
	if isBlob {
		answer.Body.Truncate(min(answer.Body.Len(), 1000))
	}
	w.sentBytes.Add(int64(answer.Body.Len()))
	return answer.Result(), nil
}

func (c *cluster) WriteManifest(_ context.Context, content []byte) ([]*proto.Extent, error) {
	return c.Extents(content), nil
}

func (c *cluster) Write(ctx context.Context, records *metadata.Store, repository, name string, content io.Reader) error {
	all, err := io.ReadAll(content)
	d := v1.Descriptor{Digest: digest.FromBytes(all)}
	if err != nil || d.Digest.String() != name {
		return cmp.Or(err, errors.New("wrong content"))
	}
	return records.CommitBlob(ctx, &proto.CommitBlob{Repository: repository, Digest: name, Size: uint64(len(all)), Extents: c.Extents(all)})
}

func (w *world) follow(c *cluster, host string, force bool) error {
	_, err := c.site.follow(w.Context(), standbys.PrimaryToFollow{URL: "https://" + host, Token: w.token, Force: force})
	return err
}

// pair makes the second cluster a standby that has everything.
func (w *world) pair() {
	w.Helper()
	w.second.Must(w.follow(w.second, "main", false))
	w.awaitEqual(w.main, w.second)
}

func (c *cluster) status() standbys.SiteStatus {
	status, err := c.site.status()
	c.Must(err)
	return status
}

func (c *cluster) own() standbys.Standby { return c.status().Standbys[0] }

func (c *cluster) problems() []string {
	problems, _, err := c.site.Problems(context.Background())
	c.Must(err)
	return problems
}

func (w *world) within(limit time.Duration, what string, done func() bool) {
	w.Helper()
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > limit {
			status, _ := w.second.site.status()
			w.Fatalf("not within %s: %s; the second cluster says %+v", limit, what, status)
		}
	}
}

// awaitEqual waits until a standby says that it has everything, and checks that.
func (w *world) awaitEqual(primary, standby *cluster) {
	w.Helper()
	mark := primary.Store.LocalLogIndex()
	w.within(5*time.Minute, "the standby is complete", func() bool { return standby.own().CompleteIndex >= mark })
	for _, kind := range metadata.FollowedKinds() {
		own, err := standby.Store.LocalRangeHashes(kind.Name, nil)
		standby.Must(err)
		answer, err := primary.Store.Records(w.Context(), &proto.RecordsQuery{Compare: own})
		primary.Must(err)
		if len(answer.GetListings()) > 0 && !kind.Drifts {
			lacking, extra, _ := standby.Store.LocalDifference(kind.Name, answer.GetListings()[0])
			w.Fatalf("the standby lacks %v, and has too much: %v", lacking, extra)
		}
	}
}

func (c *cluster) has(repository, tag string) bool {
	_, err := c.Store.ManifestByTag(context.Background(), repository, tag)
	return err == nil
}

func (c *cluster) inHistory(repository string) int {
	deleted, _, err := c.Store.DeletedImages(context.Background(), repository, "", 100)
	c.Must(err)
	return len(deleted)
}

// forgetFeed has the effect of a restart: the feed runs only while there is a token.
func (w *world) forgetFeed() {
	token, reports := w.main.Store.LocalStandbyTokens()[0], w.main.Store.LocalStandbyReports()
	w.main.Must(w.main.Store.DeleteStandbyToken(w.Context(), token.GetName()))
	w.main.Must(w.main.Store.PutStandbyToken(w.Context(), token))
	for _, report := range reports {
		w.main.Must(w.main.Store.PutStandbyReport(w.Context(), report))
	}
}

func (w *world) says(got any, want string) {
	w.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		w.Errorf("got %v, want %q", got, want)
	}
}
