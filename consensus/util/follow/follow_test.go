package follow

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// TestFilesAreFollowed: files are checked regularly, and a fault is logged once.
func TestFilesAreFollowed(t *testing.T) {
	var log bytes.Buffer
	found := make(chan error) // by one look each
	files := New("file", zerolog.New(&log), func() (bool, error) { return false, <-found }, func(*zerolog.Event) {})
	files.interval = time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- files.Run(ctx) }()
	broken := errors.New("broken")
	for _, err := range []error{broken, broken, nil, broken} {
		found <- err
	}
	cancel()
	close(found)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if told := strings.Count(log.String(), "keeping the old one"); told != 2 {
		t.Errorf("told %d times that a file can't be used: %s", told, &log)
	}
}
