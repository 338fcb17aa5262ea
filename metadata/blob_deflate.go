package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/flate"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// Most inline extents are configurations of images, which shrink to a third. The proposer compresses them, so that this happens
// once, and the log gets shorter too.
const (
	deflateLevel = 4
	// minDeflatedBytes is the least that is worth it.
	minDeflatedBytes = 512
)

var (
	deflaters = sync.Pool{New: func() any {
		deflater, _ := flate.NewWriter(nil, flate.DefaultCompression) // Only an invalid level fails.
		return deflater
	}}
	inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}
)

// deflateExtents compresses the inline JSON of a command. It leaves the messages of the command's maker as they are.
func deflateExtents(command *proto.Command) {
	var extents []*proto.Extent
	switch body := command.GetBody().(type) {
	case *proto.Command_CommitBlob:
		if slices.ContainsFunc(body.CommitBlob.GetExtents(), isInlineJSON) {
			body.CommitBlob = pb.CloneOf(body.CommitBlob)
			extents = body.CommitBlob.GetExtents()
		}
	case *proto.Command_ExtendUpload:
		if slices.ContainsFunc(body.ExtendUpload.GetExtents(), isInlineJSON) {
			body.ExtendUpload = pb.CloneOf(body.ExtendUpload)
			extents = body.ExtendUpload.GetExtents()
		}
	}
	for _, e := range extents {
		if isInlineJSON(e) {
			deflateContent(e)
		}
	}
}

func isInlineJSON(e *proto.Extent) bool {
	content := e.GetContent()
	return len(content) >= minDeflatedBytes && uint64(len(content)) == e.GetSize() && content[0] == '{'
}

// deflateContent compresses an extent's content, if that makes it shorter.
func deflateContent(e *proto.Extent) {
	deflater := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(deflater)
	var deflated bytes.Buffer
	deflater.Reset(&deflated)
	_, err := deflater.Write(e.GetContent())
	if errors.Join(err, deflater.Close()) != nil || deflated.Len() >= len(e.GetContent()) {
		return
	}
	// The digest was checked before, so a fault of the compressor would show only at a pull.
	if back, err := inflate(deflated.Bytes(), e.GetSize()); err == nil && bytes.Equal(back, e.GetContent()) {
		e.Content, e.DeflatedBytes = deflated.Bytes(), uint32(deflated.Len())
	}
}

func inflate(deflated []byte, size uint64) ([]byte, error) {
	inflater := inflaters.Get().(io.Reader)
	defer inflaters.Put(inflater)
	if err := inflater.(flate.Resetter).Reset(bytes.NewReader(deflated), nil); err != nil {
		return nil, err
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(inflater, content); err != nil {
		return nil, fmt.Errorf("decompress an inline extent: %w", err)
	}
	return content, nil
}
