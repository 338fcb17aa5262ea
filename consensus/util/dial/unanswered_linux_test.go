package dial

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/nettest"
)

func TestEveryConnectionNoticesASilentPeer(t *testing.T) {
	listener := nettest.Listen(t)
	conn, err := Within(0)(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var limit, probes int
	onSocket(conn, func(socket int) {
		limit, _ = unix.GetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		probes, _ = unix.GetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_KEEPALIVE)
	})
	if limit != 60_000 || probes != 1 {
		t.Errorf("the limit is %d ms, and keep-alive is %d", limit, probes)
	}
}
