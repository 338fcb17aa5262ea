//go:build linux

package deploytest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

const entrypoint = "/atoll"

// thisRelease is that of the image atoll:dev, nextRelease that of atoll:next. They have the same length.
const thisRelease, nextRelease = "v1.2.0-pods", "v1.3.0-pods"

// kubernetes does for the release atoll what the StatefulSet's controller, DNS and kube-proxy do.
type kubernetes struct {
	t       *testing.T
	objects map[string]object
	// hostFiles are what each host has, by path.
	hostFiles map[string]string
	// image is the containers' root; claims has a folder for each volume.
	image, claims string
	network       *netlab.Network
	outside       *netlab.Host
	kubelet       *http.Client

	mu   sync.Mutex // guards changes of pods against clients
	pods map[int]*pod
}

func newKubernetes(t *testing.T) *kubernetes {
	needtest.Root(t)
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		needtest.Missing(t, err.Error())
	}
	// Not in memory, where programs may be forbidden.
	image, err := os.MkdirTemp("/tmp", "atoll-image-")
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(image)) })
	check(t, os.Chmod(image, 0o755))
	check(t, os.Mkdir(filepath.Join(image, "proc"), 0o755))
	buildPrograms(t, image)

	k := &kubernetes{t: t, objects: map[string]object{}, image: image, claims: t.TempDir(), pods: map[int]*pod{}}
	k.network, err = netlab.New(netip.MustParsePrefix("10.244.0.0/24"), 1)
	check(t, err)
	t.Cleanup(func() { check(t, k.network.Close()) })
	k.outside, err = k.network.Add("outside")
	check(t, err)
	k.kubelet = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: k.outside.DialContext, DisableKeepAlives: true}}
	return k
}

// buildPrograms writes the program of each image to a file of the image's name. They differ only in the release that they report.
func buildPrograms(t *testing.T, dir string) {
	this := filepath.Join(dir, "atoll:dev")
	run(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-buildvcs=false", "-o", this,
		"-ldflags=-s -w -X github.com/atollregistry/atoll/node/cluster/upgrade.given="+thisRelease, "../../cmd/atoll")
	run(t, "sh", "-ec", `LC_ALL=C sed "s/$1/$2/g" "$3" > "$4"; chmod 755 "$3" "$4"`, "sh", thisRelease, nextRelease, this, filepath.Join(dir, "atoll:next"))
	write(t, dir+entrypoint, "") // where a container has its own mounted
}

// apply stores objects as they are rendered, and runs the Job that creates certificates.
func (k *kubernetes) apply(rendering string) {
	k.t.Helper()
	check(k.t, k.tryApply(rendering))
}

func (k *kubernetes) tryApply(rendering string) error {
	objects := parse(k.t, rendering)
	maps.Copy(k.objects, objects)
	for key, o := range objects {
		if strings.HasPrefix(key, "Job/atoll-certs-") {
			return k.runCertsJob(o)
		}
	}
	return nil
}

func (k *kubernetes) get(key string) object {
	o, exists := k.objects[key]
	if !exists {
		k.t.Fatalf("there is no %s", key)
	}
	return o
}

func (k *kubernetes) set() object { return k.get("StatefulSet/atoll") }

// create starts pods of the StatefulSet, each at a new address, and publishes their names.
func (k *kubernetes) create(ordinals ...int) {
	set := k.set()
	service := k.get("Service/" + set.Spec.ServiceName)
	if set.Spec.PodManagementPolicy != "Parallel" || service.Spec.ClusterIP != "None" || !service.Spec.PublishNotReadyAddresses {
		k.t.Fatal("pods would not meet before they are ready")
	}
	for _, ordinal := range ordinals {
		p := k.prepare(fmt.Sprintf("%s-%d", set.Metadata.Name, ordinal), set.Spec.Template)
		k.mu.Lock()
		k.pods[ordinal] = p
		k.mu.Unlock()
	}
	hosts := ""
	for _, p := range k.pods {
		if service.selects(p) {
			hosts += fmt.Sprintf("%s %s.%s.%s.svc.cluster.local\n", p.host.Address(), p.Metadata.Name, service.Metadata.Name, service.Metadata.Namespace)
		}
	}
	write(k.t, filepath.Join(k.image, "etc", "hosts"), hosts) // Go reads it again after 5 s, much like a cache of DNS
	for _, ordinal := range ordinals {
		k.pods[ordinal].start()
	}
}

func (k *kubernetes) awaitReady(ordinals ...int) {
	k.t.Helper()
	for _, ordinal := range ordinals {
		proctest.Eventually(k.t, patience, fmt.Sprintf("pod %d is ready", ordinal), k.pods[ordinal].ready)
	}
}

// lose kills a pod and deletes its volume.
func (k *kubernetes) lose(ordinal int) {
	k.pods[ordinal].kill()
	check(k.t, os.RemoveAll(k.pods[ordinal].volumes["data"]))
}

// dialer connects to any ready pod of a Service.
func (k *kubernetes) dialer(service object) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		k.mu.Lock()
		pods := maps.Clone(k.pods)
		k.mu.Unlock()
		for _, p := range pods {
			if service.selects(p) && p.ready() {
				return k.outside.DialContext(ctx, network, p.address(service.Spec.Ports[0].TargetPort))
			}
		}
		return nil, errors.New("the Service has no ready pod")
	}
}
