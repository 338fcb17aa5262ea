package transport

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport/line"
	atoll "github.com/atollregistry/atoll/proto"
)

// takesLines reports whether a method is called so often that it is worth a line. All of these bound their own time.
func takesLines(method string) bool {
	switch method {
	case atoll.Consensus_ReadIndex_FullMethodName, atoll.Consensus_ConfirmTerm_FullMethodName, atoll.Consensus_Propose_FullMethodName,
		atoll.Consensus_RaftStats_FullMethodName, atoll.History_CompareHistory_FullMethodName, atoll.Membership_Heartbeat_FullMethodName,
		atoll.Network_OfferPull_FullMethodName:
		return true
	}
	return false
}

// NewLineServer is NewServer for calls on lines, with the same checks.
func NewLineServer(clusterID func() string, mayCall func(caller identity.Certified, method string) error) *line.Server {
	return line.NewServer(func(ctx context.Context, conn net.Conn, call *atoll.LineCall) (context.Context, error) {
		admitted, ok := conn.(*nodeConn)
		if !ok || !takesLines(call.GetMethod()) {
			return nil, status.Errorf(codes.Unimplemented, "method %q can't be called on this connection", call.GetMethod())
		}
		if err := mayCall(admitted.node, call.GetMethod()); err != nil {
			return nil, err
		}
		caller := &grpcpeer.Peer{Addr: conn.RemoteAddr(), AuthInfo: callerInfo{node: admitted.node}}
		return grpcpeer.NewContext(ctx, caller), sameCluster(call.GetClusterId(), clusterID())
	})
}

// callOnLine makes a gRPC call on a line, if there is one for it. Of the options it heeds grpc.Peer.
func (p *Pool) callOnLine(ctx context.Context, lines *line.Client, method string, request, reply any, options []grpc.CallOption) (made bool, err error) {
	if !takesLines(method) {
		return false, nil
	}
	to, err := lines.Call(ctx, &atoll.LineCall{Method: method, ClusterId: p.ClusterID()}, request.(pb.Message), reply.(pb.Message))
	for _, option := range options {
		if wanted, ok := option.(grpc.PeerCallOption); ok {
			wanted.PeerAddr.Addr = to
		}
	}
	return to != nil, err
}
