// Package direct connects the commands that push and pull by themselves to a cluster.
package direct

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Cluster returns the cluster that the flags of cli.AddDataFlag name, once it has answered. release closes its connections.
func Cluster(ctx context.Context, data string) (registry *live.Registry, release func(), err error) {
	places, err := cli.Places(data)
	if err != nil {
		return nil, nil, err
	}
	cfg, authorization := outbound.Config{URL: places[0]}, ""
	if !remote.IsServer(cfg.URL) {
		cfg.URL, cfg.Dial = "http://admin", func(ctx context.Context, _, _ string) (net.Conn, error) {
			return cli.AskNode(data, func(folder string) (net.Conn, error) { return socket.Dial(ctx, folder) })
		}
	} else if authorization, cfg.CA, err = remote.Credentials(cfg.URL); err != nil {
		return nil, nil, err
	}
	client, err := outbound.New(cfg)
	if err != nil {
		return nil, nil, err
	}
	registry, err = live.Cluster(cfg.URL, live.ClientFunc(func(q *http.Request) (*http.Response, error) {
		q.Header.Set(redirect.DeclineHeader, "1")
		if authorization != "" && strings.HasPrefix(cfg.URL+"/", q.URL.Scheme+"://"+q.URL.Host+"/") {
			q.Header.Set("Authorization", authorization)
		}
		return client.Do(q)
	}))
	if err == nil {
		err = registry.Ping(ctx)
	}
	if err != nil {
		client.Close()
		return nil, nil, err
	}
	return registry, client.Close, nil
}
