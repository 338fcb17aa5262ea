package upstream

import (
	"cmp"
	"errors"
	"hash"
	"io"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// checkSize refuses a blob that is wrongly empty: it has no last bytes to hold back.
func checkSize(digest string, size uint64) error {
	if size == 0 && !reference.HasDigest(nil, digest) {
		return errDigest
	}
	return nil
}

// verify returns a reader that gives a blob's last bytes only if all match the digest. ended is called once, at the end or with the
// first error, and returns the error to report.
func verify(body io.ReadCloser, digest string, size uint64, ended func(read uint64, err error) error) io.ReadCloser {
	algorithm, _, _ := reference.SplitDigest(digest)
	return &verifier{ReadCloser: body, algorithm: algorithm, digest: digest, size: size, hash: reference.NewHash(algorithm), ended: ended}
}

type verifier struct {
	io.ReadCloser
	algorithm, digest string
	size, read        uint64
	hash              hash.Hash
	ended             func(uint64, error) error
	err               error
}

func (v *verifier) Read(p []byte) (int, error) {
	if v.err != nil {
		return 0, v.err
	}
	n, err := v.ReadCloser.Read(p[:min(uint64(len(p)), v.size-v.read)])
	v.hash.Write(p[:n])
	switch v.read += uint64(n); {
	case v.read == v.size && reference.FormatDigest(v.algorithm, v.hash) == v.digest:
		err = nil
	case v.read == v.size:
		n, err = 0, errDigest
	case err == nil:
		return n, nil
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	v.err = cmp.Or(v.ended(v.read, err), io.EOF)
	return n, v.err
}
