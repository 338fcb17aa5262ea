package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// Diagnose tries each step of a pull from an upstream, on connections of its own, and stores nothing. The image is named as clients
// name it, with or without the upstream's prefix. An error says that the name is of no use.
func (u *Upstreams) Diagnose(ctx context.Context, upstream *proto.Upstream, image string) (*diagnosis.Diagnosis, error) {
	name, digest, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(image), upstream.GetName()+"/"), "@")
	name, tag, _ := strings.Cut(name, ":")
	switch name = remoteName(upstream, name); {
	case !reference.ValidRepository(name), tag != "" && !reference.ValidTag(tag), digest != "" && reference.CheckDigest(digest) != nil:
		return nil, errors.New("give an image that the upstream has, without a host, like library/alpine:3")
	case !allows(upstream, name):
		return nil, fmt.Errorf("%s is not among the repositories that are fetched from upstream %s: check another image, or add it", name, upstream.GetName())
	}
	client, err := outbound.New(clientConfig(upstream, u.Guard, u.Passwords))
	if err := cmp.Or(checkPassword(upstream), err); err != nil {
		return nil, err
	}
	defer client.Close()
	trial := diagnosis.Begin(ctx, client, u.Passwords.Describe(upstream.GetUser(), upstream.GetPasswordFile()), u.Passwords.Node)
	trial.Pull(ctx, name, cmp.Or(digest, tag, "latest"))
	return trial.End(), nil
}

// probeTimeout bounds how long adding an upstream waits for it.
const probeTimeout = 3 * time.Second

// HasNothingPublic reports whether an upstream asks every client for a password. One that does not answer may have something.
func (u *Upstreams) HasNothingPublic(ctx context.Context, upstream *proto.Upstream) bool {
	client, err := outbound.New(clientConfig(&proto.Upstream{Url: upstream.GetUrl(), Ca: upstream.GetCa()}, u.Guard, u.Passwords))
	if err != nil {
		return false
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return outbound.HasNothingPublic(client.Registry().Ping(ctx))
}
