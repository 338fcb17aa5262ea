package auditexport

import (
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// dropAllPackets makes a socket as silent as a machine that has lost its power.
func dropAllPackets(t *testing.T, conn net.Conn) {
	t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	var filterErr error
	err = raw.Control(func(socket uintptr) {
		filterErr = unix.SetsockoptSockFprog(int(socket), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err != nil || filterErr != nil {
		t.Fatal(err, filterErr)
	}
}

func TestRecordsArriveOnlyWhenTheServerAcknowledgesThem(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // It has no socket filters.
	listener, err := plain.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	accepted := make(chan net.Conn, 1)
	go func() {
		if conn, err := listener.Accept(); err == nil {
			accepted <- conn
			_, _ = io.Copy(io.Discard, tls.Server(conn, certified.TLS))
		}
	}()
	server := Syslog{Address: listener.Addr().String(), TLS: func() (*tls.Config, error) { return &tls.Config{InsecureSkipVerify: true}, nil }}
	defer server.Close()
	if err := server.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	conn := <-accepted
	defer conn.Close()

	if arrived, err := server.Send(t.Context(), []string{"a", "b"}); arrived != 2 || err != nil {
		t.Fatalf("%d of 2 records have arrived at a sound server: %v", arrived, err)
	}
	dropAllPackets(t, conn)
	if arrived, err := server.Send(t.Context(), []string{"c"}); arrived != 0 || err == nil || !strings.Contains(err.Error(), "acknowledged nothing") {
		t.Errorf("%d records have arrived at a silent server: %v", arrived, err)
	}
}
