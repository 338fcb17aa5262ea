package swarm

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// Config configures a store.
type Config struct {
	// Dir is the store's own folder, and Bytes bounds its size.
	Dir   string
	Bytes uint64
	// Client must have its credentials.
	Client *edgewire.Client
	Zone   string
	// Listener takes plain TCP connections from neighbours, which reach it at Address. Without one, the edge works alone.
	Listener net.Listener
	Address  string
	Log      zerolog.Logger
	// Network makes the connections to neighbours.
	Network dial.Network
}

// Stats says what a store holds, and counts what it has done since it was opened.
type Stats struct {
	Blobs, Bytes, LimitBytes uint64
	// These count the bytes of blobs.
	FromCluster, FromNeighbours, ToNeighbours uint64
	// Replaced counts the parents that failed, and WrongPieces the frames and parts that failed their verification.
	Replaced, WrongPieces uint64
	// Detours counts how often the edge has turned to the cluster because its neighbours were slower.
	Detours uint64
}

// Store has the blobs of an edge. It is safe for concurrent use.
type Store struct {
	cfg        Config
	cache      *cache.Cache
	neighbours *http.Transport
	detours    detours
	// ctx ends all background work, and work waits for it.
	ctx  context.Context
	stop context.CancelFunc
	work sync.WaitGroup
	// bypasses and children have an element for each reader that bypasses the cache, and each stream to a neighbour.
	bypasses, children chan struct{}

	// received counts bytes as they arrive, and the others are those of Stats.
	received, fromCluster, fromNeighbours, toNeighbours, replaced, wrong atomic.Uint64

	// hungReads counts the reads of the disk that were given up, and have not returned.
	hungReads atomic.Int32
	// checking has an element while a Check uses the disk.
	checking chan struct{}
	// epoch is the earliest whose tickets are valid.
	epoch atomic.Uint64
	// address is where neighbours reach the edge now.
	address atomic.Pointer[string]

	mu        sync.Mutex // guards what follows, and is taken before the cache's lock
	downloads []*download
	// pauseFollowers has a channel for each child, with the digest that it reads.
	pauseFollowers map[chan struct{}]string
	// offered says when the tracker was last told that a blob is here.
	offered *simplelru.LRU[string, time.Time]
	// unreachable has neighbours that don't answer, each with the function that ends the attempts to reach it.
	unreachable *simplelru.LRU[chain.Parent, context.CancelFunc]
}

// Open opens a store with what an earlier process has left, and serves neighbours until it is closed.
func Open(cfg Config) (*Store, error) {
	return open(cfg, func(int) error { return nil }) // The cache leaves half of the free space, and an edge needs no reserve.
}

func open(cfg Config, requireSpace func(int) error) (s *Store, err error) {
	s = &Store{
		cfg: cfg, bypasses: make(chan struct{}, maxBypasses), children: make(chan struct{}, maxChildren), checking: make(chan struct{}, 1),
		neighbours: &http.Transport{
			DialContext: cfg.Network.Within(connectTimeout), TLSHandshakeTimeout: connectTimeout,
			TLSClientConfig: cfg.Client.PeerTLS(), DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxMessageBytes,
		},
	}
	s.SetAddress(cfg.Address)
	s.detours.store = s
	s.pauseFollowers = map[chan struct{}]string{}
	s.unreachable, _ = simplelru.NewLRU(edgewire.MaxUnreachable, func(_ chain.Parent, stop context.CancelFunc) { stop() }) // The size is valid.
	if s.offered, err = simplelru.NewLRU[string, time.Time](maxOffered, nil); err != nil {
		return nil, err
	}
	s.cache, err = cache.Open(cache.Config{Dir: cfg.Dir, Bytes: cfg.Bytes, Logger: cfg.Log, Room: s.freeBytes, RequireSpace: requireSpace})
	if err != nil {
		return nil, err
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.work.Go(func() { s.cache.Run(s.ctx) })
	if cfg.Listener != nil {
		s.work.Go(s.serve)
	}
	return s, nil
}

// freeBytes returns the free space of the store's disk. It creates the folder again if somebody has deleted it.
func (s *Store) freeBytes() (uint64, error) {
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return 0, err
	}
	free, _, err := linux.Space(s.cfg.Dir)
	return free, err
}

// Close ends all downloads and streams.
func (s *Store) Close() {
	s.cache.Close()
	s.mu.Lock()
	s.stop() // under the lock, so that no work begins after the wait has
	s.mu.Unlock()
	s.work.Wait()
}

// Fetch returns when the whole blob is on the disk.
func (s *Store) Fetch(ctx context.Context, grant edgewire.Grant) error {
	b := blobOf(grant)
	if limit := s.cache.Status().LimitBytes; b.framedSize() > limit {
		return fmt.Errorf("%s needs %d bytes, but the edge may use only %d: raise --max-size, or free space on its disk", b.Digest, b.framedSize(), limit)
	}
	s.Check(ctx, b.Digest)
	s.offer(grant)
	for index := range b.frames() {
		if err := s.await(ctx, grant, index); err != nil {
			return fmt.Errorf("fetch %s: %w", b.Digest, err)
		}
	}
	if b.Size > 0 && !s.cache.Has(b.Digest) {
		return fmt.Errorf("fetch %s: %w", b.Digest, errEvicted)
	}
	return nil
}

// Held returns how many bytes of a blob are here, and its size. Both are 0 if none are.
func (s *Store) Held(digest string) (bytes, size uint64) {
	bytes, size = s.cache.Held(digest)
	return contentSize(bytes), contentSize(size)
}

// Digests returns the blobs of which anything is here.
func (s *Store) Digests() []string { return s.cache.Digests() }

// Pin replaces the set of blobs that don't give way to others.
func (s *Store) Pin(digests []string) { s.cache.Pin(digests) }

// SetAddress replaces Config.Address.
func (s *Store) SetAddress(address string) { s.address.Store(&address) }

// SetEpoch ends the tickets of earlier epochs. Neighbours that still belong to the group get new ones, and go on.
func (s *Store) SetEpoch(epoch uint64) { s.epoch.Store(epoch) }

// Drop ends a blob's downloads and deletes it.
func (s *Store) Drop(digest string) {
	s.mu.Lock()
	running := slices.Clone(s.downloads)
	s.mu.Unlock()
	for _, d := range running {
		if d.Digest == digest {
			d.cancel(errDropped)
			<-d.ended
		}
	}
	s.cache.Drop(digest)
}

// Stats returns the store's figures.
func (s *Store) Stats() Stats {
	status := s.cache.Status()
	return Stats{
		Blobs: status.Blobs, Bytes: status.Bytes, LimitBytes: status.LimitBytes,
		FromCluster: s.fromCluster.Load(), FromNeighbours: s.fromNeighbours.Load(), ToNeighbours: s.toNeighbours.Load(),
		Replaced: s.replaced.Load(), WrongPieces: s.wrong.Load(), Detours: s.detours.begun.Load(),
	}
}
