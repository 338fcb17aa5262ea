package pull

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

const (
	// The files of an archive may have maxExpansion times its size, and spareBytes more.
	maxExpansion, spareBytes = 200, 16 << 20
	// maxWindow bounds the memory that an archive can make zstd use.
	maxWindow = 128 << 20
)

func decompress(l layer, content io.Reader) (io.ReadCloser, error) {
	switch l.archive {
	case ".tar.gz":
		return gzip.NewReader(content)
	case ".tar.zst":
		decoder, err := zstd.NewReader(content, zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return decoder.IOReadCloser(), nil
	}
	return io.NopCloser(content), nil
}

// unpack places the files of a verified archive. It makes no links or devices, and folders only for files.
func (j *job) unpack(ctx context.Context, l layer, content io.ReaderAt) (files []file, err error) {
	const unreadable = "it is not the archive that its media type says (%w): get it as it is with 'atoll image export'"
	plain, err := decompress(l, io.NewSectionReader(content, 0, l.Size))
	if err != nil {
		return nil, fmt.Errorf(unreadable, err)
	}
	defer plain.Close()
	archive, room := tar.NewReader(interruptible{ctx, plain}), l.Size*maxExpansion+spareBytes
	for range maxNames + 1 {
		header, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return files, nil
		case err != nil:
			return nil, fmt.Errorf(unreadable, err)
		case header.Typeflag == tar.TypeDir, header.Typeflag == tar.TypeXGlobalHeader:
			continue
		case header.Typeflag != tar.TypeReg:
			return nil, fmt.Errorf("its entry %.200q is a link or a special file: %s", header.Name, otherWay)
		case header.Size > room:
			return nil, fmt.Errorf("it unpacks to more than %d times its size: push it without compression", maxExpansion)
		}
		f, err := j.unpackEntry(ctx, l, header, archive)
		if err != nil {
			return nil, err
		}
		files, room = append(files, f), room-f.Size
	}
	return nil, errTooMany
}

func (j *job) unpackEntry(ctx context.Context, l layer, header *tar.Header, content io.Reader) (file, error) {
	executable := fs.FileMode(header.Mode & 0o111)
	entry, err := j.folder.openPart(ctx, l.key()+entrySuffix, reference.SHA256, fileMode|executable, new(atomic.Int64))
	if err != nil {
		return file{}, err
	}
	_, err = copyUntil(ctx, entry, content)
	f, there := file{Name: strings.TrimPrefix(header.Name, "./"), Digest: entry.digest(), Size: entry.size}, false
	if err == nil {
		err = j.names.claim(f)
	}
	if err == nil {
		there, err = j.folder.has(ctx, f)
	}
	if err != nil || there {
		return f, errors.Join(err, j.folder.discard(entry))
	}
	return f, j.folder.place(entry, f.Name)
}
