package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// OpenBlob opens a blob of one of this cluster's repositories at the other end of a mirror, in whichever direction that copies. It
// does not check the digest. Error: errors.ErrUnsupported if no mirror that runs covers the repository.
func (m *Mirrors) OpenBlob(ctx context.Context, repository, digest string) (io.ReadCloser, error) {
	failure, active := errors.ErrUnsupported, m.active()
	for _, key := range slices.Sorted(maps.Keys(active)) {
		content, err := m.openBlobAt(outbound.InBackground(ctx), active[key], repository, digest)
		if err == nil {
			return content, nil
		}
		if !errors.Is(err, errors.ErrUnsupported) {
			failure = fmt.Errorf("mirror %s: %s", active[key].GetName(), outbound.Explain(err))
		}
	}
	return nil, failure
}

func (m *Mirrors) openBlobAt(ctx context.Context, mirror *proto.Mirror, repository, digest string) (io.ReadCloser, error) {
	e, err := m.open(mirror)
	if err != nil {
		return nil, err
	}
	var content io.ReadCloser
	name, err := scope{mirror: mirror, isCached: m.isCached}.nameThere(ctx, e, repository)
	if err == nil {
		_, content, err = e.other.Repository(name).Blobs().FetchReference(ctx, digest)
	}
	if err != nil {
		e.other.Close()
		return nil, err
	}
	return blobWithClient{content, e.other}, nil
}

// nameThere returns what the other registry calls one of this cluster's repositories. Error: errors.ErrUnsupported.
func (s scope) nameThere(ctx context.Context, e *ends, repository string) (string, error) {
	stripped, hasPrefix := strings.CutPrefix(repository, s.mirror.GetPrefix())
	switch {
	case s.mirror.GetPushes() && s.hasRepository(repository):
		return s.atTarget(repository), nil
	case s.mirror.GetPushes() || !hasPrefix:
		return "", errors.ErrUnsupported
	case s.mirror.GetStrip() == 0 && s.hasRepository(stripped):
		return stripped, nil
	case s.mirror.GetStrip() == 0:
		return "", errors.ErrUnsupported
	}
	names, err := s.repositories(ctx, e.source, "")
	if at := slices.IndexFunc(names, func(name string) bool { return s.atTarget(name) == repository }); at >= 0 {
		return names[at], nil
	}
	if err == nil {
		err = errors.ErrUnsupported
	}
	return "", err
}

type blobWithClient struct {
	io.ReadCloser
	client *outbound.Client
}

func (b blobWithClient) Close() error {
	defer b.client.Close()
	return b.ReadCloser.Close()
}
