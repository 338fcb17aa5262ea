package netlab

import (
	"io"
	"net"
)

// Relay joins each connection of a listener with one from dial, until the listener is closed. When one of the two ends, so does the other.
func Relay(listener net.Listener, dial func() (net.Conn, error)) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			far, err := dial()
			if err != nil {
				near.Close()
				return
			}
			go pass(far, near)
			pass(near, far)
		}()
	}
}

func pass(to, from net.Conn) {
	defer to.Close()
	_, _ = io.Copy(to, from) // Both ends see a broken connection.
}
