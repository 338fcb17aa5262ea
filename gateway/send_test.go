package gateway

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestHeaderDoesNotWaitForLateContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := httptest.NewRecorder()
		w := &response{ResponseWriter: client, control: http.NewResponseController(client), now: time.Now}
		source, holder := io.Pipe()
		go func() {
			time.Sleep(29 * time.Second)
			_, _ = holder.Write([]byte("late"))
			holder.Close()
		}()
		buffers := &sync.Pool{New: func() any { return new(make([]byte, 8)) }}
		_, err := (&contentWriter{w: w, status: http.StatusPartialContent}).copyFrom(source, buffers)
		if err != nil || !client.Flushed || client.Code != http.StatusPartialContent || client.Body.String() != "late" {
			t.Errorf("the client has got %+v: %v", client, err)
		}
	})
}
