package inventory

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// examine reads claimed layers, and records the results.
func (r *Reader) examine(ctx context.Context, c *child, claimed []metadata.QueuedLayer) (err error) {
	results := r.readBatch(ctx, c, claimed)
	if ctx.Err() != nil {
		return r.giveBack(ctx, claimed)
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
func (r *Reader) readBatch(ctx context.Context, c *child, batch []metadata.QueuedLayer) []*proto.PutLayerState {
	limit := readTime
	if len(batch) > 1 {
		limit = batchTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	results := make([]*proto.PutLayerState, len(batch))
	for i, layer := range batch {
		result, err := r.read(ctx, c, layer)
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

// read has a child read a layer, and returns the state with its list.
func (r *Reader) read(ctx context.Context, c *child, layer metadata.QueuedLayer) (*proto.PutLayerState, error) {
	blob, err := r.Inventory.store.LocalLayerBlob(layer.Digest)
	if err != nil {
		return nil, err
	}
	packed, err := c.read(ctx, source{blob.GetSize(), func() (io.ReadCloser, error) { return r.openTar(ctx, blob) }})
	if err != nil {
		return nil, err
	}
	return r.storeList(ctx, layer, packed)
}

// openTar opens a layer, unless its first bytes show that it is no archive.
func (r *Reader) openTar(ctx context.Context, blob *proto.Blob) (io.ReadCloser, error) {
	shards, err := r.Inventory.shards.Scan(ctx, blob)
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
	if decoded.bytes == 0 {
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
