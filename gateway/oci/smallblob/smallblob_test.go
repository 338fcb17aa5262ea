package smallblob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

var hello = &proto.Blob{Digest: reference.DigestOf(reference.SHA256, []byte("hello")), Size: 5}

// disk has these bytes for the blob hello. If it is empty, it fails.
type disk string

func (d disk) Read(_ context.Context, _ []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	if d == "" {
		return nil, errors.New("too few shards")
	}
	return io.NopCloser(io.NewSectionReader(strings.NewReader(string(d)), int64(offset), int64(length))), nil
}

func (disk) ManifestBlob(_ context.Context, _, digest string) (*proto.Blob, error) {
	if digest != hello.GetDigest() {
		return nil, errors.New("manifest unknown")
	}
	return hello, nil
}

// outcome returns the content followed by the error, so that bytes which come with an error show.
func outcome(content []byte, err error) string {
	if err != nil {
		return fmt.Sprint(string(content), err)
	}
	return string(content)
}

func TestReads(t *testing.T) {
	read := func(d disk, limit uint64) string { return outcome(Read(t.Context(), d, hello, limit)) }
	head := func(d disk, limit uint64) string { return outcome(Head(t.Context(), d, hello, limit)) }
	manifest := func(d disk, m *proto.Manifest) string { return outcome(Manifest(t.Context(), d, d, "app", m)) }
	large := &proto.Manifest{Digest: hello.GetDigest(), StoredAsBlob: true}
	damaged := "blob " + hello.GetDigest() + " is damaged on this node: pull it to have it repaired"
	for _, test := range []struct{ name, got, want string }{
		{"a blob at the limit", read("hello", 5), "hello"},
		{"a blob above the limit", read("hello", 4), "blob " + hello.GetDigest() + " has 5 bytes, and only up to 4 are read"},
		{"wrong bytes", read("jello", 5), damaged},
		{"too few bytes", read("hel", 5), "unexpected EOF"},
		{"a failing source", read("", 5), "too few shards"},
		{"the head of a longer blob", head("hello", 2), "he"},
		{"the head of a shorter blob", head("hello", 512), "hello"},
		{"a manifest in its record", manifest("", &proto.Manifest{Content: []byte("{}")}), "{}"},
		{"a manifest in a blob", manifest("hello", large), "hello"},
		{"a manifest in a damaged blob", manifest("jello", large), damaged},
		{"a deleted manifest", manifest("hello", &proto.Manifest{StoredAsBlob: true}), "manifest unknown"},
	} {
		if test.got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, test.got, test.want)
		}
	}
}
