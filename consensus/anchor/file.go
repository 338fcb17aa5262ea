package anchor

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

const (
	// File is the name of the anchor's file, in the folder of its database.
	File = "anchor"
	// TempFile is its name while it is created. A crash may leave it behind.
	TempFile = File + durable.NewSuffix
)

// The file holds two copies, written in turns, so that one of them is whole whatever happens; the one with the higher
// number counts.
//
//	offset  bytes
//	     0      8  magic; its last byte is the format's version
//	     8      8  number, big endian
//	    16     80  root, or zeros for no anchor
//	    96      4  CRC32C of checksumPrefix and all of the above, big endian
const (
	magic         = "atollan\x01"
	copyBytes     = 100
	copySpace     = 4096
	copies        = 2
	checksumBytes = 4
	// checksumPrefix is what a record with an empty key in a bucket "anchor" would have in front of its checksum
	// (package metadata).
	checksumPrefix = "\x06anchor\x00\x00\x00\x00"
)

// savedRoot returns the root in the anchor's file; nil if it has none, or there is no such file. Error: ErrCorrupt.
func savedRoot(dir string) (root []byte, _ error) {
	file, err := os.Open(filepath.Join(dir, File))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var newest uint64
	for place := range int64(copies) {
		content := make([]byte, copyBytes)
		if _, err := file.ReadAt(content, place*copySpace); err != nil {
			return nil, fmt.Errorf("%w: read %s: %w", ErrCorrupt, file.Name(), err)
		}
		body := content[:copyBytes-checksumBytes]
		if binary.BigEndian.Uint32(content[len(body):]) != checksum(body) {
			continue // Power may have failed while it was written.
		}
		rest, ok := bytes.CutPrefix(body, []byte(magic))
		if !ok {
			return nil, fmt.Errorf("%s has a format that this release does not know", file.Name())
		}
		if number := binary.BigEndian.Uint64(rest); root == nil || number > newest {
			newest, root = number, rest[8:]
		}
	}
	if root == nil {
		return nil, fmt.Errorf("%w: both copies in %s are damaged", ErrCorrupt, file.Name())
	}
	if bytes.Equal(root, make([]byte, rootBytes)) {
		return nil, nil
	}
	return root, nil
}

func checksum(body []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli) // the library keeps it
	return crc32.Update(crc32.Checksum([]byte(checksumPrefix), table), table, body)
}
