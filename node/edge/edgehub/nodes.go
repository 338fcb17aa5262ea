package edgehub

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/proto"
)

// Answer says how this node answers the questions of nodes on a topic. It must be called before the node serves.
func (h *Hub) Answer(topic string, answer func(ctx context.Context, request []byte) ([]byte, error)) {
	h.topics[topic] = answer
}

// Ask puts a question to the hub of a node, which may be this one.
func (h *Hub) Ask(ctx context.Context, nodeID, topic string, request []byte) ([]byte, error) {
	if nodeID == h.cfg.Peers.Self() {
		return h.answer(ctx, topic, request)
	}
	conn, err := h.cfg.Peers.Conn(nodeID)
	if err != nil {
		return nil, err
	}
	answer, err := proto.NewEdgesClient(conn).Ask(ctx, &proto.AskEdgesRequest{Topic: topic, Message: request})
	return answer.GetMessage(), err
}

func (h *Hub) answer(ctx context.Context, topic string, request []byte) ([]byte, error) {
	answer := h.topics[topic]
	if answer == nil {
		return nil, status.Errorf(codes.Unimplemented, "this node does not know the topic %q: upgrade it", topic)
	}
	return answer(ctx, request)
}

// Service answers the other nodes.
func (h *Hub) Service() proto.EdgesServer { return service{hub: h} }

type service struct {
	proto.UnimplementedEdgesServer
	hub *Hub
}

// Ask implements proto.EdgesServer.
func (s service) Ask(ctx context.Context, r *proto.AskEdgesRequest) (*proto.AskEdgesResponse, error) {
	message, err := s.hub.answer(ctx, r.GetTopic(), r.GetMessage())
	return &proto.AskEdgesResponse{Message: message}, err
}
