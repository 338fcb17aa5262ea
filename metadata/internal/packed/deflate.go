package packed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
)

var (
	deflaters = sync.Pool{New: func() any {
		deflater, _ := flate.NewWriterDict(nil, flate.BestCompression, commonText) // Only an invalid level fails.
		return deflater
	}}
	inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}
)

// Deflate compresses an image's configuration, more slowly and much better than Value. It returns nil if that gains nothing.
func Deflate(content []byte) []byte {
	deflater := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(deflater)
	var deflated bytes.Buffer
	deflater.Reset(&deflated)
	_, err := deflater.Write(content)
	if errors.Join(err, deflater.Close()) != nil || deflated.Len() >= len(content) {
		return nil
	}
	// The digest was checked before, so a fault of the compressor would show only at a pull.
	if back, err := Inflate(deflated.Bytes(), len(content)); err != nil || !bytes.Equal(back, content) {
		return nil
	}
	return deflated.Bytes()
}

// Inflate undoes Deflate for content of that size.
func Inflate(deflated []byte, size int) ([]byte, error) {
	inflater := inflaters.Get().(io.Reader)
	defer inflaters.Put(inflater)
	if err := inflater.(flate.Resetter).Reset(bytes.NewReader(deflated), commonText); err != nil {
		return nil, err
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(inflater, content); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return content, nil
}
