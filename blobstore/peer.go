package blobstore

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/proto"
)

// errStalled means that a node made no progress for Config.StallTimeout in a write, or for Config.ReadTimeout in a
// read.
var errStalled = errors.New("no progress")

// shardSink writes one shard to the node that is to hold it. It is for one goroutine. Cancelling the context that it
// was opened with ends a hanging call, unless a local disk hangs.
type shardSink interface {
	// promised returns how large the shard may become; 0 for no bound.
	promised() uint64
	// write appends cells and releases them.
	write(cells []*cell) error
	// beat sends a sign of life. It fails if the shard can't become durable any more.
	beat() error
	// commit makes the shard durable.
	commit(trailer *proto.ShardTrailer) error
	// close drops the shard, unless commit has succeeded.
	close()
}

// openSink begins a shard on a node and returns once the node has accepted it.
func (s *Store) openSink(ctx context.Context, node string, header *proto.ShardHeader, progress *link.Progress) (shardSink, error) {
	if node == s.cluster.Self() {
		writer, err := s.disks.Create(header)
		if err != nil {
			return nil, err
		}
		promise, err := writer.Promise()
		if err != nil {
			writer.Abort()
			return nil, err
		}
		return &diskSink{writer: writer, promise: promise}, nil
	}
	writer, err := s.links.CreateWatched(ctx, node, header, progress)
	if err != nil {
		return nil, err
	}
	return peerSink{writer}, nil
}

// LinkServer returns a server for other nodes' connections, over which they read and write shards.
func (s *Store) LinkServer(admit link.Admit) *link.LinkServer {
	return link.NewLinkServer(s.server, admit)
}

// connTo returns a connection for calls of a node's Shards service. Any other node that answers at its address refuses
// them.
func (s *Store) connTo(node string) (grpc.ClientConnInterface, error) {
	conn, err := s.cluster.Conn(node)
	if err != nil {
		return nil, err
	}
	return link.Addressed(conn, node), nil
}

// diskSink is a shardSink on this node's disk.
type diskSink struct {
	writer    *disk.ShardWriter
	promise   uint64
	pieces    [][]byte
	checksums []uint32
}

func (d *diskSink) promised() uint64 { return d.promise }

func (d *diskSink) write(cells []*cell) error {
	d.pieces, d.checksums = d.pieces[:0], d.checksums[:0]
	for _, c := range cells {
		defer c.release()
		d.pieces, d.checksums = append(d.pieces, c.data), append(d.checksums, c.checksum)
	}
	return d.writer.WriteCells(d.pieces, d.checksums)
}

func (d *diskSink) beat() error { return nil }

func (d *diskSink) commit(trailer *proto.ShardTrailer) error {
	_, err := d.writer.Commit(trailer)
	return err
}

func (d *diskSink) close() { d.writer.Abort() }

// peerSink is a shardSink on another node.
type peerSink struct{ writer *link.ShardWriter }

func (p peerSink) promised() uint64 { return p.writer.Promised() }

func (p peerSink) write(cells []*cell) error {
	data := make([][]byte, 0, len(cells))
	for _, c := range cells {
		defer c.release()
		data = append(data, c.data)
	}
	return p.writer.Write(data...)
}

func (p peerSink) beat() error { return p.writer.Beat() }

func (p peerSink) commit(trailer *proto.ShardTrailer) error { return p.writer.Commit(trailer) }

func (p peerSink) close() { p.writer.Abort() }

// readRun reads cells of a shard from its holder into buf, which must have the size of the run, and checks them.
func (s *Store) readRun(ctx context.Context, node string, run layout.ShardRun, buf []byte, progress *link.Progress) (err error) {
	var checksums []uint32
	if node == s.cluster.Self() {
		checksums, err = s.readDisk(ctx, run, buf)
	} else {
		checksums, err = s.links.ReadCellsWatched(ctx, node, run.Request(), buf, progress)
	}
	if err != nil {
		return err
	}
	return run.Verify(checksums, buf)
}

// readDisk reads from this node's disks.
func (s *Store) readDisk(ctx context.Context, run layout.ShardRun, buf []byte) ([]uint32, error) {
	checksums, data, err := s.ownReads.ReadCells(ctx, run.Request(), buf)
	if err == nil && len(data) != len(buf) {
		err = fmt.Errorf("%d bytes instead of %d: %w", len(data), len(buf), layout.ErrChecksum)
	}
	return checksums, err
}

// suspect reports a node that has failed in a transfer.
func (s *Store) suspect(node string, err error) {
	if node == s.cluster.Self() {
		s.log.Error().Err(err).Msg("this node's disk failed a transfer")
		return
	}
	s.cluster.Suspect(node, err)
}
