package connection

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// request returns one with these header lines, and chunks if it has no other end.
func request(header, body string) string {
	if strings.Contains(strings.ToLower(header), "chunked") {
		body = fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(body), body)
	}
	return "PATCH / HTTP/1.1\r\nHost: a\r\n" + header + "\r\n\r\n" + body
}

// lastMustClose sends requests on one connection, each after the answer to the one before, and returns whether it must close after the last.
func lastMustClose(t *testing.T, secured bool, requests ...string) (must bool) {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	server.Config = NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(r.Context()) // as tracing does
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Must", fmt.Sprint(MayHideMore(r) && !EndedPlainly(r)))
	}), nil, zerolog.Nop())
	server.Listener = NewListener(server.Listener, ListenerConfig{MaxConnections: 1, PlainHTTP: !secured})
	map[bool]func(){false: server.Start, true: server.StartTLS}[secured]()
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(gatewaytest.Patience))
	stream := io.ReadWriter(conn)
	if secured {
		stream = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	answers := bufio.NewReader(stream)
	for _, text := range requests {
		_, _ = io.WriteString(stream, text) // The answer tells.
		response, err := http.ReadResponse(answers, nil)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%v, %v", response, err)
		}
		_ = response.Body.Close()
		must = response.Header.Get("Must") == "true"
	}
	return must
}

func TestWhichConnectionsMustClose(t *testing.T) {
	const chunks = "Transfer-Encoding: chunked"
	plain, sized, both := request(chunks, "layer"), request("Content-Length: 2", "ab"), request(chunks+"\r\nContent-Length: 2", "ab")
	large := strings.Repeat("x", 2*framingBytes)
	for name, test := range map[string]struct {
		requests []string
		want     bool
	}{
		"a length":                      {[]string{sized}, false},
		"chunks":                        {[]string{plain}, false},
		"chunks after lengths":          {[]string{sized, plain, sized, sized, plain}, false},
		"many small layers":             {slices.Repeat([]string{request(chunks, large[:framingBytes/4])}, 10), false},
		"both":                          {[]string{both}, true},
		"both after lengths":            {[]string{sized, sized, both}, true},
		"both, in capitals":             {[]string{request("CONTENT-LENGTH: 2\r\n"+chunks, "ab")}, true},
		"a length that Go ignores":      {[]string{request("Content_Length: 2\r\n"+chunks, "ab")}, true},
		"a length far from the chunks":  {[]string{request("Content-Length: 2\r\nX: "+large[:50_000]+"\r\n"+chunks, "ab")}, true},
		"a length that came early":      {[]string{sized + both[:len(both)-15], both[len(both)-15:]}, true},
		"odd chunks":                    {[]string{request("Transfer-Encoding:\tchunked", "ab")}, true},
		"odd chunks after usual words":  {[]string{request(chunks, usualChunked), request("Transfer-Encoding:\r\n Chunked", "ab")}, true},
		"chunks after a bare line feed": {[]string{request("X: a\n"+chunks, "ab")}, true},
		"a bare line feed at the end":   {[]string{strings.TrimSuffix(plain, "\r\n") + "\nGET / HTTP/1.1\r\nHost: a\r\n\r\n"}, true},
		"the same after a blank":        {[]string{strings.TrimSuffix(plain, "\r\n\r\n") + " \r\n\nGET / HTTP/1.1\r\nHost: a\r\n\r\n"}, true},
		"a trailer":                     {[]string{strings.TrimSuffix(plain, "\r\n") + "X: a\r\n\r\n"}, true},
		"the old protocol":              {[]string{"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"}, true},
		"after bytes that are unseen":   {[]string{request(fmt.Sprint("Content-Length: ", len(large)), large), sized, plain}, true},
	} {
		if got := lastMustClose(t, false, test.requests...); got != test.want {
			t.Errorf("%s: must close: %v", name, got)
		}
	}
	if !lastMustClose(t, true, plain) {
		t.Error("encrypted chunks count as seen")
	}
}

func TestWordsCountOnceHoweverTheyArrive(t *testing.T) {
	text := []byte("lengthLENGTH" + usualChunked + usualChunked + "Chunked" + strings.Repeat("-", pieceBytes-80) + "Length" + usualChunked + "chunke length" + bareEnd)
	for size := 1; size <= len(text); size++ {
		var f framing
		for piece := range slices.Chunk(text, size) {
			f.read(piece)
		}
		if doubts := f.doubts.Load(); doubts != 6 {
			t.Fatalf("%d doubts after reads of %d bytes, want 6", doubts, size)
		}
	}
}
