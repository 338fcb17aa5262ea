package bench

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// PullSlowly has clients of the first node read a layer at a rate, which may be 0, until ctx ends. The layer must last
// that long. A client is done if it was answered and not cut off, and its latency is the time until the answer began.
// Clients that still wait for an answer are neither done nor failed.
func (c *Crowd) PullSlowly(ctx context.Context, dialer *net.Dialer, layer Layer, clients int, bytesPerSecond int64) Outcome {
	record := outcomeRecord{began: time.Now()}
	get := call{method: http.MethodGet, url: c.tags.base(0) + "/blobs/" + layer.blob.digest, want: []int{http.StatusOK}}
	var group sync.WaitGroup
	for range clients {
		group.Go(func() {
			own := c.newClient(dialer)
			defer own.http.CloseIdleConnections()
			response, err := own.send(ctx, get)
			waited := time.Since(record.began)
			if err == nil {
				defer response.Body.Close()
				record.add(waited, false, readSlowly(ctx, response.Body, bytesPerSecond))
			} else if ctx.Err() == nil {
				record.add(waited, false, err)
			}
		})
	}
	group.Wait()
	return record.outcome()
}

// readSlowly fails if the body ends before ctx.
func readSlowly(ctx context.Context, body io.Reader, bytesPerSecond int64) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
		if _, err := io.CopyN(io.Discard, body, bytesPerSecond); err != nil && ctx.Err() == nil {
			return fmt.Errorf("read a layer slowly: %w", err)
		}
	}
}
