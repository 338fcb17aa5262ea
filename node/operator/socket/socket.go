// Package socket connects operators to a node: HTTP over a Unix socket in its data folder (socket.go).
// Whoever can open the socket has all rights, and the node knows which user did (caller.go). ask.go is the client's side,
// answer.go the node's. The requests themselves are in package operator.
package socket

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

// Name is the socket's file name in the data folder.
const Name = "admin.sock"

// socketPath returns a short path to the socket, valid until release is called. A socket's path may have at most 107
// bytes on Linux (unix(7)); a data folder's may be longer, but has a short name through /proc/self/fd.
func socketPath(dir string) (path string, release func(), err error) {
	if runtime.GOOS != "linux" {
		return "", nil, linux.ErrNeeded
	}
	folder, err := os.Open(dir)
	if err != nil {
		return "", nil, err
	}
	return filepath.Join(fmt.Sprintf("/proc/self/fd/%d", folder.Fd()), Name), func() { folder.Close() }, nil
}

// Dial connects to the node with this data folder.
func Dial(ctx context.Context, dir string) (net.Conn, error) {
	if found, ok := standIns.Load(dir); ok {
		s := found.(*standIn)
		return s.network.Dial(ctx, "tcp", s.Addr().String())
	}
	path, release, err := socketPath(dir)
	if err != nil {
		return nil, err
	}
	defer release()
	var dialer net.Dialer
	return dialer.DialContext(ctx, "unix", path)
}

// Listen opens the socket in a data folder that this process has locked.
func Listen(dir string) (net.Listener, error) {
	path, release, err := socketPath(dir)
	if err != nil {
		return nil, err
	}
	defer release()
	// The lock is ours, so a socket found here was left by a dead process.
	if err := os.Remove(filepath.Join(dir, Name)); err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	listener.(*net.UnixListener).SetUnlinkOnClose(false)
	if err := os.Chmod(filepath.Join(dir, Name), 0o600); err != nil {
		listener.Close()
		return nil, err
	}
	return listener, nil
}
