// Package direct connects the commands that push and pull by themselves to a cluster.
package direct

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	apiclient "github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Login takes the place of what 'atoll login' has kept, as far as it is set. CA has certificates in PEM.
type Login struct{ User, Password, CA string }

// ReadLoginFiles reads the files of the flags --password-file and --ca, each of which may be missing.
func ReadLoginFiles(cmd *cobra.Command, passwordFile, caFile string) (password, ca string, err error) {
	if password, err = cli.ReadSecret(cmd, "--password-file", passwordFile); err != nil {
		return "", "", err
	}
	if caFile != "" {
		if ca, err = textfile.ReadCA(caFile); err != nil {
			return "", "", fmt.Errorf("--ca: %w", err)
		}
	}
	return password, ca, nil
}

// Cluster returns the cluster that the flags of cli.AddDataFlag name, once it has answered. release closes its connections.
func Cluster(ctx context.Context, data string) (registry *live.Registry, release func(), err error) {
	if registry, release, err = Open(data, Login{}); err != nil {
		return nil, nil, err
	}
	if err := registry.Ping(ctx); err != nil {
		release()
		return nil, nil, err
	}
	return registry, release, nil
}

// Open is Cluster with a login, and connects to nothing yet.
func Open(data string, login Login) (registry *live.Registry, release func(), err error) {
	cfg, authorization, err := configure(data, login)
	if err != nil {
		return nil, nil, err
	}
	client, err := outbound.New(cfg)
	if err != nil {
		return nil, nil, err
	}
	registry, err = live.Cluster(cfg.URL, live.ClientFunc(func(q *http.Request) (*http.Response, error) {
		apiclient.NoticeRequest(q)
		q.Header.Set(redirect.DeclineHeader, "1")
		if authorization != "" && strings.HasPrefix(cfg.URL+"/", q.URL.Scheme+"://"+q.URL.Host+"/") {
			q.Header.Set("Authorization", authorization)
		}
		return client.Do(q)
	}))
	return registry, client.Close, err
}

// Edge returns an edge of that cluster. The login goes only to the cluster, so the edge sees no more than tokens for what is pulled.
// warn gets the warnings that the edge sends with manifests.
func Edge(address, data string, login Login, warn func(string)) (registry *live.Registry, release func(), err error) {
	cluster, authorization, err := configure(data, login)
	if err != nil {
		return nil, nil, err
	}
	cfg := outbound.Config{URL: address, CA: cluster.CA, User: cluster.User, Password: cluster.Password}
	if session, found := strings.CutPrefix(authorization, "Bearer "); found {
		cfg.User, cfg.Password = "session", session // A session is a password for any name.
	}
	if cfg.User != "" {
		cfg.TokenService = cluster.URL + "/token"
	}
	client, err := outbound.New(cfg)
	if err != nil {
		return nil, nil, err
	}
	registry, err = live.New(address, live.ClientFunc(func(q *http.Request) (*http.Response, error) {
		response, err := client.Do(q)
		if err == nil && strings.Contains(q.URL.Path, "/manifests/") {
			for _, warning := range response.Header.Values("Warning") {
				warn(strings.Trim(strings.TrimPrefix(warning, "299 - "), `"`))
			}
		}
		return response, err
	}))
	return registry, client.Close, err
}

// configure says how to reach the cluster. authorization is the header of a kept login, if that is used.
func configure(data string, login Login) (cfg outbound.Config, authorization string, err error) {
	places, err := cli.Places(data)
	if err != nil {
		return cfg, "", err
	}
	if !remote.IsServer(places[0]) {
		return outbound.Config{URL: "http://admin", CA: login.CA, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return cli.AskNode(data, func(folder string) (net.Conn, error) { return socket.Dial(ctx, folder) })
		}}, "", nil
	}
	authorization, ca, err := remote.Credentials(places[0])
	if login.User != "" {
		authorization = ""
	}
	return outbound.Config{URL: places[0], User: login.User, Password: login.Password, CA: strings.TrimSpace(login.CA + "\n" + ca)}, authorization, err
}
