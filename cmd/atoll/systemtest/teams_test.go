package systemtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

const (
	// maxNodeMemory is the cap at which the kernel ends a node.
	maxNodeMemory = 512 << 20
	// quietRounds is how many images the quiet team pushes and pulls beside each kind of noise, with five requests for each.
	quietRounds = 100
	quietPace   = 50 * time.Millisecond
	// maxQuietTime ends these rounds early on a machine whose processors the noise saturates.
	maxQuietTime = 30 * time.Second
)

// team sends the requests of one account to some nodes in turn.
type team struct {
	name, secret string
	nodes        []string
	client       *http.Client
	sent         atomic.Uint64
}

func (c *loginCluster) team(name, secret string) *team {
	transport := c.transport.Clone()
	transport.MaxIdleConnsPerHost = 1024
	c.t.Cleanup(transport.CloseIdleConnections)
	return &team{name: name, secret: secret, client: &http.Client{Transport: transport}, nodes: []string{c.host("n1")}}
}

// send copies the answer to into, and returns its Location.
func (m *team) send(ctx context.Context, method, path string, body io.Reader, into io.Writer) (location string, err error) {
	node := m.nodes[m.sent.Add(1)%uint64(len(m.nodes))]
	request, err := http.NewRequestWithContext(ctx, method, "https://"+node+path, body)
	if err != nil {
		return "", err
	}
	request.SetBasicAuth(m.name, m.secret)
	request.Header.Set("Content-Type", "application/json")
	if strings.Contains(path, "/manifests/") {
		request.Header.Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
	}
	response, err := m.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		said, _ := io.ReadAll(response.Body) // The status says enough.
		return "", fmt.Errorf("%d %s", response.StatusCode, said)
	}
	_, err = io.Copy(into, response.Body)
	return response.Header.Get("Location"), err
}

func (m *team) do(ctx context.Context, method, path string, body []byte) error {
	_, err := m.send(ctx, method, path, bytes.NewReader(body), io.Discard)
	return err
}

// oneBlobImage is a manifest whose config is all that it has.
type oneBlobImage struct {
	blob, manifest []byte
	blobDigest     string
}

func newOneBlobImage(size int) oneBlobImage {
	image := oneBlobImage{blob: make([]byte, size)}
	_, _ = rand.Read(image.blob) // It never fails.
	image.blobDigest = fmt.Sprintf("sha256:%x", sha256.Sum256(image.blob))
	image.manifest = fmt.Appendf(nil, `{"schemaVersion":2,"config":{"mediaType":"application/x-test","size":%d,"digest":%q},"layers":[]}`, size, image.blobDigest)
	return image
}

func (i oneBlobImage) digest() string { return fmt.Sprintf("sha256:%x", sha256.Sum256(i.manifest)) }

// pushAndPull returns how long each request took.
func (m *team) pushAndPull(ctx context.Context, repository string, image oneBlobImage) (took []time.Duration, failures error) {
	timed := func(method, path string, body []byte) {
		began := time.Now()
		if err := m.do(ctx, method, path, body); err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s %s: %w", method, path, err))
		}
		took = append(took, time.Since(began))
	}
	timed("POST", "/v2/"+repository+"/blobs/uploads/?digest="+image.blobDigest, image.blob)
	timed("PUT", "/v2/"+repository+"/manifests/latest", image.manifest)
	timed("GET", "/v2/"+repository+"/manifests/latest", nil)
	timed("GET", "/v2/"+repository+"/blobs/"+image.blobDigest, nil)
	timed("GET", "/api/v1/search?text="+repository, nil)
	return took, failures
}

// workQuietly returns the median and the 99th percentile of the team's requests. None may fail.
func (m *team) workQuietly(t *testing.T) (median, slowest time.Duration) {
	t.Helper()
	var all []time.Duration
	pace := time.Tick(quietPace)
	began := time.Now()
	for round := 0; round < quietRounds && time.Since(began) < maxQuietTime; round++ {
		<-pace
		took, err := m.pushAndPull(t.Context(), "pay/app", newOneBlobImage(300<<10))
		if err != nil {
			t.Fatalf("the quiet team has failed: %v", err)
		}
		all = append(all, took...)
	}
	slices.Sort(all)
	return all[len(all)/2], all[len(all)*99/100]
}

// TestOneTeamCannotHurtAnother has a quiet team push and pull, from the same address as one that does everything wrong. All limits have
// their defaults. It prints the times, and does not judge them: the noisy clients share the processors of the nodes.
//
// Both teams use the first of three nodes, which the noise takes to all of its limits. A node sizes its limits on
// searches and on checks of passwords by the machine's processors. Three nodes at those limits would ask one machine
// for three times what it has.
func TestOneTeamCannotHurtAnother(t *testing.T) {
	alone(t)
	c := startLogin(t, filepath.Join(t.TempDir(), "audit.log"), "--set=capacity=1GiB", "--set=registry.redirect=auto")
	c.capMemory(maxNodeMemory)
	c.operate("project", "add", "pay", "--owner", "user:alice")
	quiet := c.team("alice", c.password)
	deleted, large := newOneBlobImage(1<<20), newOneBlobImage(24<<20)
	_, quietErr := quiet.pushAndPull(t.Context(), "pay/old", deleted)
	if err := errors.Join(quietErr, quiet.do(t.Context(), "DELETE", "/v2/pay/old/manifests/"+deleted.digest(), nil)); err != nil {
		t.Fatal(err)
	}
	allNodes := []string{c.host("n1"), c.host("n2"), c.host("n3")}
	noises := noisesOf(c.addNoisyProject("build", large), c.addNoisyProject("scratch", large), large, allNodes)
	usualMedian, usualSlowest := quiet.workQuietly(t)
	t.Logf("alone: median %s, 99th percentile %s", usualMedian, usualSlowest)

	beside := func(name string, noises ...noise) {
		t.Run(name, func(t *testing.T) {
			makeNoise(t, noises)
			median, slowest := quiet.workQuietly(t)
			t.Logf("median %.1f times, 99th percentile %.1f times (%s); peak memory so far %d MiB",
				float64(median)/float64(usualMedian), float64(slowest)/float64(usualSlowest), slowest, c.peakMemory()>>20)
			for _, n := range noises {
				if n.status != "" {
					c.awaitNote(t, n.status)
				}
			}
		})
		c.operate("repository", "upload", "cancel", "**")
	}
	for _, n := range noises {
		beside(n.name, n)
	}
	beside("all together", noises...)

	if err := quiet.do(t.Context(), "POST", "/api/v1/tag/restore?repository=pay/old&tag=latest", nil); err != nil {
		t.Errorf("the quiet team has lost its history: %v", err)
	}
	if peak := c.peakMemory(); peak > maxNodeMemory {
		t.Errorf("a node has needed %d MiB", peak>>20)
	}
}

func (c *loginCluster) awaitNote(t *testing.T, note string) {
	t.Helper()
	proctest.Eventually(t, proctest.ReadyTimeout, "the status says "+note, func() bool {
		status, _ := tryCommand(t, program(t, "atoll"), "status", "--data", c.node("n1").Data) // Only its notes matter.
		return strings.Contains(status, note)
	})
}

// addNoisyProject returns the robot of a new project, which has pushed an image to its repository app.
func (c *loginCluster) addNoisyProject(name string, image oneBlobImage) *team {
	c.operate("project", "add", name, "--quota", "100MiB")
	robot := c.team(name+"+bot", c.operate("robot", "add", name+"+bot", "--push", name+"/**"))
	if _, err := robot.pushAndPull(c.t.Context(), name+"/app", image); err != nil {
		c.t.Fatal(err)
	}
	return robot
}
