package node

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/redirect"
	atoll "github.com/atollregistry/atoll/proto"
)

// homes tells the gateway which node should serve a blob.
type homes struct {
	self string
	// nodes returns the members that hold shards, with their latest state.
	nodes   func() []layout.NodeInfo
	members func() []*atoll.Node
	// serves reports whether a client sent to another node would be served there.
	serves func(member *atoll.Node) bool
	// atHand reports whether this node can read a blob without others.
	atHand func(digest string, extents []*atoll.Extent) bool
	// keeps reports whether this node could cache a whole blob.
	keeps func(extents []*atoll.Extent) bool
	// conn returns the connection to a node.
	conn func(id string) (grpc.ClientConnInterface, error)
	// acrossZones makes the nodes of all zones neighbours.
	acrossZones bool
}

// Home implements redirect.Homes. A holder that clients can't reach, or that might be dead, is
// no home, unless it is this node, which the client has reached.
func (h homes) Home(digest string, extents []*atoll.Extent) redirect.Home {
	urls := map[string]string{}
	for _, member := range h.members() {
		if member.Id != h.self && member.RedirectUrl != "" && h.serves(member) {
			urls[member.Id] = member.RedirectUrl
		}
	}
	nodes := slices.DeleteFunc(h.nodes(), func(n layout.NodeInfo) bool { return n.ID != h.self && urls[n.ID] == "" })
	id := layout.Home(nodes, digest, extents, h.self)
	return redirect.Home{URL: urls[id], Self: id == h.self, AtHand: h.atHand(digest, extents), Keeps: h.keeps(extents)}
}

// Neighbours implements redirect.Homes with the nodes of this one's zone, unless acrossZones is set. Another zone may be far from the clients.
func (h homes) Neighbours() (urls []string) {
	members := h.members()
	self := slices.IndexFunc(members, func(member *atoll.Node) bool { return member.Id == h.self })
	if self < 0 {
		return nil
	}
	for _, member := range slices.Concat(members[self+1:], members[:self]) {
		near := h.acrossZones || member.Zone == members[self].Zone
		if !member.Witness && near && member.RedirectUrl != "" && h.serves(member) {
			urls = append(urls, member.RedirectUrl)
		}
	}
	return urls
}

// Offer implements redirect.Homes.
func (h homes) Offer(ctx context.Context, url string, offer redirect.Offer) bool {
	members := h.members()
	at := slices.IndexFunc(members, func(member *atoll.Node) bool { return member.Id != h.self && member.RedirectUrl == url })
	if at < 0 {
		return false
	}
	conn, err := h.conn(members[at].Id)
	if err != nil {
		return false
	}
	request := &atoll.OfferPullRequest{Digest: offer.Digest, Bytes: offer.Bytes, Backlog: offer.Backlog, Home: offer.Home}
	answer, err := atoll.NewNetworkClient(conn).OfferPull(ctx, request)
	return err == nil && answer.GetAccepted()
}
