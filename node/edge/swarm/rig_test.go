package swarm

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	mib   = 1 << 20
	roomy = 1 << 30
)

// rig is a cluster as edges see it: the real Seed and Tracker over HTTP, with blobs in memory.
type rig struct {
	t       *testing.T
	signer  *edgewire.Authority
	tracker *Tracker
	links   *links
	// cluster is the address of its server.
	cluster string
	blobs   sync.Map
	// The cluster sends no byte of a blob's second to tenth MiB before release is called.
	released                         chan struct{}
	release                          func()
	noTracker, trackerHangs, refuses atomic.Bool
	epoch                            atomic.Uint64
}

func newRig(t *testing.T) *rig {
	r := newHeldRig(t)
	r.release()
	return r
}

func newHeldRig(t *testing.T) *rig {
	if nettest.Of(t) == nil {
		t.Parallel()
	}
	r := &rig{t: t, signer: edgewire.NewAuthority("g", make([]byte, ed25519.SeedSize)), released: make(chan struct{})}
	r.links = newLinks(t)
	r.release = sync.OnceFunc(func() { close(r.released) })
	r.tracker = NewTracker(func(string) []string { return []string{"dead", "alive"} }, func(ctx context.Context, node string, q []byte) ([]byte, error) {
		if r.trackerHangs.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if node == "dead" || r.noTracker.Load() {
			return nil, net.ErrClosed
		}
		return r.tracker.Answer(ctx, q)
	})
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if r.refuses.Load() {
			(&api.Error{Status: http.StatusForbidden, Message: "removed"}).Write(w)
		} else if err := r.answer(w, request); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})}
	listener := r.links.listen()
	r.cluster = listener.Addr().String()
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { r.release(); server.Close() })
	return r
}

func (r *rig) answer(w http.ResponseWriter, request *http.Request) error {
	var message struct {
		Want
		Progress
	}
	if err := edgewire.ReadJSON(w, request, &message); err != nil {
		return err
	}
	digest := message.Right + message.Grant
	content := r.content(digest)
	b := Blob{digest, uint64(len(content))}
	open := func(offset, length uint64) (io.ReadCloser, error) {
		return io.NopCloser(io.NewSectionReader(held{content, r.released}, int64(offset), int64(length))), nil
	}
	if message.Right != "" {
		return Seed(w, r.signer, b, message.Want, open, func() bool { return !r.refuses.Load() })
	}
	var edge edgewire.Edge
	if err := r.signer.Verify(edgewire.PurposePass, request.Header.Get(headers.EdgePass), &edge); err != nil {
		return err
	}
	a, err := r.tracker.Assign(request.Context(), r.signer, edge, r.epoch.Load(), b, message.Report)
	if err != nil {
		return err
	}
	return edgewire.WriteJSON(w, a)
}

type held struct {
	content  []byte
	released chan struct{}
}

func (h held) ReadAt(p []byte, offset int64) (int, error) {
	if int(offset)+len(p) > mib && offset < 10*mib {
		<-h.released
	}
	return copy(p, h.content[offset:]), nil
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) blob(size int) edgewire.Grant {
	content := make([]byte, size)
	rand.Read(content)
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	r.blobs.Store(digest, content)
	return edgewire.Grant{Digest: digest, Size: uint64(size), Signed: digest}
}

func (r *rig) content(digest string) []byte {
	content, _ := r.blobs.Load(digest)
	return content.([]byte)
}

// config returns that of a new edge, which may know further nodes.
func (r *rig) config(budget uint64, otherURLs ...string) Config {
	_, key, err := ed25519.GenerateKey(nil)
	r.must(err)
	request, err := edgewire.NewCertificateRequest(key)
	r.must(err)
	credentials, err := r.signer.Issue(edgewire.Edge{}, request, time.Now().Add(time.Hour))
	r.must(err)
	listener := r.links.listen()
	client := edgewire.NewClientWith(r.links.dialer(listener.Addr().String()), append(otherURLs, "http://"+r.cluster), nil)
	r.must(client.Use(key, credentials))
	return Config{Dir: r.t.TempDir(), Bytes: budget, Client: client, Listener: listener, Address: listener.Addr().String()}
}

func (r *rig) open(cfg Config) *Store {
	s, err := Open(cfg)
	r.must(err)
	s.neighbours.DialContext = r.links.dialer(cfg.Address)
	r.t.Cleanup(s.Close)
	return s
}

func (r *rig) edge(budget uint64) *Store { return r.open(r.config(budget)) }

// pretend adds a neighbour that claims to have a blob, and answers with a handler.
func (r *rig) pretend(g edgewire.Grant, handler http.HandlerFunc) {
	r.pretendWith(g, chain.Report{Offset: g.Size, Done: true}, handler)
}

// pretendWith adds a neighbour that sends one report.
func (r *rig) pretendWith(g edgewire.Grant, report chain.Report, handler http.HandlerFunc) {
	cfg, server := r.config(0), &http.Server{Handler: handler}
	go func() { _ = server.Serve(tls.NewListener(cfg.Listener, cfg.Client.PeerTLS())) }()
	r.t.Cleanup(func() { server.Close() })
	report.Address = cfg.Address
	r.must(cfg.Client.Call(r.t.Context(), PathTrack, Progress{g.Signed, report}, nil))
}

// stream returns what an honest sender answers.
func (r *rig) stream(g edgewire.Grant) (stream []byte) {
	for index := range blobOf(g).frames() {
		content := r.content(g.Digest)[index*contentBytes : min(g.Size, (index+1)*contentBytes)]
		stream = slices.Concat(stream, []byte{markFrame}, content, r.signer.SignDetached(purposeFrame, blobOf(g).statement(index, sha256.Sum256(content))))
	}
	return stream
}

// read fails unless an edge returns the right bytes.
func (r *rig) read(s *Store, g edgewire.Grant, offset, length uint64) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Minute)
	defer cancel()
	reader, err := s.Open(ctx, g, offset, length)
	if err != nil {
		return err
	}
	defer reader.Close()
	got := bytes.NewBuffer(make([]byte, 0, length+bytes.MinRead))
	if _, err = io.CopyN(got, reader, int64(length/2)); err == nil { // This uses Read, and the rest WriteTo.
		_, err = io.Copy(got, reader)
	}
	if err == nil && !bytes.Equal(got.Bytes(), r.content(g.Digest)[offset:offset+length]) {
		r.t.Errorf("the %d bytes from %d on are wrong", length, offset)
	}
	return err
}

func (r *rig) pull(s *Store, g edgewire.Grant) error { return r.read(s, g, 0, g.Size) }

func unsigned(g edgewire.Grant) edgewire.Grant {
	g.Signed = ""
	return g
}

// readFrame has a stream read its next frame, without a feed.
func (s *stream) readFrame() error {
	a := newAssembly(blobOf(s.grant), s.store.isSigned)
	a.begin(s.next)
	s.patience = neighbourPatience.First
	return s.read(a)
}
