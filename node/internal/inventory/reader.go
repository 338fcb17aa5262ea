package inventory

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/brief"
	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// readerVersion is stored with each list. It rises when package unpack learns to find more.
	readerVersion = 1
	// maxTries bounds how often nodes begin to read a layer. The pause after a try is firstPause, and four times that after each next.
	maxTries   = 5
	firstPause = 30 * time.Second
	// claimTime is the time after which a claim is taken over, even if its node answers.
	claimTime = readTime + 5*time.Minute
	// lookInterval is the longest pause between two looks at the queues, and minLookInterval the shortest while they are empty.
	lookInterval    = time.Second
	minLookInterval = 50 * time.Millisecond
	// choices is among how many of a queue's first layers a node picks one, and maxClaims how many claims it checks.
	choices   = 16
	maxClaims = 1000
	// tarBlockBytes is the size of a tar's first header.
	tarBlockBytes = 512
)

// Reader is one node's share of reading layers.
type Reader struct {
	Inventory *Inventory
	// Program is the path of a program that calls unpack.Main, with the arguments that make it do so. Dir is for its temporary files.
	Program []string
	Dir     string
	// Self is this node's id.
	Self string
	// Busy reports whether clients transfer blobs through this node, and Room how many bytes its disk can spare.
	Busy func() bool
	Room func() uint64
	Now  func() time.Time
	Log  zerolog.Logger
	// Metrics counts its work.
	Metrics *Metrics
}

// Run reads one layer after the other until ctx ends.
func (r *Reader) Run(ctx context.Context) error {
	_ = os.RemoveAll(r.Dir) // It is left by a crash, and the next read tries again.
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		changed := r.Inventory.store.MoreChanges()
		layer, err := r.next()
		if err == nil && layer != nil {
			if err = r.examine(ctx, *layer); err == nil || errors.Is(err, metadata.ErrChanged) { // Another node was first.
				continue
			}
		}
		if err != nil && ctx.Err() == nil {
			r.Log.Warn().Err(err).Msg("can't record the reading of a layer, will try again")
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		case <-changed:
			_ = loop.Sleep(ctx, minLookInterval) // The loop sees the end.
		}
	}
	return nil
}

// next returns a layer to read, or nil: one whose reader has gone, one of a new image, or one of the backlog.
func (r *Reader) next() (*metadata.QueuedLayer, error) {
	if !r.Inventory.On() {
		return nil, nil
	}
	now := r.Now().UnixMilli()
	for _, queue := range []metadata.LayerQueue{metadata.LayersReading, metadata.LayersNew, metadata.LayersBacklog} {
		limit := choices
		if queue == metadata.LayersReading {
			limit = maxClaims
		}
		layers, err := r.Inventory.store.LocalLayerQueue(queue, nil, limit)
		if err != nil {
			return nil, err
		}
		if layers = slices.DeleteFunc(layers, func(l metadata.QueuedLayer) bool { return !r.isDue(l.State, now) }); len(layers) > 0 {
			return &layers[rand.IntN(len(layers))], nil
		}
	}
	return nil, nil
}

func (r *Reader) isDue(state *proto.LayerState, now int64) bool {
	if state.GetPhase() == proto.LayerPhase_LAYER_PHASE_READING && (state.GetNodeId() == r.Self || !r.answers(state.GetNodeId())) {
		return true
	}
	// The time of a layer that was never tried is the state's, which may be ahead of this node's.
	return state.GetTries() == 0 || state.GetTimeUnixMs() <= now
}

// answers reports whether a node answers the leader. By their own heartbeats, two nodes with a broken link between them would take a
// layer from each other until it is given up.
func (r *Reader) answers(id string) bool {
	return slices.ContainsFunc(r.Inventory.store.LocalNodes(), func(node *proto.Node) bool {
		return node.GetId() == id && node.GetState() != proto.NodeState_NODE_STATE_REMOVED && node.GetLiveness() == proto.Liveness_LIVENESS_UNSPECIFIED
	})
}

// examine takes a layer as far as this node can.
func (r *Reader) examine(ctx context.Context, layer metadata.QueuedLayer) error {
	if layer.State.GetTries() >= maxTries {
		return r.fail(ctx, layer, errors.New("the node that was reading it has stopped"))
	}
	claimed, err := r.claim(ctx, layer)
	if err != nil {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	packed, err := r.read(reading, layer.Digest)
	if err == nil {
		err = r.finish(ctx, claimed, packed)
	}
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, metadata.ErrChanged):
		return err
	case reading.Err() != nil:
		err = fmt.Errorf("reading it has taken more than %s", readTime)
	}
	return r.fail(ctx, claimed, err)
}

// claim counts a try, and keeps other nodes off the layer.
func (r *Reader) claim(ctx context.Context, layer metadata.QueuedLayer) (metadata.QueuedLayer, error) {
	state := pb.CloneOf(layer.State)
	state.Phase, state.NodeId, state.TimeUnixMs = proto.LayerPhase_LAYER_PHASE_READING, r.Self, r.Now().Add(claimTime).UnixMilli()
	state.Tries++
	store := r.Inventory.store
	err := store.PutLayerState(ctx, &proto.PutLayerState{Digest: layer.Digest, State: state})
	if err == nil || errors.Is(err, metadata.ErrChanged) {
		err = errors.Join(err, store.CatchUp(ctx)) // The answer may come before this node has the command.
	}
	if err == nil {
		layer.State, _, err = store.LocalLayer(layer.Digest)
	}
	if err == nil && (layer.State.GetNodeId() != r.Self || layer.State.GetPhase() != proto.LayerPhase_LAYER_PHASE_READING) {
		err = metadata.ErrChanged
	}
	return layer, err
}

// errNoTar is for what can be told from the first bytes. It is no event: tools push such layers on purpose.
const errNoTar = hopeless("it is no tar archive, neither plain nor compressed with gzip or zstd")

// mayBeTar reports whether a blob begins like gzip, zstd or one of its skippable frames, a tar, or an empty tar.
func mayBeTar(head []byte) bool {
	const magicAt = 257
	return bytes.HasPrefix(head, []byte{0x1f, 0x8b, 8}) || bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}) ||
		len(head) >= 4 && head[0]>>4 == 5 && bytes.HasPrefix(head[1:], []byte{0x2a, 0x4d, 0x18}) ||
		len(head) == tarBlockBytes && (bytes.HasPrefix(head[magicAt:], []byte("ustar")) || len(bytes.Trim(head, "\x00")) == 0)
}

// read returns a layer's compressed list. It reads the shards as repair does, so this is no pull and does not fill the cache.
func (r *Reader) read(ctx context.Context, digest string) ([]byte, error) {
	blob, err := r.Inventory.store.StoredBlob(ctx, digest)
	if err != nil {
		return nil, err
	}
	shards, err := r.Inventory.shards.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	if err != nil {
		return nil, fmt.Errorf("read its shards: %w", err)
	}
	defer shards.Close()
	content := bufio.NewReaderSize(shards, tarBlockBytes)
	head, err := content.Peek(tarBlockBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read its shards: %w", err)
	}
	if !mayBeTar(head) {
		return nil, errNoTar
	}
	packed, cpu, err := child{r.Program, r.Dir, childMemoryBytes, childCPUTime, r.Busy}.read(ctx, content, r.Room())
	r.Metrics.cpu.Add(cpu.Seconds())
	r.Metrics.bytes.Add(float64(blob.GetSize()))
	return packed, err
}

// finish records what a child has returned.
func (r *Reader) finish(ctx context.Context, layer metadata.QueuedLayer, packed []byte) error {
	decoded, err := decodeList(packed)
	switch {
	case errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return errListTooLarge
	case err != nil:
		return fmt.Errorf("decode the reader's answer: %w", err)
	case decoded.GetIncomplete() != "" && len(decoded.GetFiles()) == 0:
		return hopeless(decoded.GetIncomplete())
	}
	put := r.ending(layer, proto.LayerPhase_LAYER_PHASE_EXAMINED, decoded.GetIncomplete())
	if decoded.GetIncomplete() != "" {
		put.State.Phase, put.Announce = proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED, true
	}
	put.State.List = &proto.StoredList{Digest: digestOf(packed), Size: uint64(len(packed)), Filter: filterOf(decoded.PackageList), ReaderVersion: readerVersion}
	if len(packed) <= metadata.MaxListContentBytes {
		put.State.List.Content = packed
	} else if put.Extents, err = r.Inventory.shards.WriteShards(ctx, bytes.NewReader(packed)); err != nil {
		return fmt.Errorf("store its list of packages: %w", err)
	}
	return r.record(ctx, put)
}

// fail gives a layer up, or has it wait for another try.
func (r *Reader) fail(ctx context.Context, layer metadata.QueuedLayer, cause error) error {
	put, tries := r.ending(layer, proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED, cause.Error()), layer.State.GetTries()
	switch {
	case errors.As(cause, new(hopeless)):
		put.Announce = !errors.Is(cause, errNoTar)
	case tries >= maxTries:
		put = r.ending(layer, proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED, fmt.Sprintf("%d tries have failed; the last: %v", tries, cause))
		put.Announce = true
	default:
		put.State.Phase, put.State.TimeUnixMs = proto.LayerPhase_LAYER_PHASE_WAITING, r.Now().Add(firstPause<<(2*(tries-1))).UnixMilli()
	}
	return r.record(ctx, put)
}

// ending returns the command that ends a try.
func (r *Reader) ending(layer metadata.QueuedLayer, phase proto.LayerPhase, reason string) *proto.PutLayerState {
	state := pb.CloneOf(layer.State)
	state.Phase, state.TimeUnixMs = phase, r.Now().UnixMilli()
	state.Reason = brief.Cut(reason, metadata.MaxLayerReasonBytes)
	return &proto.PutLayerState{Digest: layer.Digest, State: state}
}

func (r *Reader) record(ctx context.Context, put *proto.PutLayerState) error {
	store := r.Inventory.store
	if err := store.PutLayerState(ctx, put); err != nil {
		return err
	}
	phase := put.GetState().GetPhase()
	r.Metrics.reads.WithLabelValues(outcomes[phase]).Inc()
	if put.GetAnnounce() || phase == proto.LayerPhase_LAYER_PHASE_WAITING {
		r.Log.Info().Str("layer", put.GetDigest()).Str("reason", put.GetState().GetReason()).Str("outcome", outcomes[phase]).Msg("can't read a layer for its packages")
	}
	_ = store.CatchUp(ctx) // Otherwise this node finds its old claim, and taking that back is refused.
	return nil
}
