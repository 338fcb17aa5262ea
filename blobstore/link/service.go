package link

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// Service answers other nodes from this node's disks: over gRPC, and for shards over links (linkserver.go).
type Service struct {
	proto.UnimplementedShardsServer
	// node is this node's id.
	node    string
	disks   *disk.Disks
	buffers *buffer.Pool
	// repair carries out repair tasks from the leader, and scrub reports on this node's scrub.
	repair repairCall
	scrub  scrubCall
	reader *disk.Reader
	// writerTimeout is the constant, less in tests.
	writerTimeout time.Duration
}

// What the service needs from the store besides its disks.
type (
	repairCall func(context.Context, *proto.RepairRequest) (*proto.RepairResponse, error)
	scrubCall  func(now bool) *proto.ScrubResponse
)

// NewService returns a service with at most maxReads concurrent reads of each disk.
func NewService(node string, disks *disk.Disks, buffers *buffer.Pool, maxReads int, repair repairCall, scrub scrubCall) *Service {
	return &Service{node: node, disks: disks, buffers: buffers, repair: repair, scrub: scrub, reader: disks.NewReader(maxReads), writerTimeout: writerTimeout}
}

// Repair implements the Shards service.
func (s *Service) Repair(ctx context.Context, request *proto.RepairRequest) (*proto.RepairResponse, error) {
	if err := checkAddressee(ctx, s.node); err != nil {
		return nil, err
	}
	answer, err := s.repair(ctx, request)
	return answer, toStatus(err)
}

// Scrub implements the Shards service.
func (s *Service) Scrub(ctx context.Context, request *proto.ScrubRequest) (*proto.ScrubResponse, error) {
	if err := checkAddressee(ctx, s.node); err != nil {
		return nil, err
	}
	return s.scrub(request.GetNow()), nil
}

// readShard reads cells into a buffer. The caller releases it if it is not nil, even after an error.
func (s *Service) readShard(ctx context.Context, request *proto.ReadShardRequest, watch disk.WatchCaller) (checksums []uint32, cells *buffer.Buffer, err error) {
	checksums, _, err = s.reader.ReadInto(ctx, request, func(size int) ([]byte, error) {
		if size > layout.MaxReadBytes {
			return nil, fmt.Errorf("%d bytes at once: %w", size, layout.ErrInvalid)
		}
		cells = s.buffers.Overdraw(size)
		return cells.Data, nil
	}, watch)
	return checksums, cells, err
}
