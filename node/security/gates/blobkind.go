package gates

import (
	"bytes"
	"context"
	"io"

	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// These bound what is read of a manifest whose types don't say that it is evidence.
const (
	maxDocuments     = 8
	maxDocumentBytes = 32 << 20
	maxConfigBytes   = 1 << 20
	maxFeedTables    = 512
)

// blobKind is something that the bytes of a blob can be.
type blobKind struct {
	name string
	has  func(context.Context, smallblob.Source, *proto.Blob) (bool, error)
}

var (
	noArchive   = headKind("no archive", gate.IsArchive)
	noProgram   = headKind("no program", gate.IsProgram)
	emptyConfig = textKind("empty config", maxConfigBytes, gate.IsEmptyConfig)
	document    = textKind("document", maxDocumentBytes, gate.IsDocument)
	feedConfig  = textKind("feed config", maxConfigBytes, gate.IsFeedConfig)
	cacheConfig = textKind("cache config", maxDocumentBytes, gate.IsCacheConfig)
	feedTable   = blobKind{"feed table", isFeedTable}
)

// headKind returns the kind of the blobs whose first bytes are not excluded.
func headKind(name string, excluded func([]byte) bool) blobKind {
	return blobKind{name, func(ctx context.Context, source smallblob.Source, blob *proto.Blob) (bool, error) {
		head, err := smallblob.Head(ctx, source, blob, gate.HeadBytes)
		return !excluded(head), err
	}}
}

// textKind returns a kind that takes a whole blob to tell. One that does not begin like text is not read further.
func textKind(name string, limit uint64, holds func([]byte) bool) blobKind {
	return blobKind{name, func(ctx context.Context, source smallblob.Source, blob *proto.Blob) (bool, error) {
		if blob.GetSize() > limit {
			return false, nil
		}
		head, err := smallblob.Head(ctx, source, blob, gate.HeadBytes)
		if err != nil || bytes.Contains(head, []byte{0}) {
			return false, err
		}
		content, err := smallblob.Read(ctx, source, blob, limit)
		return holds(content), err
	}}
}

func isFeedTable(ctx context.Context, source smallblob.Source, blob *proto.Blob) (bool, error) {
	head, err := smallblob.Head(ctx, source, blob, gate.HeadBytes)
	if err != nil {
		return false, err
	}
	length := min(blob.GetSize(), gate.TailBytes)
	body, err := source.Read(ctx, blob.GetExtents(), blob.GetSize()-length, length)
	if err != nil {
		return false, err
	}
	defer body.Close()
	tail := make([]byte, length)
	_, err = io.ReadFull(body, tail)
	return gate.IsFeedTable(head, tail, int64(blob.GetSize())), err
}
