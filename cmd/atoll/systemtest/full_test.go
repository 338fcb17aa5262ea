package systemtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// keepFull takes every byte of a file system, and goes on to take all that becomes free, as a runaway log would.
func keepFull(t *testing.T, mount string) (empty func()) {
	t.Helper()
	file, err := os.Create(filepath.Join(mount, "other.log"))
	must(t, err)
	var end int64
	fill := func() {
		const block = 4 << 10
		for step := int64(256 << 20); step >= block; {
			if unix.Fallocate(int(file.Fd()), 0, end, step) == nil {
				end += step
			} else {
				step /= 2
			}
		}
	}
	fill()
	ctx, cancel := context.WithCancel(t.Context())
	var filling sync.WaitGroup
	filling.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			fill()
		}
	})
	empty = sync.OnceFunc(func() {
		cancel()
		filling.Wait()
		must(t, errors.Join(file.Close(), os.Remove(file.Name())))
	})
	t.Cleanup(empty)
	return empty
}

// waitProblems waits until the status of each node has so many problems with these words.
func (c *releasedCluster) waitProblems(count int, words string) {
	c.t.Helper()
	c.settle(fmt.Sprintf("every node has %d problems with %q", count, words), func(all []*cluster.Status) error {
		for _, status := range all {
			if strings.Count(fmt.Sprint(status.Problems), words) != count {
				return fmt.Errorf("%s says %q", status.Node, status.Problems)
			}
		}
		return nil
	})
}

// Other programs keep the disks full to the last byte. While that hits only a follower or only the leader, no client notices.
// When it hits all nodes, they refuse pushes, and still serve, delete and restart. With space, all is well again by itself.
func TestDisksFilledByOthers(t *testing.T) {
	besideOthers(t)
	const isFull = "is full, reserve and all"
	c := planCluster(t, 3)
	for _, n := range c.spare {
		disktest.Mount(t, n.data, 2<<30)
	}
	c.found(program(t, "atoll"), 3)
	secret := c.operate("robot", "create", "ci", "--push=app")
	client := c.client("ci", secret)
	image := imageOf("", inlineBytes, stripedBytes)
	must(t, client.pushImage("app", "before", image))

	leader := c.leader()
	follower := c.nodes[(slices.Index(c.nodes, leader)+1)%len(c.nodes)]
	for _, n := range []*releasedNode{follower, leader} {
		empty := keepFull(t, n.data)
		c.waitProblems(1, isFull)
		for i := range 20 { // These make the state grow.
			must(t, client.pushImage("app", fmt.Sprint("v", i), imageOf(strings.Repeat("x", 20_000), mirroredBytes)))
		}
		empty()
		c.waitWell()
	}

	var emptiers []func()
	for _, n := range c.nodes {
		emptiers = append(emptiers, keepFull(t, n.data))
	}
	c.waitProblems(len(c.nodes), isFull)
	header := http.Header{"Content-Type": {ocispec.MediaTypeImageManifest}}
	_, _, err := client.do(http.StatusInsufficientStorage, http.MethodPut, "/v2/app/manifests/refused", header, image.manifest)
	must(t, err)
	c.operate("delete", "app:v0")
	c.kill(leader)
	c.start(leader, leader.program)
	c.waitReady(c.nodes...)
	for _, n := range c.nodes {
		puller := newRegistryClient(n.registry, "ci", secret)
		must(t, puller.pullImage("app", "before", image))
		puller.close()
	}

	for _, empty := range emptiers {
		empty()
	}
	c.waitWell()
	must(t, client.pushImage("app", "after", imageOf("", stripedBytes)))
	c.sameState()
}

// A node that runs out of inodes or file descriptors says so, and is well again afterwards.
func TestOutOfInodesAndDescriptors(t *testing.T) {
	besideOthers(t)
	c := planCluster(t, 1)
	n := c.spare[0]
	must(t, os.Mkdir(n.data, 0o700))
	if err := unix.Mount("tmpfs", n.data, "tmpfs", 0, "size=300m,nr_inodes=5000"); err != nil {
		needtest.Missing(t, "mount a tmpfs: "+err.Error())
	}
	t.Cleanup(func() { _ = unix.Unmount(n.data, unix.MNT_DETACH) })
	c.found(program(t, "atoll"), 1)
	client := c.client("ci", c.operate("robot", "create", "ci", "--push=app"))
	image := imageOf("", mirroredBytes)
	must(t, client.pushImage("app", "before", image))

	others := filepath.Join(n.data, "others")
	for err := os.Mkdir(others, 0o700); err == nil; {
		_, err = os.MkdirTemp(others, "")
	}
	c.waitProblems(1, "out of inodes")
	must(t, client.pullImage("app", "before", image))
	must(t, os.RemoveAll(others))
	c.waitWell()

	var limit unix.Rlimit
	must(t, unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_NOFILE, nil, &limit))
	must(t, unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max}, nil))
	proctest.Eventually(t, proctest.ReadyTimeout, "the log names the lack of descriptors", func() bool {
		return strings.Contains(n.log.String(), "ran out of file descriptors")
	})
	must(t, unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_NOFILE, &limit, nil))
	c.waitProblems(1, "ran out of file descriptors")
	must(t, client.pushImage("app", "after", imageOf("", mirroredBytes)))
}
