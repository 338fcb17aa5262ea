package metadata

import (
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/packed"
	"github.com/atollregistry/atoll/proto"
)

// Most inline extents are configurations of images, which shrink to a third. The proposer compresses them, so that this happens
// once, and the log gets shorter too.
const (
	deflateLevel = 4
	// minDeflatedBytes is the least that is worth it.
	minDeflatedBytes = 512
	// deflatedPieceBytes is contentPieceBytes for such extents. They are short, so large pieces would leave a third of each page empty.
	deflatedPieceBytes = 400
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
		if !isInlineJSON(e) {
			continue
		}
		if deflated := packed.Deflate(e.GetContent()); deflated != nil {
			e.Content, e.DeflatedBytes = deflated, uint32(len(deflated))
		}
	}
}

func isInlineJSON(e *proto.Extent) bool {
	content := e.GetContent()
	return len(content) >= minDeflatedBytes && uint64(len(content)) == e.GetSize() && content[0] == '{'
}
