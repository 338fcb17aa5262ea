package gateway

import (
	"bytes"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// The deadline passes in the middle of a file, and a client that has taken enough by then gets the rest.
func TestSlowClientGetsAllOfAFile(t *testing.T) {
	content, path := make([]byte, 16<<20), filepath.Join(t.TempDir(), "blob")
	_, _ = rand.Read(content)
	filetest.Write(t, path, content)
	armed := make(chan struct{}, 100)
	server := httptest.NewServer(http.HandlerFunc(func(to http.ResponseWriter, _ *http.Request) {
		defer close(armed)
		file, err := os.Open(path)
		if err == nil {
			defer file.Close()
			to.Header().Set("Content-Length", strconv.Itoa(len(content)))
			now := func() time.Time { armed <- struct{}{}; return time.Now() }
			w := &response{ResponseWriter: to, request: &http.Request{}, control: http.NewResponseController(to), now: now, idle: 2 * time.Second}
			_, err = w.sendFile(&io.LimitedReader{R: file, N: int64(len(content))})
		}
		if err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	answer, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	<-armed
	<-armed // Buffers have taken the first bytes, and then the time was up.
	if got, err := io.ReadAll(answer.Body); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d bytes that differ from the file: %v", len(got), err)
	}
}

// A feed of events flushes before it has anything to say. No refusal and no second header may follow that.
func TestFlushStartsTheResponse(t *testing.T) {
	to := httptest.NewRecorder()
	w := &response{ResponseWriter: to, request: &http.Request{}, control: http.NewResponseController(to), now: time.Now, idle: time.Minute}
	if err := http.NewResponseController(w).Flush(); err != nil || !to.Flushed || w.status != http.StatusOK {
		t.Errorf("flushed %t with status %d: %v", to.Flushed, w.status, err)
	}
}
