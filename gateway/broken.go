package gateway

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// pullingAgents resolve tags with HEAD, and may have the lost layer already. When they push, they ask for every layer anyway.
var pullingAgents = []string{"containerd/", "docker/", "buildkit/", "atoll"}

// hideBroken denies a manifest with a lost layer or platform to a client that may be about to push it. crane, oras, regctl and helm send
// nothing of an image whose manifest is there, so their push would heal nothing.
func (g *gateway) hideBroken(x *exchange, manifest *proto.Manifest) error {
	if g.cfg.IsBroken == nil || x.r.Method != http.MethodHead || x.edge != nil || isInside(x.r) {
		return nil
	}
	if slices.ContainsFunc(pullingAgents, func(agent string) bool { return strings.HasPrefix(x.r.UserAgent(), agent) }) {
		return nil
	}
	broken, err := g.cfg.IsBroken(x.repository, manifest)
	if broken && g.mayPush(x) {
		return fmt.Errorf("manifest %s has lost a layer or a platform: %w", manifest.GetDigest(), metadata.ErrManifestUnknown)
	}
	return err
}
