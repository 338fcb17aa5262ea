// Package kubeapi calls the API server of the Kubernetes cluster in which this process runs.
package kubeapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// ServiceAccountFolder is where a pod has its service account's token, and the CA of the API server.
const ServiceAccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount"

// ErrNoPod says that this process has no service account to act as.
var ErrNoPod = errors.New("works only in a pod with a service account's token")

// Client acts as a pod's service account.
type Client struct {
	http          http.Client
	server, token string
}

// Open returns a client for the service account whose files are in the folder. Error: ErrNoPod.
func Open(folder string) (*Client, error) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	token, tokenErr := textfile.ReadSecret(filepath.Join(folder, "token"))
	ca, caErr := textfile.Read(filepath.Join(folder, "ca.crt"))
	roots := x509.NewCertPool()
	if host == "" || tokenErr != nil || caErr != nil || !roots.AppendCertsFromPEM(ca) {
		return nil, ErrNoPod
	}
	transport := &http.Transport{DialContext: dial.Within(0), TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	server := "https://" + net.JoinHostPort(host, os.Getenv("KUBERNETES_SERVICE_PORT"))
	return &Client{http: http.Client{Transport: transport}, server: server, token: token}, nil
}

// Do sends a request for a path like api/v1/pods. A body is JSON, which PATCH merges into the object.
func (c *Client) Do(ctx context.Context, method, path string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.server+"/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	switch method {
	case http.MethodPost:
		request.Header.Set("Content-Type", "application/json")
	case http.MethodPatch:
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return c.http.Do(request)
}

// Close closes the client's connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }
