package registrytest

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
)

// Answering returns a Dial that leads to a server in memory, which answers each request with the bytes that answer returns.
func Answering(answer func(*http.Request) string) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			if request, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				_, _ = io.WriteString(far, answer(request))
			}
		}()
		return near, nil
	}
}
