package flow

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// Pushes and pulls are the clients' load, and what other nodes move is not. It ends soon after them.
func TestClientLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPacer()
		near, far := net.Pipe()
		defer near.Close()
		go func() { _, _ = io.Copy(far, far) }() // It ends when the pipe is closed.
		client, node := NewConn(near), NewConn(near)
		p.JoinClients(client)
		p.JoinNode(node, "n2", "shards")
		for range 20 {
			for _, c := range []*Conn{client, node} {
				if _, err := c.Write(make([]byte, 1000)); err != nil {
					t.Fatal(err)
				}
				if _, err := io.ReadFull(c, make([]byte, 1000)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
			p.ClientLoad()
		}
		if got := p.ClientLoad(); got < 1990 || got > 2000 {
			t.Errorf("the load is %d bytes a second, want 2000", got)
		}
		time.Sleep(10 * time.Second)
		if got := p.ClientLoad(); got > 20 {
			t.Errorf("the load is still %d bytes a second after the clients have left", got)
		}
	})
}
