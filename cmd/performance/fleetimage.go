package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	fleetRepository = "bench/fleet"
	// layersAtOnce is how many layers a host pulls at a time, as docker and containerd do.
	layersAtOnce = 3
	// Hosts without edges resume a layer up to maxResumes times, each after resumePause. Hosts with edges never do.
	maxResumes, resumePause = 100, time.Second
	// tokenUse is how long the hosts use one token.
	tokenUse = time.Minute
)

// fleetImage pushes the image of a roll-out, and pulls it as the hosts do.
type fleetImage struct {
	cluster *cluster
	// resumes is how often the download of a layer may break and go on. resumed counts how often any did.
	resumes int
	resumed atomic.Int64

	mu      sync.Mutex
	token   string
	fetched time.Time
}

// client returns a client whose connections begin in the network namespace of a process.
func (i *fleetImage) client(pid int) *http.Client {
	roots, addresses := x509.NewCertPool(), i.cluster.registry().Addresses
	roots.AppendCertsFromPEM(i.cluster.certPEM)
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = inNamespace(pid, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, cmp.Or(addresses[address], address))
			return err
		})
		return conn, err
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
}

// inNamespace calls a function in the network namespace of a process. The sockets that it makes stay there.
func inNamespace(pid int, do func() error) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	var apart errgroup.Group
	apart.Go(func() error {
		runtime.LockOSThread() // for good, so that the thread ends with this goroutine
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter a network namespace: %w", err)
		}
		return do()
	})
	return apart.Wait()
}

// exchange sends a request, and copies the answer unless that is a refusal.
func exchange(client *http.Client, r *http.Request, into io.Writer) error {
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode >= http.StatusMultipleChoices {
		said, _ := io.ReadAll(io.LimitReader(answer.Body, maxLogTail)) // The status is enough.
		return fmt.Errorf("%s %s answers %s: %s", r.Method, r.URL, answer.Status, said)
	}
	_, err = io.Copy(into, answer.Body)
	return err
}

// login returns a token from any node that answers.
func (i *fleetImage) login(ctx context.Context) (token string, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if time.Since(i.fetched) < tokenUse {
		return i.token, nil
	}
	for _, n := range i.cluster.nodes {
		var r *http.Request
		if r, err = http.NewRequestWithContext(ctx, http.MethodGet, n.url+"/token?scope=repository:"+fleetRepository+":pull,push", nil); err != nil {
			break
		}
		r.SetBasicAuth(userName, i.cluster.password)
		var body bytes.Buffer
		if err = exchange(i.client(os.Getpid()), r, &body); err == nil {
			var answer struct{ Token string }
			err = json.Unmarshal(body.Bytes(), &answer)
			i.token, i.fetched = answer.Token, time.Now()
			break
		}
	}
	return i.token, err
}

// call sends a request for a path below the repository, from the namespace of a process.
func (i *fleetImage) call(ctx context.Context, pid int, method, registry, path string, body io.Reader, into io.Writer) error {
	token, loginErr := i.login(ctx)
	r, err := http.NewRequestWithContext(ctx, method, registry+"/v2/"+fleetRepository+path, body)
	if err := errors.Join(loginErr, err); err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Accept", ocispec.MediaTypeImageManifest)
	if method == http.MethodPut {
		r.Header.Set("Content-Type", ocispec.MediaTypeImageManifest)
	}
	if layer, ok := into.(*arrivingLayer); ok && layer.bytes > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-", layer.bytes))
	}
	return exchange(i.client(pid), r, into)
}

// arrivingLayer verifies and counts a layer's bytes. A call asks only for those that it lacks.
type arrivingLayer struct {
	digest.Verifier
	bytes int64
}

func (l *arrivingLayer) Write(p []byte) (int, error) {
	l.bytes += int64(len(p))
	return l.Verifier.Write(p)
}

// push makes an image of random bytes, with layers in the proportions of docs/contributing/scale.md.
func (i *fleetImage) push(ctx context.Context, size int64, layers int) error {
	registry := i.cluster.nodes[0].url
	manifest := ocispec.Manifest{
		MediaType: ocispec.MediaTypeImageManifest, ArtifactType: "application/x.fleet", Config: ocispec.DescriptorEmptyJSON,
		SchemaVersion: 2,
	}
	upload := func(blob digest.Digest, content io.Reader) error {
		return i.call(ctx, os.Getpid(), http.MethodPost, registry, "/blobs/uploads/?digest="+blob.String(), content, io.Discard)
	}
	shares := slices.Repeat(layerPercents, layers)[:layers]
	var whole int64
	for _, share := range shares {
		whole += share
	}
	for number, share := range shares {
		length := (size*share + whole - 1) / whole
		content := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{byte(number)}), length) }
		layer, err := digest.FromReader(content())
		if err := errors.Join(err, upload(layer, content())); err != nil {
			return err
		}
		manifest.Layers = append(manifest.Layers, ocispec.Descriptor{MediaType: "application/octet-stream", Digest: layer, Size: length})
	}
	encoded, err := json.Marshal(manifest)
	if err := errors.Join(err, upload(manifest.Config.Digest, bytes.NewReader(manifest.Config.Data))); err != nil {
		return err
	}
	return i.call(ctx, os.Getpid(), http.MethodPut, registry, "/manifests/1", bytes.NewReader(encoded), io.Discard)
}

// pull reads and verifies the image in the namespace of a process. Each request goes to one of the registries at random.
func (i *fleetImage) pull(ctx context.Context, pid int, registries ...string) error {
	layers, ctx := errgroup.WithContext(ctx)
	layers.SetLimit(layersAtOnce)
	get := func(path string, into io.Writer) error {
		return i.call(ctx, pid, http.MethodGet, registries[rand.IntN(len(registries))], path, nil, into)
	}
	var body bytes.Buffer
	var manifest ocispec.Manifest
	if err := get("/manifests/1", &body); err != nil {
		return err
	}
	if err := json.Unmarshal(body.Bytes(), &manifest); err != nil {
		return err
	}
	for _, layer := range append([]ocispec.Descriptor{manifest.Config}, manifest.Layers...) {
		layers.Go(func() error {
			path, got := "/blobs/"+layer.Digest.String(), &arrivingLayer{Verifier: layer.Digest.Verifier()}
			err := get(path, got)
			for left := i.resumes; err != nil && left > 0 && sleep(ctx, resumePause) == nil; left-- {
				i.resumed.Add(1)
				err = get(path, got)
			}
			if err == nil && !got.Verified() {
				err = fmt.Errorf("%s has wrong bytes", layer.Digest)
			}
			return err
		})
	}
	return layers.Wait()
}
