package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path"
	"sync/atomic"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// copyBytes is the buffer of each copy.
const copyBytes = 256 << 10

// errDisk marks a failure that no registry is to blame for.
var errDisk = errors.New("check the folder's disk, and run the pull again to continue")

// part is a work file that grows, with the hash of all that it has.
type part struct {
	name, algorithm string
	file            *os.File
	hash            hash.Hash
	size            int64
	// counted changes as size does.
	counted *atomic.Int64
}

// openPart creates a part, or continues the one that an earlier pull has left.
func (f *folder) openPart(ctx context.Context, name, algorithm string, mode fs.FileMode, counted *atomic.Int64) (_ *part, err error) {
	p := &part{name: path.Join(workFolder, name), algorithm: algorithm, hash: reference.NewHash(algorithm), counted: counted}
	if p.file, err = f.root.OpenFile(p.name, os.O_CREATE|os.O_RDWR, mode); err != nil {
		return nil, err
	}
	if p.size, err = copyUntil(ctx, p.hash, p.file); err != nil {
		p.file.Close()
		return nil, err
	}
	counted.Add(p.size)
	return p, nil
}

func (p *part) Write(b []byte) (int, error) {
	n, err := p.file.WriteAt(b, p.size)
	p.hash.Write(b[:n])
	p.size += int64(n)
	p.counted.Add(int64(n))
	if err != nil {
		return n, fmt.Errorf("%w: %w", err, errDisk)
	}
	return n, nil
}

func (p *part) digest() string { return reference.FormatDigest(p.algorithm, p.hash) }

func (p *part) empty() error {
	p.counted.Add(-p.size)
	p.size = 0
	p.hash.Reset()
	return p.file.Truncate(0)
}

// copyUntil is an io.Copy that ends with ctx. Reading a large file takes minutes.
func copyUntil(ctx context.Context, to io.Writer, from io.Reader) (int64, error) {
	return io.CopyBuffer(to, interruptible{ctx, from}, make([]byte, copyBytes))
}

type interruptible struct {
	ctx  context.Context
	from io.Reader
}

func (r interruptible) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	return n, cmp.Or(r.ctx.Err(), err)
}
