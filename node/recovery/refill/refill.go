// Package refill stores lost blobs again, from wherever their bytes still are. DESIGN.md has the invariants.
package refill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/rs/zerolog"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

// The names of the sources are stored, and are part of the API.
const (
	Caches     = "caches"
	ShardFiles = metadata.SourceShardFiles
	Backups    = "backups"
	Primary    = "primary"
	Standbys   = "standbys"
	Edges      = "edges"
	Upstreams  = "upstreams"
	Mirrors    = "mirrors"
	OldFolder  = "old folder"
)

// Source is a kind of place that may have a lost blob. It has either Copy or IsAsked.
type Source struct {
	Name string
	// Copy writes the blob. Nobody trusts the bytes. It fails with errors.ErrUnsupported if there is no such place.
	Copy func(ctx context.Context, blob *proto.Blob, to io.Writer) error
	// OnEachNode says that Copy reaches another place on each node.
	OnEachNode bool
	// IsAsked reports whether there are such places, for those that the cluster can't connect to. They learn what it wants, and send it.
	IsAsked func() bool
}

// Config is what a Refiller needs of its node.
type Config struct {
	Name  string
	Store *metadata.Store
	Blobs *blobstore.Store
	Peers *peers.Watcher
	// Tell records refills in the timeline.
	Tell func(context.Context, []*proto.Loss) error
	// OnPanic hears of a panic in a source outside the cluster.
	OnPanic func(*loop.Panic)
	Log     zerolog.Logger
}

// Refiller is a node's part in refilling blobs. Safe for concurrent use.
type Refiller struct {
	proto.UnimplementedRefillsServer
	Config
	writer  *writer
	sources []Source

	// receivers bounds the blobs that others are sending, and receiving has their digests.
	receivers *semaphore.Weighted
	receiving sync.Map

	mu sync.Mutex
	// copying counts the running calls of Copy by source.
	copying map[string]int
}

// New returns a Refiller with the sources inside the cluster.
func New(cfg Config) *Refiller {
	r := &Refiller{Config: cfg, writer: newWriter(cfg), copying: map[string]int{}, receivers: semaphore.NewWeighted(maxReceived)}
	r.sources = []Source{{Name: Caches, Copy: r.copyFromCache, OnEachNode: true}, {Name: ShardFiles, Copy: r.copyFromShardFiles}}
	return r
}

// Add appends sources outside the cluster, which are tried in order. It must come before all other calls.
// A panic in such a source fails only its copy.
func (r *Refiller) Add(sources ...Source) {
	for _, source := range sources {
		if bare := source.Copy; bare != nil {
			source.Copy = func(ctx context.Context, blob *proto.Blob, to io.Writer) error {
				return loop.Try(loop.Optional(ctx, r.OnPanic), func(ctx context.Context) error { return bare(ctx, blob, to) })
			}
		}
		r.sources = append(r.sources, source)
	}
}

// outcome is that of one attempt on a blob.
type outcome struct {
	// tried is empty if the blob is no longer lost.
	tried []*proto.TriedSource
	// awaitsOthers says that a source may still send it.
	awaitsOthers bool
}

// attempt tries sources until one has the blob.
func (r *Refiller) attempt(ctx context.Context, digest string, sources []Source) (result outcome) {
	note := func(source Source, node, failure string) {
		failure = brief.Cut(brief.OneLine(string(metadata.HideSecrets([]byte(failure)))), metadata.MaxTriedText)
		result.tried = append(result.tried, &proto.TriedSource{Source: source.Name, Node: node, Failure: failure})
	}
	for _, source := range sources {
		if source.IsAsked != nil {
			if source.IsAsked() {
				result.awaitsOthers = true
				failure := "asked, but nothing has arrived"
				if err := r.Blobs.CheckPush(); err != nil {
					failure = fmt.Sprintf("it may have a copy, but %s: %v", metadata.NotStored, err)
				}
				note(source, "", failure)
			}
			continue
		}
		for _, node := range r.nodesWith(source) {
			if !r.Store.IsLost(digest) {
				return outcome{}
			}
			err := r.refillOn(ctx, node, source, digest)
			if err == nil {
				return outcome{}
			}
			if !errors.Is(err, errors.ErrUnsupported) {
				note(source, node.GetName(), err.Error())
			}
		}
	}
	return result
}

// nodesWith returns the nodes that have to try a source. nil stands for this one, on behalf of the cluster.
func (r *Refiller) nodesWith(source Source) []*proto.Node {
	if !source.OnEachNode {
		return []*proto.Node{nil}
	}
	return slices.DeleteFunc(r.Peers.Members(), (*proto.Node).GetWitness)
}

var errAway = errors.New("the node does not answer")

func (r *Refiller) refillOn(ctx context.Context, node *proto.Node, source Source, digest string) error {
	if node == nil || node.Id == r.Peers.Self() {
		return r.refill(ctx, source, digest)
	}
	if !r.Peers.Reachable(node.Id) {
		return errAway
	}
	conn, err := r.Peers.Conn(node.Id)
	if err != nil {
		return err
	}
	ctx, stop := whileTrue(ctx, func() bool { return r.Peers.Reachable(node.Id) })
	defer stop()
	switch answer, err := proto.NewRefillsClient(conn).Refill(ctx, &proto.RefillRequest{Digest: digest, Source: source.Name}); {
	case err != nil:
		return fmt.Errorf("%w: %s", errAway, status.Code(err))
	case answer.GetAbsent():
		return errors.ErrUnsupported
	case answer.GetFailure() != "":
		return errors.New(answer.GetFailure())
	}
	return nil
}

// Refill implements proto.RefillsServer.
func (r *Refiller) Refill(ctx context.Context, request *proto.RefillRequest) (*proto.RefillResponse, error) {
	at := slices.IndexFunc(r.sources, func(s Source) bool { return s.Name == request.GetSource() && s.OnEachNode })
	if at < 0 {
		return &proto.RefillResponse{Absent: true}, nil
	}
	if err := r.refill(ctx, r.sources[at], request.GetDigest()); err != nil {
		return &proto.RefillResponse{Absent: errors.Is(err, errors.ErrUnsupported), Failure: brief.OneLine(err.Error())}, nil
	}
	return &proto.RefillResponse{}, nil
}
