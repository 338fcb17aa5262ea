package nodetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/settings"
)

// A node that stops hands leadership over, finishes what is under way, and serves who still comes, whom it tells to go:
// on connections that were idle, and on new ones. Then it ends.
func TestStopServesWhoStillComes(t *testing.T) { nettest.Run(t, testStopServesWhoStillComes) }

func testStopServesWhoStillComes(t *testing.T) {
	const timeout = 40 * time.Second
	c := Start(t, 3, func(cfg *settings.Config) { cfg.ShutdownTimeout = timeout })
	m := c.Leader()
	client := &http.Transport{DialContext: clientNetwork(t).Dial}
	defer client.CloseIdleConnections()
	if reused, closes, err := m.begin(client); err != nil || reused || closes {
		t.Fatalf("before the stop: %v, on a connection of before: %t, the last answer on it: %t", err, reused, closes)
	}
	content := Bytes(1, 1<<20)
	body, feed := io.Pipe()
	pushed := make(chan error, 1)
	go func() { // the receive below waits for it
		_, _, err := m.expect(http.StatusCreated, "POST", "/v2/a/blobs/uploads/?digest="+Digest(content), body)
		pushed <- err
	}()
	if _, err := feed.Write(content[:1<<19]); err != nil {
		t.Fatal(err)
	}
	c.Eventually(FormTimeout, "the upload to be under way", func() error {
		return m.wantMetric(`atoll_gateway_limit_in_use{limit="uploads"} 1`)
	})

	began := time.Now()
	m.cancelRun()
	c.Eventually(FormTimeout, "another node leads, and the balancer can know", func() error {
		if c.Leader() == m {
			return errors.New("it still leads")
		}
		if err := m.getOK("http://" + m.Config.Operations.Listen + "/readyz"); err == nil || !strings.Contains(err.Error(), "shutting down") {
			return fmt.Errorf("/readyz says %w", err)
		}
		return nil
	})
	for _, idle := range []bool{true, false} {
		if reused, closes, err := m.begin(client); err != nil || reused != idle || !closes {
			t.Errorf("after it: %v, on a connection of before: %t, want %t, the last answer on it: %t", err, reused, idle, closes)
		}
	}
	if _, err := feed.Write(content[1<<19:]); err != nil {
		t.Error(err)
	}
	feed.Close()
	if err := <-pushed; err != nil {
		t.Errorf("the upload that was under way: %v", err)
	}
	if err := m.wait(); err != nil {
		t.Errorf("the end: %v", err)
	}
	if took := time.Since(began); took > timeout/2 {
		t.Errorf("a node that nobody asks takes %s to end", took)
	}
	m.Start()
	m.WaitReady()
	c.Check()
}

// begin begins an upload. It says whether that was on a connection that the client had already, and whether the answer
// is the last one on it.
func (m *Member) begin(client *http.Transport) (reused, closes bool, err error) {
	ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		GotConn: func(conn httptrace.GotConnInfo) { reused = conn.Reused },
	})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, m.URL()+"/v2/a/blobs/uploads/", nil)
	if err != nil {
		return false, false, err
	}
	response, err := client.RoundTrip(request)
	if err != nil {
		return reused, false, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusAccepted {
		err = errors.New(response.Status)
	}
	_, readErr := io.Copy(io.Discard, response.Body)
	return reused, response.Close, errors.Join(err, readErr)
}
