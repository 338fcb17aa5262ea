package link

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

// ReadCells reads cells of a shard from the node that holds it into buf, which must have their exact size. It returns
// their checksums, which the caller has to verify.
func (p *Links) ReadCells(ctx context.Context, node string, request *proto.ReadShardRequest, buf []byte) ([]uint32, error) {
	return p.ReadCellsWatched(ctx, node, request, buf, &Progress{})
}

// ReadCellsWatched is ReadCells for a caller that watches the progress.
func (p *Links) ReadCellsWatched(ctx context.Context, node string, request *proto.ReadShardRequest, buf []byte, progress *Progress) (_ []uint32, err error) {
	span := traces.Call(ctx, spanRead, node)
	defer func() { span.End(err) }()
	call, err := p.call(ctx, node, &proto.ShardCall{Read: request, Traceparent: span.Parent()}, progress)
	if err != nil {
		return nil, err
	}
	if call.bulkBytes != len(buf) {
		call.abort()
		return nil, fmt.Errorf("%d bytes instead of %d: %w", call.bulkBytes, len(buf), layout.ErrChecksum)
	}
	if err := call.link.receiveBulk(buf); err != nil {
		call.abort()
		return nil, call.fault(err)
	}
	call.end()
	return call.answer.GetCellChecksums(), nil
}
