package labtest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

var program = flag.String("atoll", "", "the absolute `path` of the program to test")

var (
	names    = []string{"n1", "n2", "n3"}
	floating = []string{"10.0.0.11", "10.0.0.12", "10.0.0.13", "fd00::11", "fd00::12", "fd00::13"}
)

// network puts the nodes on the router's bridge. The test's own namespace is the client's.
const network = `
for d in /run /etc/docker /var/lib/containers /opt; do [ ! -d $d ] || mount -t tmpfs none $d; done
addresses() { ip $1 addr add $3/24 dev $2; ip $1 addr add $4/64 dev $2 nodad; ip $1 link set $2 up; ip $1 link set lo up; }
ip netns add router
ip netns exec router sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding'
ip -n router link add switch address 02:00:00:00:00:fe type bridge mcast_snooping 0
addresses '-n router' switch 10.0.0.254 fd00::fe
ip link add eth0 type veth peer name client netns router
addresses '-n router' client 10.1.0.254 fd01::fe
addresses '' eth0 10.1.0.1 fd01::1
ip route add default via 10.1.0.254; ip route add default via fd01::fe
tc -n router qdisc add dev client root tbf rate 40mbit burst 64k latency 50ms
echo 127.0.0.1 localhost >hosts
for i in 1 2 3; do
	ip netns add n$i
	ip -n n$i link add eth0 type veth peer name n$i netns router
	ip -n router link set n$i master switch up
	addresses "-n n$i" eth0 10.0.0.$i fd00::$i
	ip -n n$i route add default via 10.0.0.254; ip -n n$i route add default via fd00::fe
	printf '%s\n' "10.0.0.$i n$i" "10.0.0.1$i four$i.test" "fd00::1$i six$i.test" >>hosts
done
mount --bind hosts /etc/hosts
$LAB_PROGRAM certs --dir certs n1 n2 n3
$LAB_PROGRAM certs --dir tls --registry $(awk '/test/' hosts)
`

type lab struct {
	*testing.T
	nodes, helpers map[string]*exec.Cmd
}

// inLab runs the test again in namespaces that end with it, and there calls story with three nodes that hold the addresses.
func inLab(t *testing.T, story func(*lab)) {
	if os.Getenv("LAB_PROGRAM") == "" || os.Getpid() != 1 {
		runSealed(t)
		return
	}
	l := &lab{T: t, nodes: map[string]*exec.Cmd{}, helpers: map[string]*exec.Cmd{}}
	defer func() {
		if t.Failed() {
			t.Log(l.sh("tail -n 25 *.log | cut -c -250"))
		}
	}()
	l.sh(network)
	for _, name := range names {
		l.startNode(name)
		l.startHelper(name)
	}
	l.spread()
	story(l)
}

func runSealed(t *testing.T) {
	if *program == "" {
		t.Skip("it takes minutes: give -atoll")
	}
	needtest.Root(t)
	needtest.Programs(t, "unshare", "setpriv", "ip", "tc", "curl", "dockerd", "containerd", "podman")
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child",
		os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"LAB_PROGRAM=" + *program, "PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "SSL_CERT_FILE=" + cmd.Dir + "/tls/ca.crt"}
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

func try(script string) (string, error) {
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (l *lab) sh(script string) string {
	l.Helper()
	out, err := try(script)
	l.must(err)
	return out
}

func (l *lab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lab) until(script string) {
	l.Helper()
	waittest.ForNil(l, time.Minute, "success", func() error {
		_, err := try(script)
		return err
	})
}

func (l *lab) start(log, command string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", "exec "+command+" >>"+log+".log 2>&1")
	l.must(cmd.Start())
	return cmd
}

// startNode and startHelper give each process only the capabilities of its unit.
func (l *lab) startNode(name string) {
	const command = "ip netns exec NODE setpriv --bounding-set -all,+net_bind_service $LAB_PROGRAM serve --name NODE --data NODE " +
		"--join n1:5100,n2:5100,n3:5100 --cluster-ca certs/NODE/ca.crt --cluster-cert certs/NODE/node.crt --cluster-key certs/NODE/node.key " +
		"--registry-listen :443 --registry-tls-cert tls/registry.crt --registry-tls-key tls/registry.key --operations-listen :5200 --auth-enabled=false"
	l.nodes[name] = l.start(name, strings.ReplaceAll(command, "NODE", name))
}

func (l *lab) startHelper(name string) {
	const command = "ip netns exec NODE setpriv --bounding-set -all,+net_admin,+net_raw $LAB_PROGRAM address serve --data NODE --allow 10.0.0.0/16,fd00::/32"
	l.helpers[name] = l.start(name+"-helper", strings.ReplaceAll(command, "NODE", name))
}

func (l *lab) end(cmd *exec.Cmd, signal os.Signal) {
	l.must(cmd.Process.Signal(signal))
	_ = cmd.Wait() // A killed process reports its signal.
}

// spread adds the addresses anew until each node has two, which is faster than waiting for their return.
func (l *lab) spread() {
	all := strings.Join(floating, " ")
	l.until("curl -fs n1:5200/readyz && curl -fs n2:5200/readyz && curl -fs n3:5200/readyz")
	l.until("for a in " + all + "; do $LAB_PROGRAM address remove $a --data n1 || true; done; " +
		"[ $($LAB_PROGRAM address add --data n1 " + all + " | grep -o 'held by n.$' | sort | uniq -c | grep -c ' 2 ') = 3 ]")
	l.awaitOneHolder()
	l.awaitAnswers()
}

// held asks a node's kernel.
func (l *lab) held(name string) []string {
	listed := l.sh("ip -n " + name + " -brief address")
	return slices.DeleteFunc(slices.Clone(floating), func(address string) bool { return !strings.Contains(listed, address+"/") })
}

func (l *lab) awaitOneHolder() time.Duration {
	l.Helper()
	began := time.Now()
	waittest.For(l, 30*time.Second, "one holder for each address", func() bool {
		held := slices.Concat(l.held("n1"), l.held("n2"), l.held("n3"))
		slices.Sort(held)
		return slices.Equal(held, floating)
	})
	return time.Since(began).Round(100 * time.Millisecond)
}

// get makes a request on a new connection.
func get(address, path string, timeout time.Duration) error {
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("https://" + net.JoinHostPort(address, "443") + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode == http.StatusOK {
		return err
	}
	return errors.New(response.Status)
}

// awaitAnswers returns how long it took until all addresses of each family had answered.
func (l *lab) awaitAnswers() (four, six time.Duration) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(l.Context(), 30*time.Second)
	defer cancel()
	took := make([]time.Duration, len(floating))
	var asking sync.WaitGroup
	for i, address := range floating {
		asking.Go(func() {
			for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil && get(address, "/v2/", 500*time.Millisecond) != nil; {
				<-ticks
			}
			took[i] = time.Since(began).Round(100 * time.Millisecond)
		})
	}
	asking.Wait()
	l.must(ctx.Err())
	return slices.Max(took[:3]), slices.Max(took[3:])
}
