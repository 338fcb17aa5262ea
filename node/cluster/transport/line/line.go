// Package line carries small and frequent gRPC calls on connections of their own, one call after the other.
//
// gRPC passes a call from goroutine to goroutine, which is much of the work of a linearizable read. On a line the caller writes
// and reads by itself, and one goroutine answers. Lines are only a short cut: a call that finds none free goes by gRPC.
//
// The server greets with an empty proto.LineAnswer: TLS 1.3 alone does not tell a client that its certificate is accepted.
// A call is a proto.LineCall and the request. Its answer is a proto.LineAnswer and, unless that has an error, the response.
// Each message is preceded by its length as a varint. Deadlines don't travel, and the server does not notice that a caller has
// left, so methods must bound their own time.
package line

import (
	"bufio"
	"net"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/protowire"
	pb "google.golang.org/protobuf/proto"
)

const (
	// maxHeadBytes bounds a LineCall.
	maxHeadBytes = 1 << 10
	// maxMessageBytes bounds all other messages.
	maxMessageBytes = 8 << 20
	// bufferBytes is the memory that a line keeps for each direction. A command with an inline blob fits.
	bufferBytes = 20 << 10
)

// line is one end of a connection, for one goroutine at a time.
type line struct {
	conn net.Conn
	in   *bufio.Reader
	out  []byte
}

func newLine(conn net.Conn) *line {
	return &line{conn: conn, in: bufio.NewReaderSize(conn, bufferBytes), out: make([]byte, 0, bufferBytes)}
}

// send sends messages in one write.
func (l *line) send(messages ...pb.Message) (err error) {
	out := l.out
	for _, m := range messages {
		out = protowire.AppendVarint(out, uint64(pb.Size(m)))
		if out, err = (pb.MarshalOptions{}).MarshalAppend(out, m); err != nil {
			return err
		}
	}
	_, err = l.conn.Write(out)
	return err
}

func (l *line) receive(into pb.Message, maxBytes int64) error {
	return protodelim.UnmarshalOptions{MaxSize: maxBytes}.UnmarshalFrom(l.in, into)
}

// abort closes the connection at once, even while it is in use.
func (l *line) abort() {
	conn := l.conn
	if secured, ok := conn.(interface{ NetConn() net.Conn }); ok { // TLS would say goodbye first
		conn = secured.NetConn()
	}
	_ = conn.Close() // The line is broken either way.
}
