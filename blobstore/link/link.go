// Package link transfers shards between nodes, over connections of their own.
//
// Links (links.go) are a node's connections to the others: ShardWriter (shardwriter.go) writes a shard to another node,
// and ReadCells (shardreader.go) reads one. LinkServer (linkserver.go) answers them from this node's disks, and Service
// (service.go) answers by gRPC what is not about a shard's bytes. link.go has the format of the messages.
package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// Links are separate from gRPC's connections but use the same certificates. A link carries one call after the other.
// Each call consists of a few messages (proto.ShardCall) in an order that both ends know:
//
//	offset  bytes
//	     0      4  bytes of the head, h
//	     4      4  bytes of the bulk, b
//	     8      h  head, a protobuf message, or nothing
//	 8 + h      b  bulk: bytes of a shard
//
// Numbers are big endian. Bulk goes from its memory straight to the connection, and from there to where it is needed.
// DESIGN.md says why this does not use gRPC.
const (
	linkPrefixBytes = 8
	// maxHeadBytes is enough for the checksums of MaxShardCells cells. maxCallBytes is enough for a call, which is
	// received before the caller is known to be allowed to make it.
	maxHeadBytes, maxCallBytes = 2 << 20, 16 << 10
	// linkMemoryBytes is how much memory a link keeps for later heads.
	linkMemoryBytes = 64 << 10
	// maxBulkBytes bounds the bulk of one message.
	maxBulkBytes = 8 << 20
	// recordBytes is the size of a TLS record. A message's first record has its head and as much of its bulk as fits.
	recordBytes = 16 << 10
)

// errLink means that the other end does not follow the protocol.
var errLink = errors.New("not a message of a link")

// link is one end of a connection for shards. One goroutine may send while another receives.
type link struct {
	conn net.Conn
	// meter reads and writes conn.
	meter *flow.Meter
	// sending is the buffer for a message's first record, and receiving that for a head.
	sending, receiving []byte
	prefix             [linkPrefixBytes]byte
	corked             *CorkedConn // nil if there is none
}

func newLink(conn net.Conn) *link {
	l := &link{conn: conn, meter: flow.NewMeter(conn)}
	if secured, ok := conn.(interface{ NetConn() net.Conn }); ok {
		l.corked, _ = secured.NetConn().(*CorkedConn)
	}
	return l
}

// send sends a message. It has finished with the bulk when it returns. After an error the link can't be used any more.
func (l *link) send(head pb.Message, bulk ...[]byte) error {
	size := 0
	for _, piece := range bulk {
		size += len(piece)
	}
	first := append(l.sending[:0], make([]byte, linkPrefixBytes)...)
	if head != nil {
		var err error
		if first, err = (pb.MarshalOptions{}).MarshalAppend(first, head); err != nil {
			return fmt.Errorf("marshal %T: %w", head, err)
		}
	}
	binary.BigEndian.PutUint32(first, uint32(len(first)-linkPrefixBytes))
	binary.BigEndian.PutUint32(first[4:], uint32(size))
	for i := 0; i < len(bulk) && len(first) < recordBytes; i++ {
		fits := min(len(bulk[i]), recordBytes-len(first))
		first = append(first, bulk[i][:fits]...)
		if bulk[i] = bulk[i][fits:]; len(bulk[i]) > 0 {
			break
		}
	}
	if l.sending = first; len(first) > linkMemoryBytes {
		l.sending = nil
	}
	if size < recordBytes || l.corked == nil {
		return l.write(first, bulk)
	}
	l.corked.out.Hold(size)
	return errors.Join(l.write(first, bulk), l.corked.out.Release())
}

func (l *link) write(first []byte, bulk [][]byte) error {
	if _, err := l.meter.Write(first); err != nil {
		return err
	}
	for _, piece := range bulk {
		if len(piece) == 0 {
			continue
		}
		if _, err := l.meter.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// receive receives a message up to its bulk. It returns whether the message has a head, of at most maxHead bytes, and
// the size of its bulk, which the caller reads. Errors: io.EOF if the other end has closed the link before the message,
// errLink.
func (l *link) receive(head pb.Message, maxHead uint32) (hasHead bool, bulkBytes int, err error) {
	if _, err := io.ReadFull(l.meter, l.prefix[:]); err != nil {
		return false, 0, err
	}
	headBytes, bulk := binary.BigEndian.Uint32(l.prefix[:]), binary.BigEndian.Uint32(l.prefix[4:])
	if headBytes > maxHead || bulk > maxBulkBytes {
		return false, 0, fmt.Errorf("%w: head of %d bytes, bulk of %d", errLink, headBytes, bulk)
	}
	if cap(l.receiving) < int(headBytes) {
		l.receiving = make([]byte, headBytes)
	}
	encoded := l.receiving[:headBytes]
	if headBytes > linkMemoryBytes {
		l.receiving = nil
	}
	if _, err := io.ReadFull(l.meter, encoded); err != nil {
		return false, 0, unexpectedEnd(err)
	}
	if err := pb.Unmarshal(encoded, head); err != nil {
		return false, 0, fmt.Errorf("%w: %w", errLink, err)
	}
	return headBytes > 0, int(bulk), nil
}

// receiveBulk fills buf with the next part of a message's bulk.
func (l *link) receiveBulk(buf []byte) error {
	_, err := io.ReadFull(l.meter, buf)
	return unexpectedEnd(err)
}

func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// abort closes the connection at once, even while others use it.
func (l *link) abort() {
	conn := l.conn
	if secured, ok := conn.(interface{ NetConn() net.Conn }); ok { // TLS would say goodbye first
		conn = secured.NetConn()
	}
	_ = conn.Close() // The link is broken either way.
}
