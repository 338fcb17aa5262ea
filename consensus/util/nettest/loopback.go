package nettest

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Listen opens a real port on the loopback interface, until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

// Dial connects to a real port, until the test ends.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	dialer := net.Dialer{Timeout: 30 * time.Second}
	conn, err := dialer.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// FreeAddress returns an address on the loopback interface where nobody listens.
func FreeAddress(t testing.TB) string {
	t.Helper()
	listener := Listen(t)
	listener.Close()
	return listener.Addr().String()
}

// Serve calls handle for each connection to a listener, and returns its address. When the test ends, it closes the
// listener and the connections, and waits for the calls.
func Serve(t testing.TB, listener net.Listener, handle func(net.Conn)) (address string) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			stop := context.AfterFunc(ctx, func() { conn.Close() })
			running.Go(func() {
				defer stop()
				defer conn.Close()
				handle(conn)
			})
		}
	})
	t.Cleanup(func() {
		cancel()
		listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

// Relay passes bytes between a client and a real port, until the server has closed the connection.
func Relay(client net.Conn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	go func() { // It ends when the caller closes the client's connection.
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(client, server)
}
