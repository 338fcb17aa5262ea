package cache

import "path/filepath"

// ForeignPiece is a file in the cache of another data folder. It begins with Bytes bytes of its blob, from Offset on.
type ForeignPiece struct {
	Path, Digest  string
	Offset, Bytes uint64
}

// ForeignPieceAt returns the piece that a file is named after; ok is false if it has no such name.
func ForeignPieceAt(path string) (piece ForeignPiece, ok bool) {
	n, ok := parseFileName(filepath.Base(path))
	if !ok {
		return ForeignPiece{}, false
	}
	return ForeignPiece{Path: path, Digest: n.digest, Offset: n.offset, Bytes: min(pieceBytes, n.blobBytes-n.offset)}, true
}
