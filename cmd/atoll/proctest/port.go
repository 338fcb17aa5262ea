package proctest

import (
	"net"
	"strconv"
	"sync/atomic"
	"testing"
)

// nextPort is where the next search begins.
var nextPort atomic.Int64

const (
	// A test gets so many ports in a row, below those of outgoing connections. The last one is kept open until the test ends,
	// so that tests of other processes, too, leave the others alone.
	portsPerTest, firstTestPort, maxPortTests = 301, 12000, 60
)

// FreePort finds a port for a registry whose nodes' and edges' ports, up to 19, 119 and 219 above it, are free too.
func FreePort(t *testing.T) int {
	t.Helper()
	for range maxPortTests {
		port := firstTestPort + int(nextPort.Add(1))%maxPortTests*portsPerTest
		claim, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port+portsPerTest-1)))
		if err != nil {
			continue
		}
		free := true
		for _, first := range []int{port, port + 100, port + 200} {
			for at := first; at < first+20 && free; at++ {
				listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(at)))
				if free = err == nil; free {
					listener.Close()
				}
			}
		}
		if free {
			t.Cleanup(func() { claim.Close() })
			return port
		}
		claim.Close()
	}
	t.Fatal("no free ports")
	return 0
}
