package nodetest

import (
	"net"
	"net/http"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
)

// dial connects a client to one of the cluster's ports.
func (c *Cluster) dial(address string) (net.Conn, error) {
	return clientNetwork(c.t).Dial(c.t.Context(), "tcp", address)
}

// httpGet is http.Get on the member's network.
func (m *Member) httpGet(url string) (*http.Response, error) {
	client := http.Client{Transport: m.transport()}
	return client.Get(url)
}

// operationsPage returns a page of the member's operations port.
func (m *Member) operationsPage(path string) (string, error) {
	page, err := requesttest.Read(m.httpGet("http://" + m.Config.Operations.Listen + path))
	return page.Text, err
}
