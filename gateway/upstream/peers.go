package upstream

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"slices"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

// others returns the ids of the other nodes that answer. Witnesses are left out: they have no room for blobs.
func (u *Upstreams) others() (ids []string) {
	for _, node := range u.Store.LocalNodes() {
		serves := node.GetState() != proto.NodeState_NODE_STATE_REMOVED && !node.GetWitness()
		if id := node.GetId(); id != u.Peers.Self() && serves && u.Peers.Reachable(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Rank sorts nodes into the order in which they are responsible for an upstream's name or a blob's digest.
func Rank(ids []string, key string) {
	slices.SortFunc(ids, func(a, b string) int {
		x, y := sha256.Sum256([]byte(a+key)), sha256.Sum256([]byte(b+key))
		return bytes.Compare(x[:], y[:])
	})
}

// peersBefore returns the nodes that rank before this one.
func (u *Upstreams) peersBefore(key string) []proto.UpstreamsClient {
	ids := append(u.others(), u.Peers.Self())
	Rank(ids, key)
	return u.clients(ids[:slices.Index(ids, u.Peers.Self())])
}

// fetchersBefore is peersBefore for a blob. One node fetches all blobs of an upstream with a limit, so that it holds for the cluster.
func (u *Upstreams) fetchersBefore(name blobName) []proto.UpstreamsClient {
	if u.limitsBandwidth(name) {
		return u.peersBefore(nameOf(name.repository))
	}
	return u.peersBefore(name.digest)
}

func (u *Upstreams) limitsBandwidth(name blobName) bool {
	return u.Store.LocalUpstream(nameOf(name.repository)).GetBytesPerSecond() > 0
}

// claimRate has all nodes leave an upstream's rate to clients for a while.
func (u *Upstreams) claimRate(name string) {
	request := &proto.UpstreamGiveWay{Name: name}
	u.claims.Join(name, func(ctx context.Context) (any, error) {
		_, err := service{u: u}.GiveWay(ctx, request)
		for _, id := range u.others() {
			if conn, err := u.Peers.Conn(id); err == nil {
				_, _ = proto.NewUpstreamRatesClient(conn).GiveWay(ctx, request) // One that misses it slows down at its own 429.
			}
		}
		return nil, err
	})
}

func (u *Upstreams) clients(ids []string) (clients []proto.UpstreamsClient) {
	for _, id := range ids {
		if conn, err := u.Peers.Conn(id); err == nil {
			clients = append(clients, proto.NewUpstreamsClient(conn))
		}
	}
	return clients
}

// Register lets other nodes turn to this one.
func (u *Upstreams) Register(registrar grpc.ServiceRegistrar) {
	proto.RegisterUpstreamsServer(registrar, service{u: u})
	proto.RegisterUpstreamRatesServer(registrar, service{u: u})
}

type service struct {
	proto.UnimplementedUpstreamsServer
	proto.UnimplementedUpstreamRatesServer
	u *Upstreams
}

func (s service) Ask(ctx context.Context, q *proto.UpstreamQuestion) (*proto.UpstreamAnswer, error) {
	if err := s.u.Store.CatchUp(ctx); err != nil { // The caller may know a newer revision of the upstream.
		return nil, err
	}
	from, err := s.u.sourceOf(q.GetRepository())
	if err != nil {
		return nil, err
	}
	asked := question{source: from, kind: q.GetKind(), repository: q.GetRepository(), reference: q.GetReference()}
	return s.u.await(ctx, s.u.underException(asked), direct)
}

func (s service) Fetch(wanted *proto.UpstreamFetch, stream proto.Upstreams_FetchServer) error {
	err := s.send(wanted, stream)
	if f := failureIn(err); f != nil {
		return stream.Send(&proto.UpstreamAnswer{Failure: f})
	}
	return err
}

func (s service) send(wanted *proto.UpstreamFetch, stream proto.Upstreams_FetchServer) error {
	if err := reference.CheckDigest(wanted.GetDigest()); err != nil {
		return err
	}
	body, size, err := s.u.readDirect(stream.Context(), blobName{wanted.GetRepository(), wanted.GetDigest()}, wanted.GetOffset())
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // only read
	if err := stream.Send(&proto.UpstreamAnswer{Size: size}); err != nil {
		return err
	}
	_, err = io.Copy(pieces{stream}, body)
	return err
}

// pieces sends each write as an answer.
type pieces struct{ stream proto.Upstreams_FetchServer }

func (w pieces) Write(p []byte) (int, error) {
	return len(p), w.stream.Send(&proto.UpstreamAnswer{Content: p})
}

func (s service) GiveWay(_ context.Context, request *proto.UpstreamGiveWay) (*proto.UpstreamAnswer, error) {
	from, err := s.u.sourceNamed(request.GetName())
	if err == nil {
		from.client.GiveWay()
	}
	return &proto.UpstreamAnswer{}, err
}

func (s service) Report(context.Context, *proto.UpstreamReportRequest) (*proto.UpstreamReport, error) {
	return s.u.ownReport(), nil
}
