package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

const (
	// siteTokenUse is how long a token is used: half of its life.
	siteTokenUse = 15 * time.Minute
	// siteRequestTimeout is when a request counts as failed.
	siteRequestTimeout = 2 * time.Minute
)

var errNotFound = errors.New("404 Not Found")

// siteClient pushes and pulls seeded images with as few requests as the protocol allows. It repeats nothing.
type siteClient struct {
	http     *http.Client
	password string
	// tokens has a siteToken for the name of each repository, and mounted has the names of those that have their base.
	// Workers that come to a repository at the same moment each do that work.
	tokens, mounted sync.Map
}

type siteToken struct {
	Token  string
	issued time.Time
}

func newSiteClient(c credentials, connections int) *siteClient {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(c.certPEM)
	transport := &http.Transport{
		TLSClientConfig:     &tls.Config{RootCAs: trusted},
		MaxIdleConnsPerHost: connections,
		IdleConnTimeout:     20 * time.Second,
		DisableCompression:  true,
		WriteBufferSize:     32 * kib,
	}
	return &siteClient{http: &http.Client{Transport: transport, Timeout: siteRequestTimeout}, password: c.password}
}

// send returns the body of a successful answer. Without a token it sends the password.
func (c *siteClient) send(ctx context.Context, method, url, token, mediaType string, content []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	if token == "" {
		request.SetBasicAuth(userName, c.password)
	} else {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if content != nil {
		request.Header.Set("Content-Type", mediaType)
	} else if mediaType != "" {
		request.Header.Set("Accept", mediaType)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s %s: %w", method, url, err)
	case response.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("%s %s answers %w", method, url, errNotFound)
	case response.StatusCode >= http.StatusMultipleChoices:
		return nil, fmt.Errorf("%s %s answers %s: %.300s", method, url, response.Status, bytes.TrimSpace(body))
	}
	return body, nil
}

// getJSON asks with the password.
func (c *siteClient) getJSON(ctx context.Context, url string, answer any) error {
	body, err := c.send(ctx, http.MethodGet, url, "", "", nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, answer)
}

func (c *siteClient) token(ctx context.Context, n *node, repository string) (string, error) {
	stored, _ := c.tokens.Load(repository)
	if known, ok := stored.(siteToken); ok && time.Since(known.issued) < siteTokenUse {
		return known.Token, nil
	}
	fresh := siteToken{issued: time.Now()}
	url := fmt.Sprintf("%s/token?service=atoll&scope=repository:%s:pull,push&scope=repository:%s:pull", n.url, repository, seeded.BaseRepository)
	if err := c.getJSON(ctx, url, &fresh); err != nil {
		return "", err
	}
	c.tokens.Store(repository, fresh)
	return fresh.Token, nil
}

// enter returns a token for a repository, and mounts its base the first time.
func (c *siteClient) enter(ctx context.Context, n *node, repository seeded.Repository) (string, error) {
	token, err := c.token(ctx, n, repository.Name)
	if _, done := c.mounted.Load(repository.Name); done || err != nil {
		return token, err
	}
	for _, layer := range repository.Base {
		url := fmt.Sprintf("%s/v2/%s/blobs/uploads/?mount=%s&from=%s", n.url, repository.Name, layer.Digest, seeded.BaseRepository)
		if _, err := c.send(ctx, http.MethodPost, url, token, "", nil); err != nil {
			return "", err
		}
	}
	c.mounted.Store(repository.Name, true)
	return token, nil
}

// push pushes an image, and then its signature.
func (c *siteClient) push(ctx context.Context, n *node, image seeded.Image) error {
	token, err := c.enter(ctx, n, image.Repository)
	if err != nil {
		return err
	}
	prefix := n.url + "/v2/" + image.Repository.Name
	for _, blob := range image.Blobs {
		url := prefix + "/blobs/uploads/?digest=" + blob.Digest.String()
		if _, err := c.send(ctx, http.MethodPost, url, token, "application/octet-stream", blob.Content); err != nil {
			return err
		}
	}
	_, err = c.send(ctx, http.MethodPut, prefix+"/manifests/"+image.Tag, token, image.Manifest.MediaType, image.Manifest.Content)
	if err != nil || image.Signature == nil {
		return err
	}
	return c.push(ctx, n, *image.Signature)
}

// pull reads an image by its tag, as a host that has the base does, and compares every byte.
func (c *siteClient) pull(ctx context.Context, n *node, image seeded.Image) error {
	token, err := c.token(ctx, n, image.Repository.Name)
	if err != nil {
		return err
	}
	prefix := n.url + "/v2/" + image.Repository.Name
	err = c.expect(ctx, prefix+"/manifests/"+image.Tag, token, image.Manifest)
	for _, blob := range image.Blobs {
		if err == nil {
			err = c.expect(ctx, prefix+"/blobs/"+blob.Digest.String(), token, blob)
		}
	}
	return err
}

func (c *siteClient) expect(ctx context.Context, url, token string, want seeded.Blob) error {
	got, err := c.send(ctx, http.MethodGet, url, token, want.MediaType, nil)
	if err == nil && !bytes.Equal(got, want.Content) {
		return fmt.Errorf("GET %s answers with other bytes than were pushed", url)
	}
	return err
}
