package nettest

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	conformance "golang.org/x/net/nettest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

// connect returns the ends of a new connection between the hosts a and b.
func connect(t *testing.T, n *Network) (a, b net.Conn) {
	t.Helper()
	listener, err := n.Host("b").Listen("127.0.0.2:0")
	must(t, err)
	defer listener.Close()
	a, err = n.Host("a").Dial(t.Context(), "tcp", listener.Addr().String())
	must(t, err)
	b, err = listener.Accept()
	must(t, err)
	return a, b
}

func write(c net.Conn, bytes int) error {
	_, err := c.Write(make([]byte, bytes))
	return err
}

// read gives up after a minute.
func read(c net.Conn, bytes int) error {
	if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, bytes))
	return err
}

func wantArrival(t *testing.T, c net.Conn, bytes int, after time.Duration) {
	t.Helper()
	began := time.Now()
	must(t, read(c, bytes))
	if time.Since(began) != after {
		t.Fatalf("%d bytes arrived after %s, want %s", bytes, time.Since(began), after)
	}
}

func TestConnKeepsTheContract(t *testing.T) {
	conformance.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b := connect(t, New())
		return a, b, func() {
			a.Close()
			b.Close()
		}, nil
	})
}

func TestSpeed(t *testing.T) {
	Subtest(t, "each direction has its delay", func(t *testing.T) {
		Of(t).SetDefaultSpeed(Speed{Delay: time.Second})
		Of(t).SetSpeed("b", "a", Speed{Delay: 2 * time.Second})
		began := time.Now()
		a, b := connect(t, Of(t))
		if time.Since(began) != 3*time.Second {
			t.Errorf("connecting took %s, want one round trip", time.Since(began))
		}
		must(t, write(a, windowBytes))
		wantArrival(t, b, windowBytes, time.Second)
		must(t, write(b, 1))
		wantArrival(t, a, 1, 2*time.Second)
	})
	Subtest(t, "connections share the bandwidth", func(t *testing.T) {
		Of(t).SetSpeed("a", "b", Speed{BytesPerSecond: packetBytes})
		a1, b1 := connect(t, Of(t))
		a2, b2 := connect(t, Of(t))
		must(t, write(a1, 3*packetBytes))
		must(t, write(a2, packetBytes))
		wantArrival(t, b1, packetBytes, time.Second)
		wantArrival(t, b2, packetBytes, 3*time.Second)
	})
}

func TestCut(t *testing.T) {
	Subtest(t, "holds back one direction until it heals", func(t *testing.T) {
		Of(t).SetDefaultSpeed(Speed{Delay: time.Second})
		a, b := connect(t, Of(t))
		Of(t).Cut("a", "b")
		must(t, write(a, 1))
		must(t, write(b, 1))
		wantArrival(t, a, 1, time.Second)
		must(t, a.Close())
		wantError(t, read(b, 1), os.ErrDeadlineExceeded)
		Of(t).Heal("a", "b")
		wantArrival(t, b, 1, time.Second)
		wantError(t, read(b, 1), io.EOF)
	})
	for _, cut := range []route{{"a", "b"}, {"b", "a"}} {
		Subtest(t, "from "+cut.from+" leaves a dial unanswered", func(t *testing.T) {
			_, b := connect(t, Of(t))
			Of(t).Cut(cut.from, cut.to)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := Of(t).Host("a").Dial(ctx, "tcp", b.LocalAddr().String())
			wantError(t, err, context.DeadlineExceeded)
		})
	}
}

func TestEnd(t *testing.T) {
	Subtest(t, "a reset loses what was not read", func(t *testing.T) {
		a, b := connect(t, Of(t))
		must(t, write(a, 1))
		Of(t).Reset("b", "a")
		wantError(t, read(b, 1), syscall.ECONNRESET)
		wantError(t, write(a, 1), syscall.EPIPE)
	})
	Subtest(t, "a peer learns of a reboot only by its link", func(t *testing.T) {
		a, b := connect(t, Of(t))
		Of(t).Cut("a", "b")
		Of(t).Reboot("a")
		wantError(t, read(a, 1), syscall.ECONNRESET)
		wantError(t, read(b, 1), os.ErrDeadlineExceeded)
		Of(t).Heal("a", "b")
		wantError(t, read(b, 1), syscall.ECONNRESET)
	})
	Subtest(t, "a close ends the peer's wait for room", func(t *testing.T) {
		a, b := connect(t, Of(t))
		time.AfterFunc(time.Second, func() { b.Close() })
		wantError(t, write(a, windowBytes+1), syscall.EPIPE)
	})
	Subtest(t, "the second write to a closed end fails", func(t *testing.T) {
		a, b := connect(t, Of(t))
		must(t, b.Close())
		must(t, write(a, 1))
		wantError(t, write(a, 1), syscall.EPIPE)
	})
	Subtest(t, "a half-closed end still reads", func(t *testing.T) {
		a, b := connect(t, Of(t))
		must(t, a.(*conn).CloseWrite())
		wantError(t, read(b, 1), io.EOF)
		must(t, write(b, 1))
		wantArrival(t, a, 1, 0)
	})
}

func TestAddresses(t *testing.T) {
	const address = "127.0.0.2:5000"
	n := New()
	listener, err := n.Host("b").Listen(address)
	must(t, err)
	_, err = n.Host("c").Listen(address)
	wantError(t, err, syscall.EADDRINUSE)
	waiting, err := n.Host("a").Dial(t.Context(), "tcp", address)
	must(t, err)
	if remote, ok := waiting.RemoteAddr().(*net.TCPAddr); !ok || remote.String() != address {
		t.Errorf("the remote address is %#v", waiting.RemoteAddr())
	}

	must(t, listener.Close())
	wantError(t, read(waiting, 1), io.EOF)
	_, err = listener.Accept()
	wantError(t, err, net.ErrClosed)
	_, err = n.Host("a").Dial(t.Context(), "tcp", address)
	wantError(t, err, syscall.ECONNREFUSED)
	_, err = n.Host("c").Listen(address)
	must(t, err)
}
