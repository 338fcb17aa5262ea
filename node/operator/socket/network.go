package socket

import (
	"context"
	"net"
	"sync"
)

// Network replaces the operating system's sockets in tests.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// standIns maps data folders to their open *standIn, as the file system does for real sockets.
var standIns sync.Map

// standIn is a port that takes the place of a data folder's socket.
type standIn struct {
	net.Listener
	network Network
	dir     string
}

// ListenOn is Listen for a network in memory. Dial finds the listener by the same name of the folder, and only in this process.
func ListenOn(network Network, dir string) (net.Listener, error) {
	listener, err := network.Listen("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s := &standIn{Listener: listener, network: network, dir: dir}
	standIns.Store(dir, s)
	return s, nil
}

// Close implements net.Listener.
func (s *standIn) Close() error {
	standIns.CompareAndDelete(s.dir, s)
	return s.Listener.Close()
}
