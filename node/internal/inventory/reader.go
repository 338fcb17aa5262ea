package inventory

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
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
	readerVersion = 3
	// completeVersion is the first whose lists have all packages. They don't say yet which are private.
	completeVersion = 2
	// readerLevel is the level from which all nodes have readerVersion.
	readerLevel = 5
	// maxTries bounds how often nodes begin to read a layer. The pause after a try is firstPause, and four times that after each next.
	maxTries   = 5
	firstPause = 30 * time.Second
	// claimTime is the time after which a claim is taken over, even if its node answers.
	claimTime = readTime + 5*time.Minute
	// lookInterval is the longest pause between two looks at the queues, and minLookInterval the shortest while they are empty.
	lookInterval    = time.Second
	minLookInterval = 50 * time.Millisecond
	// choices is among how many of a queue's first layers a node picks a batch, and maxClaims how many claims it checks.
	choices   = 2 * metadata.MaxBatchedLayers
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
	// Memory returns how many bytes that program can have, or 0 for no limit. It may be nil.
	Memory func() int64
	// Self is this node's id.
	Self string
	// Busy reports whether clients transfer blobs through this node, and Room how many bytes its disk can spare.
	Busy func() bool
	Room func() uint64
	Now  func() time.Time
	Log  zerolog.Logger
	// Metrics counts its work.
	Metrics *Metrics

	child     child
	rereading rereading
	// projects are those of new layers, by their digests.
	projects map[string]string
}

// Run reads one layer after the other until ctx ends.
func (r *Reader) Run(ctx context.Context) error {
	_ = os.RemoveAll(r.Dir) // It is left by a crash, and the next read tries again.
	r.child = child{
		program: r.Program, dir: r.Dir, memoryBytes: childMemoryBytes, spareMemory: r.Memory, cpuTime: childCPUTime,
		busy: r.Busy, room: r.Room, count: r.countAttempt,
	}
	defer r.child.end()
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		r.child.endIfIdle(time.Now())
		changed := r.Inventory.store.MoreChanges()
		due, err := r.dueLayers()
		if len(due) > 0 {
			batch := r.pickBatch(due)
			err = r.examine(ctx, batch)
			if len(batch) == len(due) {
				_ = loop.Sleep(ctx, gatherTime) // The loop sees the end.
			}
			if err == nil || errors.Is(err, metadata.ErrChanged) { // Another node has taken over.
				continue
			}
		}
		if err == nil {
			var more bool
			if more, err = r.reread(ctx); more {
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

func (r *Reader) countAttempt(size uint64, cpu time.Duration) {
	r.Metrics.bytes.Add(float64(size))
	r.Metrics.cpu.Add(cpu.Seconds())
}

// dueLayers returns layers to read: those whose reader has gone, or else those of new images, or else those of the backlog.
func (r *Reader) dueLayers() ([]metadata.QueuedLayer, error) {
	if !r.Inventory.On() {
		return nil, nil
	}
	now := r.Now().UnixMilli()
	if due, err := r.dueIn(metadata.LayersReading, maxClaims, now); err != nil || len(due) > 0 {
		return due, err
	}
	if due, err := r.newLayers(now); err != nil || len(due) > 0 {
		return due, err
	}
	return r.dueIn(metadata.LayersBacklog, choices, now)
}

// dueIn returns those of a queue's first layers that are due, in random order, so that nodes seldom collide.
func (r *Reader) dueIn(queue metadata.LayerQueue, limit int, now int64) ([]metadata.QueuedLayer, error) {
	layers, err := r.Inventory.store.LocalLayerQueue(queue, nil, limit)
	if err != nil {
		return nil, err
	}
	return shuffled(slices.DeleteFunc(layers, func(l metadata.QueuedLayer) bool { return !r.isDue(l.State, now) })), nil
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

// examine takes a batch as far as this node can.
func (r *Reader) examine(ctx context.Context, batch []metadata.QueuedLayer) error {
	if batch[0].State.GetTries() >= maxTries { // Such a layer comes alone.
		return r.record(ctx, r.failure(batch[0], errors.New("the node that was reading it has stopped")))
	}
	claimed, err := r.claim(ctx, batch)
	if len(claimed) == 0 {
		return err
	}
	results := r.readBatch(ctx, claimed)
	if err := ctx.Err(); err != nil {
		return err
	}
	if err = r.record(ctx, results...); err == nil || errors.Is(err, metadata.ErrChanged) {
		return err
	}
	for i, layer := range claimed {
		results[i] = r.failure(layer, err)
	}
	return r.record(ctx, results...)
}

// readBatch returns the next state of each layer.
func (r *Reader) readBatch(ctx context.Context, batch []metadata.QueuedLayer) []*proto.PutLayerState {
	limit := readTime
	if len(batch) > 1 {
		limit = batchTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	results := make([]*proto.PutLayerState, len(batch))
	for i, layer := range batch {
		result, err := r.read(ctx, layer)
		switch {
		case err == nil:
			results[i] = result
		case ctx.Err() == nil:
			results[i] = r.failure(layer, err)
		case len(batch) > 1: // It is due at once, and will be read alone.
			results[i] = r.ending(layer, proto.LayerPhase_LAYER_PHASE_WAITING, "")
		default:
			results[i] = r.failure(layer, fmt.Errorf("reading it has taken more than %s", readTime))
		}
	}
	return results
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

// read has the child read a layer, and returns the state with its list.
func (r *Reader) read(ctx context.Context, layer metadata.QueuedLayer) (*proto.PutLayerState, error) {
	blob, err := r.Inventory.store.LocalLayerBlob(layer.Digest)
	if err != nil {
		return nil, err
	}
	packed, err := r.child.read(ctx, source{blob.GetSize(), func() (io.ReadCloser, error) { return r.openTar(ctx, blob) }})
	if err != nil {
		return nil, err
	}
	return r.storeList(ctx, layer, packed)
}

// openTar reads the shards as repair does, so this is no pull and does not fill the cache.
func (r *Reader) openTar(ctx context.Context, blob *proto.Blob) (io.ReadCloser, error) {
	shards, err := r.Inventory.shards.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errShards, err)
	}
	content := bufio.NewReaderSize(shards, tarBlockBytes)
	head, err := content.Peek(tarBlockBytes)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		err = fmt.Errorf("%w: %w", errShards, err)
	case !mayBeTar(head):
		err = errNoTar
	default:
		return struct {
			io.Reader
			io.Closer
		}{content, shards}, nil
	}
	_ = shards.Close() // They were only read.
	return nil, err
}

// storeList checks and stores what a child has returned, and returns the state that names it.
func (r *Reader) storeList(ctx context.Context, layer metadata.QueuedLayer, packed []byte) (*proto.PutLayerState, error) {
	decoded, err := decodeList(packed)
	switch {
	case errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return nil, errListTooLarge
	case err != nil:
		return nil, fmt.Errorf("decode the reader's answer: %w", err)
	case decoded.GetIncomplete() != "" && len(decoded.GetFiles()) == 0:
		return nil, hopeless(decoded.GetIncomplete())
	}
	put := r.ending(layer, proto.LayerPhase_LAYER_PHASE_EXAMINED, decoded.GetIncomplete())
	if decoded.GetIncomplete() != "" {
		put.State.Phase, put.Announce = proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED, true
	}
	if decoded.bytes == 0 && r.Inventory.store.Level() >= metadata.LayerBatchLevel {
		put.State.List = &proto.StoredList{ReaderVersion: readerVersion}
		return put, nil
	}
	put.State.List = &proto.StoredList{Digest: digestOf(packed), Size: uint64(len(packed)), Filter: filterOf(decoded.PackageList), ReaderVersion: readerVersion}
	if len(packed) <= metadata.MaxListContentBytes {
		put.State.List.Content = packed
	} else if put.Extents, err = r.Inventory.shards.WriteShards(ctx, bytes.NewReader(packed)); err != nil {
		return nil, fmt.Errorf("store its list of packages: %w", err)
	}
	return put, nil
}

// failure returns the state that gives a layer up, or has it wait for another try.
func (r *Reader) failure(layer metadata.QueuedLayer, cause error) *proto.PutLayerState {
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
	return put
}

// ending returns the command that ends a try.
func (r *Reader) ending(layer metadata.QueuedLayer, phase proto.LayerPhase, reason string) *proto.PutLayerState {
	state := pb.CloneOf(layer.State)
	state.Phase, state.TimeUnixMs = phase, r.Now().UnixMilli()
	state.Reason = brief.Cut(reason, metadata.MaxLayerReasonBytes)
	return &proto.PutLayerState{Digest: layer.Digest, State: state}
}

func (r *Reader) record(ctx context.Context, puts ...*proto.PutLayerState) error {
	if err := r.putStates(ctx, puts); err != nil {
		return err
	}
	for _, put := range puts {
		phase := put.GetState().GetPhase()
		reason := put.GetState().GetReason()
		r.Metrics.reads.WithLabelValues(outcomes[phase]).Inc()
		if put.GetAnnounce() || phase == proto.LayerPhase_LAYER_PHASE_WAITING && reason != "" {
			r.Log.Info().Str("layer", put.GetDigest()).Str("reason", reason).Str("outcome", outcomes[phase]).Msg("can't read a layer for its packages")
		}
	}
	_ = r.Inventory.store.CatchUp(ctx) // Otherwise this node finds its old claims, and taking those back is refused.
	return nil
}
