package main

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

const edgeRights = `rules:
- {repositories: ["**"], subjects: ["robot:ci"], rights: [push, delete, operate]}
- {repositories: ["team/**"], subjects: ["robot:kubelet"], rights: [pull]}
- {repositories: ["other/**"], subjects: ["robot:other"], rights: [pull]}
`

// edgeSite is a site with robots, and with a balancer for edges that terminates TLS and sends each request to the next node.
type edgeSite struct {
	*gatedSite
	balancer *httptest.Server
	// While cut is set the balancer breaks all connections, and while frozen is it answers nothing.
	cut, frozen atomic.Bool
	turn        atomic.Uint64
	// fault sees each request first, and reports whether it has answered it.
	fault atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

func startEdgeSite(t *testing.T, nodes int, configure ...func(*settings.Config)) *edgeSite {
	s := &edgeSite{gatedSite: &gatedSite{startSite(t, nodes, append(configure, enableLogins)...), t.TempDir(), map[string]string{}}}
	for _, name := range []string{"ci", "other", "kubelet"} {
		s.secrets[name] = s.atoll("robot add " + name)
	}
	for _, m := range s.Members {
		m.User = url.UserPassword("ci", s.secrets["ci"])
	}
	s.policy(edgeRights)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: s.Members[s.turn.Add(1)%uint64(nodes)].Config.Registry.Listen})
		},
		Transport:    &http.Transport{DisableKeepAlives: true},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	s.balancer = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.frozen.Load() {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		if s.cut.Load() {
			panic(http.ErrAbortHandler)
		}
		if fault := s.fault.Load(); fault == nil || !(*fault)(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.balancer.Close)
	s.write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.balancer.Certificate().Raw})))
	s.newToken()
	return s
}

func (s *edgeSite) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *edgeSite) newToken() { s.write("token", s.atoll("edge token --group gpu")+" \r\n\r\n") }

func (s *edgeSite) setCut(cut bool) {
	s.cut.Store(cut)
	s.frozen.Store(false)
	s.balancer.CloseClientConnections()
}

// edgeImage has the paths of an image's parts below /v2/, and the bytes of its layer.
type edgeImage struct {
	digest, tag, manifest, blob string
	layer                       []byte
}

func (s *edgeSite) image(repository, tag string) edgeImage {
	return s.imageOf(repository, tag, nodetest.Bytes(s.layers.Add(1), layerBytes))
}

func (s *edgeSite) imageOf(repository, tag string, layer []byte) edgeImage {
	digest, err := s.PushImage(repository, tag, [][]byte{layer}, s.Members...)
	if err != nil {
		s.t.Fatal(err)
	}
	return edgeImage{digest, repository + "/manifests/" + tag, repository + "/manifests/" + digest, repository + "/blobs/" + nodetest.Digest(layer), layer}
}

type testEdge struct {
	s       *edgeSite
	cfg     edge.Config
	address string
	log     filetest.Log
	stop    func()
	ended   chan struct{}
	err     error
}

func (s *edgeSite) newEdge(name string) *testEdge {
	e := &testEdge{s: s, cfg: edge.Config{
		Join: []string{s.balancer.URL}, CAFile: filepath.Join(s.dir, "ca.crt"), TokenFile: filepath.Join(s.dir, "token"),
		Data: s.t.TempDir(), MaxBytes: 16 << 20, Name: name, Platform: "linux/amd64", Listen: "127.0.0.1:0", PeerListen: "127.0.0.1:0",
	}}
	e.cfg.Log = zerolog.New(&e.log)
	s.t.Cleanup(func() {
		if e.stop(); s.t.Failed() {
			s.t.Logf("edge %s: %v\n%s", name, e.err, &e.log)
		}
	})
	return e
}

func (e *testEdge) launch() *testEdge {
	ctx, cancel := context.WithCancel(context.Background())
	listening := make(chan string, 1)
	e.ended, e.cfg.Listening = make(chan struct{}), func(a net.Addr) { listening <- a.String() }
	e.stop = func() { cancel(); <-e.ended }
	go func() { e.err = edge.Run(ctx, e.cfg); close(e.ended) }()
	select {
	case e.address = <-listening:
	case <-e.ended:
	}
	return e
}

func (e *testEdge) start() *testEdge {
	e.s.t.Helper()
	e.launch().s.await("the edge is ready", func() bool { return proctest.HTTPStatus(e.s.t, "http://"+e.address+"/readyz") == http.StatusOK })
	return e
}

func (e *testEdge) isRefused(says string) {
	e.s.t.Helper()
	select {
	case <-e.ended:
		e.s.has("the edge's end", fmt.Sprint("status ", exitCode(e.err), " ", e.err), "status 3", says)
	case <-time.After(nodetest.FormTimeout):
		e.s.t.Fatal("the edge goes on")
	}
}

// send returns the status, the header and the body of the answer to a robot, or to nobody.
func (e *testEdge) send(robot, method, path string, header ...string) string {
	r, err := http.NewRequest(method, "http://"+e.address+"/v2/"+path, nil)
	if err != nil {
		return err.Error()
	}
	if r.Close = true; robot != "" {
		r.SetBasicAuth(robot, e.s.secrets[robot])
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body) // The digest tells.
	if answer.Header.Get("Content-Type") == "application/octet-stream" {
		body = []byte(bytesOf(body))
	}
	return fmt.Sprintf("status %d %v %s", answer.StatusCode, answer.Header, body)
}

func bytesOf(content []byte) string { return "bytes of " + nodetest.Digest(content) }

func (e *testEdge) get(robot, path string, says ...string) {
	e.s.t.Helper()
	e.s.has(e.cfg.Name+": "+path, e.send(robot, http.MethodGet, path), says...)
}

// pulls asks as containerd does.
func (e *testEdge) pulls(robot string, image edgeImage, says ...string) {
	e.s.t.Helper()
	const ns = "?ns=registry.example.net"
	e.s.has(image.tag, e.send(robot, http.MethodHead, image.tag+ns), append(says, "status 200", image.digest)...)
	e.get(robot, image.manifest+ns, append(says, "status 200", nodetest.Digest(image.layer), "!Atoll-Edge")...)
	e.get(robot, image.blob+ns, append(says, "status 200", bytesOf(image.layer), "!Atoll-Edge")...)
}

// stores reports whether a file in the edge's folder has the beginning of some content.
func (e *testEdge) stores(content []byte) (found bool) {
	_ = filepath.WalkDir(e.cfg.Data, func(path string, _ fs.DirEntry, _ error) error { // Files come and go.
		stored, _ := os.ReadFile(path)
		found = found || bytes.Contains(stored, content[:min(len(content), 64)])
		return nil
	})
	return found
}

// holdFrames keeps the bytes of blobs from the edges until release is called. asked is closed when an edge wants some.
func (s *edgeSite) holdFrames() (asked <-chan struct{}, release func()) {
	wanted, want := context.WithCancel(s.t.Context())
	released, release := context.WithCancel(s.t.Context())
	s.fault.Store(new(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/frames") {
			want()
			<-released.Done()
		}
		return false
	}))
	return wanted.Done(), release
}
