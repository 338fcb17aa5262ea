package blobstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/proto"
)

// This file asks and tells what is on the nodes' disks, whatever the records say.

const (
	// findTimeout bounds the search for shard files, for which a reader waits.
	findTimeout = 3 * time.Second
	// maxFound bounds the files that a node lists for one search.
	maxFound = 1000
	// freshFor is how long after its write a shard is read without a pace. The write has had one, and its repair waits for the space.
	freshFor = 10 * time.Minute
	// confirmTimeout is what a holder gets for a confirmation, beside the time to read the shards.
	confirmTimeout = 30 * time.Second
)

// fileService implements proto.ShardFilesServer.
type fileService struct {
	proto.UnimplementedShardFilesServer
	store *Store
}

// Confirm implements proto.ShardFilesServer.
func (f fileService) Confirm(ctx context.Context, request *proto.ConfirmShardsRequest) (*proto.ConfirmShardsResponse, error) {
	return onDisks(ctx, f.store.confirmations, func() (*proto.ConfirmShardsResponse, error) { return f.confirmAll(ctx, request) })
}

func (f fileService) confirmAll(ctx context.Context, request *proto.ConfirmShardsRequest) (*proto.ConfirmShardsResponse, error) {
	answer := &proto.ConfirmShardsResponse{}
	for _, shard := range request.GetShards() {
		err := f.store.confirm(ctx, shard)
		if ctx.Err() != nil {
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		if errors.Is(err, disk.ErrShardUnknown) || errors.Is(err, layout.ErrChecksum) || errors.Is(err, disk.ErrDisk) {
			f.store.reports.Add(shard.GetExtentId(), int(shard.GetShardNumber()), shard.GetNodeId())
		}
		answer.Sound = append(answer.Sound, err == nil)
	}
	return answer, nil
}

// confirm fails unless this node has a sound file of the shard now.
func (s *Store) confirm(ctx context.Context, shard *proto.ShardRef) error {
	id, err := layout.NewShardID(shard.GetExtentId(), shard.GetShardNumber())
	if err != nil {
		return err
	}
	if shard.GetNodeId() != s.cluster.Self() {
		return fmt.Errorf("this is not node %s: %w", shard.GetNodeId(), layout.ErrInvalid)
	}
	for _, d := range s.disks.Serving() {
		err := d.Use(func() error { return s.confirmOnDisk(ctx, d, id) })
		if !errors.Is(err, disk.ErrShardUnknown) && !errors.Is(err, outside.ErrSilent) {
			return err
		}
	}
	if _, err := s.disks.Lacks(shard.GetExtentId(), shard.GetShardNumber()); err != nil {
		return err
	}
	return disk.ErrShardUnknown
}

func (s *Store) confirmOnDisk(ctx context.Context, d *disk.Disk, id layout.ShardID) error {
	file, err := d.Identify(id)
	if err != nil {
		return err
	}
	wait := func(bytes int) error { return s.confirmPace.WaitN(ctx, bytes) }
	if file.Age().Abs() < freshFor {
		wait = func(int) error { return ctx.Err() }
	}
	_, err, _ = s.confirmReads.Do(d.Dir()+id.String(), func() (any, error) { return d.Verify(id, wait) })
	return err
}

// confirmOn implements upkeep.Holders.
func (s *Store) confirmOn(ctx context.Context, node string, shards []*proto.ShardRef, bytes int64) ([]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout+time.Duration(bytes/upkeep.SlowBytesPerSecond)*time.Second)
	defer cancel()
	answer, err := s.askFiles(ctx, node, &proto.ConfirmShardsRequest{Shards: shards}, fileService.Confirm, proto.ShardFilesClient.Confirm)
	return answer.GetSound(), err
}

// Find implements proto.ShardFilesServer.
func (f fileService) Find(ctx context.Context, request *proto.FindShardsRequest) (*proto.FindShardsResponse, error) {
	return onDisks(ctx, f.store.searches, func() (*proto.FindShardsResponse, error) {
		var files []*proto.ShardFile
		if id := request.GetExtentId(); len(id) == layout.ExtentIDBytes {
			files = f.store.filesOfOrigin(id)
		} else {
			files = f.store.sweeps.UnrecordedOfSize(request.GetExtentSize())
		}
		return &proto.FindShardsResponse{Files: files[:min(len(files), maxFound)]}, nil
	})
}

// filesOfOrigin returns the files here that descend from the same extent as one with this id. They share its folder.
func (s *Store) filesOfOrigin(extentID []byte) (files []*proto.ShardFile) {
	for _, d := range s.disks.Serving() {
		found, err := d.Get(func() ([]*proto.ShardFile, error) { return filesOfOriginOn(d, extentID) })
		if err != nil {
			s.log.Warn().Err(err).Msg("cannot search a disk for shards")
		}
		files = append(files, found...)
	}
	return files
}

func filesOfOriginOn(d *disk.Disk, extentID []byte) (files []*proto.ShardFile, err error) {
	err = d.List(extentID[0], func(ids []layout.ShardID) error {
		for _, id := range ids {
			if !layout.SameOrigin(id.Extent[:], extentID) {
				continue
			}
			if file, err := d.Describe(id); err == nil { // A damaged one is of no use.
				files = append(files, file)
			}
		}
		return nil
	})
	return files, err
}

// findFiles returns what the nodes that answer have found, by their ids.
func (s *Store) findFiles(ctx context.Context, request *proto.FindShardsRequest) map[string][]*proto.ShardFile {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	found := map[string][]*proto.ShardFile{}
	for _, node := range s.cluster.Nodes() {
		asked.Go(func() {
			answer, _ := s.askFiles(ctx, node.ID, request, fileService.Find, proto.ShardFilesClient.Find) // The others may have enough.
			mu.Lock()
			defer mu.Unlock()
			found[node.ID] = answer.GetFiles()
		})
	}
	asked.Wait()
	return found
}

// Lookalikes returns the extents of a size that can be read from shard files without a record. Only a digest can tell whose bytes they have.
func (s *Store) Lookalikes(ctx context.Context, size uint64) []*proto.Extent {
	return layout.Assemble(s.findFiles(ctx, &proto.FindShardsRequest{ExtentSize: size}), nil)
}

// askFiles calls a method of a node's ShardFiles service, which may be this node's.
func (s *Store) askFiles[In, Out any](ctx context.Context, node string, request In,
	own func(fileService, context.Context, In) (Out, error), other func(proto.ShardFilesClient, context.Context, In, ...grpc.CallOption) (Out, error),
) (none Out, _ error) {
	if node == s.cluster.Self() {
		return own(fileService{store: s}, ctx, request)
	}
	if !slices.ContainsFunc(s.cluster.Nodes(), func(n layout.NodeInfo) bool { return n.ID == node && n.Healthy }) {
		return none, fmt.Errorf("node %s does not answer: %w", node, layout.ErrInsufficientNodes)
	}
	conn, err := s.connTo(node)
	if err != nil {
		return none, err
	}
	return other(proto.NewShardFilesClient(conn), ctx, request)
}

// onDisks runs work on this node's disks, in one of some slots. It returns when ctx ends, even if a disk hangs.
func onDisks[Out any](ctx context.Context, slots chan struct{}, work func() (Out, error)) (none Out, _ error) {
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	var answer Out
	done := make(chan error, 1)
	go func() { // ends with the disk's answer
		defer func() { <-slots }()
		var err error
		answer, err = work()
		done <- err
	}()
	select {
	case err := <-done:
		return answer, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
