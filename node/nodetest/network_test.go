package nodetest

import (
	"net"
	"net/http"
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
