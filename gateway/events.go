package gateway

import (
	"context"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// PullEvents hears of pulls, which leave no record of a change.
type PullEvents interface {
	WantsPulls(repository string) bool
	// Pulled must not wait.
	Pulled(pull *proto.Change)
}

// maxAgentBytes bounds the User-Agent in an event.
const maxAgentBytes = 256

// asAuthor returns the context for a request that writes: its changes say who has made them, and how.
func (g *gateway) asAuthor(ctx context.Context, x *exchange) context.Context {
	ctx = metadata.WithAccount(ctx, x.who.Name())
	if x.operation == opUpload { // no event
		return ctx
	}
	return metadata.WithClientRequest(ctx, g.clientRequest(x))
}

func (g *gateway) clientRequest(x *exchange) *proto.ClientRequest {
	agent := x.r.UserAgent()
	request := &proto.ClientRequest{Id: x.id, Method: x.r.Method, UserAgent: brief.Cut(agent, maxAgentBytes)}
	if client := g.clientOf(x); !isInside(x.r) && proxies.ValidHost(client.Host) {
		request.Address, request.Registry = client.Address, clipText(strings.ToValidUTF8(client.Registry(), ""))
	}
	return request
}

// reportPull tells of a client's GET of a manifest.
func (g *gateway) reportPull(x *exchange, manifest *proto.Manifest) {
	if g.cfg.PullEvents == nil || !g.cfg.PullEvents.WantsPulls(x.repository) || isInside(x.r) {
		return
	}
	pull := &proto.Change{
		TimeUnixMs: x.begun.UnixMilli(), Account: x.who.Name(), Repository: x.repository, Request: g.clientRequest(x),
		NewDigest: manifest.GetDigest(), MediaType: manifest.GetMediaType(), Size: manifest.GetSize(),
	}
	if !x.byDigest() {
		pull.Tag = x.reference
	}
	g.cfg.PullEvents.Pulled(pull)
}
