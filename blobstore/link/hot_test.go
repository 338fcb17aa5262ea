package link

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

func BenchmarkHot(b *testing.B)    { alloctest.Bench(b, hotFunctions) }
func TestAllocations(t *testing.T) { alloctest.Check(t, hotFunctions) }

// hotFunctions are what is done to each message with cells between two nodes.
func hotFunctions(t testing.TB) []alloctest.Function {
	cells := bytes.Repeat([]byte("cell"), 256<<10)
	answer := &proto.ShardAnswer{CellChecksums: []uint32{1, 2, 3, 4}}
	var sent bytes.Buffer
	if err := newLink(bufferConn{Writer: &sent}).send(answer, cells); err != nil {
		t.Fatal(err)
	}
	from, received := bytes.NewReader(nil), make([]byte, len(cells))
	sender, receiver := newLink(bufferConn{Writer: io.Discard}), newLink(readerConn{Reader: from})
	return []alloctest.Function{
		{Name: "send cells", Allocs: 2, Call: func() {
			if err := sender.send(answer, cells); err != nil {
				t.Fatal(err)
			}
		}},
		{Name: "receive cells", Allocs: 1, Call: func() {
			from.Reset(sent.Bytes())
			_, bulk, err := receiver.receive(answer, maxHeadBytes)
			if err == nil {
				err = receiver.receiveBulk(received[:bulk])
			}
			if err != nil {
				t.Fatal(err)
			}
		}},
	}
}

// readerConn is a connection that is read from memory.
type readerConn struct {
	net.Conn
	io.Reader
}

func (r readerConn) Read(p []byte) (int, error) { return r.Reader.Read(p) }
