//go:build linux

package deploytest

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// client uses the registry through its Service, verifies the certificate, and never tries again.
type client struct {
	t              *testing.T
	http           http.Client
	host, password string
	pushed         []string
	// header is that of the last answer.
	header http.Header
}

// newClient does what the chart's notes say.
func newClient(k *kubernetes, host string) *client {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(filetest.Read(k.t, filepath.Join(k.pods[0].volumes["tls"], "ca.crt"))))
	transport := &http.Transport{DialContext: k.dialer(k.get("Service/atoll")), TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}
	return &client{
		t: k.t, http: http.Client{Transport: transport, Timeout: patience},
		host: host, password: k.pods[0].atoll("user", "add", "alice", "--group", "admins"),
	}
}

func (c *client) do(method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequest(method, "https://"+c.host+"/v2/app/blobs/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.SetBasicAuth("alice", c.password)
	answer, err := requesttest.Read(c.http.Do(request))
	if err != nil {
		return nil, err
	}
	c.header = answer.Header
	if answer.StatusCode > http.StatusCreated {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, strings.TrimSpace(answer.Text))
	}
	return []byte(answer.Text), nil
}

// push pushes a new blob, and pulls the first.
func (c *client) push() error {
	blob := nodetest.Bytes(uint64(len(c.pushed)), layerBytes)
	if _, err := c.do("POST", "uploads/?digest="+nodetest.Digest(blob), blob); err != nil {
		return err
	}
	c.pushed = append(c.pushed, nodetest.Digest(blob))
	return c.pull(c.pushed[0])
}

func (c *client) pull(digests ...string) error {
	for _, digest := range digests {
		blob, err := c.do("GET", digest, nil)
		if err != nil {
			return err
		}
		if nodetest.Digest(blob) != digest {
			return fmt.Errorf("blob %s has other bytes", digest)
		}
	}
	return nil
}

// during pushes and pulls while something happens. No request may fail.
func (c *client) during(happen func()) {
	var working sync.WaitGroup
	defer working.Wait()
	ctx, stop := context.WithCancel(c.t.Context())
	defer stop()
	working.Go(func() {
		for pace := time.Tick(time.Second); ctx.Err() == nil; <-pace {
			if err := c.push(); err != nil {
				c.t.Errorf("at %s: %v", time.Now().Format(time.TimeOnly), err)
			}
		}
	})
	happen()
}
