package connection

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
)

func TestWhichConnectionsMustClose(t *testing.T) {
	for head, want := range map[string]bool{
		"HTTP/1.1":                               false,
		"HTTP/1.1\r\nContent-Length: 2":          false,
		"HTTP/1.1\r\nTransfer-Encoding: chunked": true,
		"HTTP/1.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 2": true,
		"HTTP/1.0\r\nConnection: keep-alive":                          true,
	} {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader("PATCH / " + head + "\r\nHost: a\r\n\r\n")))
		if err != nil {
			t.Fatal(err)
		}
		if got := MayHideMore(r); got != want {
			t.Errorf("%q: must close: %v", head, got)
		}
	}
}
