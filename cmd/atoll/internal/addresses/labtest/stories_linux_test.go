package labtest

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

func TestLeaderFails(t *testing.T)   { inLab(t, func(l *lab) { l.failEachWay(true) }) }
func TestFollowerFails(t *testing.T) { inLab(t, func(l *lab) { l.failEachWay(false) }) }

func (l *lab) failEachWay(leader bool) {
	port := func(change string) func(string) {
		return func(name string) { l.sh("ip -n router link set " + name + " " + change) }
	}
	signal := func(s syscall.Signal) func(string) {
		return func(name string) {
			l.must(l.nodes[name].Process.Signal(s))
			l.must(l.helpers[name].Process.Signal(s))
		}
	}
	for _, fault := range []struct {
		name        string
		begin, heal func(node string)
	}{
		{"kill", func(name string) { l.end(l.nodes[name], syscall.SIGKILL) }, l.startNode},
		{"freeze", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)},
		{"cable", port("down"), port("up")},
		{"partition", port("nomaster"), port("master switch")},
	} {
		victim := l.pick(leader)
		fault.begin(victim)
		four, six := l.awaitAnswers()
		kept := len(l.held(victim))
		fault.heal(victim)
		l.Logf("%s: IPv4 after %s, IPv6 after %s; %s had kept %d, and one holder %s after healing", fault.name, four, six, victim, kept, l.awaitOneHolder())
		if max(four, six) > 10*time.Second {
			l.Error("that is more than 10 s")
		}
		l.awaitAnswers()
		l.spread()
	}
}

func (l *lab) pick(leader bool) (name string) {
	waittest.For(l, time.Minute, "a leader", func() bool {
		var status struct {
			Nodes []struct {
				ID     string
				Leader bool
			}
		}
		l.must(json.Unmarshal([]byte(l.sh("$LAB_PROGRAM status --json --data n1")), &status))
		for _, node := range status.Nodes {
			if node.Leader == leader {
				name = node.ID
			}
		}
		return name != ""
	})
	return name
}

func TestRefusalsAndNoQuorum(t *testing.T) {
	inLab(t, func(l *lab) {
		for address, reason := range map[string]string{
			"10.0.0.254": "02:00:00:00:00:fe", "fd00::fe": "02:00:00:00:00:fe", "10.0.0.2": "in use by node n2", "fd00::3": "in use by node n3",
			"10.0.9.1": "no subnet", "fd00:0:9::1": "no subnet", "10.1.0.9": "allows only", "10.0.0.255": "whole subnet", "10.0.0.20/24": "can't be",
		} {
			if out, err := try("$LAB_PROGRAM address add --data n2 10.0.0.50 " + address); err == nil || !strings.Contains(out, reason) {
				l.Errorf("adding %s: %s, want a refusal with %q", address, out, reason)
			}
		}
		l.sh("! $LAB_PROGRAM address list --data n1 | grep 10.0.0.50")
		l.sh("$LAB_PROGRAM upstream add self.test https://10.0.0.12 --data n1 2>&1 | tee upstream.log | grep 'does not connect'")
		l.sh("ip -n n1 route get 10.1.0.1 | grep 'src 10.0.0.1 '; ip -n n1 route get fd00::12 | grep 'src fd00::1 '")

		// The router announces nothing. It is found when a neighbour looks the address up.
		l.sh("ip -n router address add 10.0.0.12/32 dev switch; ip -n router address add fd00::12/128 dev switch nodad preferred_lft 0")
		l.until("ip -n n3 neighbour flush all; ip netns exec n3 curl -sm 1 four2.test six2.test || true; " +
			"[ $($LAB_PROGRAM status --data n1 | grep -c 'held by n2 and 02:00:00:00:00:fe') = 2 ]")
		l.until(`curl -s n1:5200/metrics | grep -F 'atoll_address_holders{address="10.0.0.12"} 2'`)
		l.sh("ip -n router address del 10.0.0.12/32 dev switch; ip -n router address del fd00::12/128 dev switch")
		l.until("! $LAB_PROGRAM address list --data n1 | grep contested")

		digest := "sha256:" + l.sh("echo layer | tee layer | sha256sum | cut -c -64")
		l.sh("curl -fsS --cacert tls/ca.crt -H 'Content-Type: application/octet-stream' --data-binary @layer " +
			"https://four1.test/v2/app/blobs/uploads/?digest=" + digest)
		kept := l.held("n1")
		pull := func() {
			for _, address := range kept {
				l.must(get(address, "/v2/app/blobs/"+digest, 10*time.Second))
			}
		}
		pull()
		l.end(l.nodes["n2"], syscall.SIGKILL)
		l.end(l.nodes["n3"], syscall.SIGKILL)
		l.end(l.helpers["n1"], syscall.SIGTERM)
		l.startHelper("n1")
		ctx, cancel := context.WithTimeout(l.Context(), 20*time.Second)
		defer cancel()
		for range loop.Ticks(ctx, 250*time.Millisecond) {
			pull()
		}
		l.Log(l.sh("$LAB_PROGRAM address list --data n1"))

		l.end(l.nodes["n1"], syscall.SIGTERM)
		l.until("! ip -n n1 address | grep deprecated")
		l.startNode("n1")
		l.until("[ $(ip -n n1 address | grep -c deprecated) = 2 ]")
		pull()
	})
}

func TestMaintenanceMovesAddresses(t *testing.T) {
	inLab(t, func(l *lab) {
		name := l.pick(true)
		if len(l.held(name)) == 0 {
			l.Fatalf("%s has no address to hand over", name)
		}
		l.until("$LAB_PROGRAM node maintenance " + name + " --for 1h --data n1")
		l.until("! ip -n " + name + " address | grep deprecated")
		l.awaitOneHolder()
		l.awaitAnswers()
	})
}

// TestRollingRestart gives each pull a name with one address, so that no client can hide a failure by trying another.
func TestRollingRestart(t *testing.T) {
	inLab(t, func(l *lab) {
		const podman = "CONTAINERS_CONF=containers.conf podman --storage-driver vfs --root $HOME/podman "
		l.sh(`printf '[engine]\nlock_type = "file"\nevents_logger = "none"\ncgroup_manager = "cgroupfs"\n' >containers.conf`)
		l.sh(`printf 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n' >containerd.toml`)
		l.start("containerd", "containerd --config containerd.toml --root $HOME/containerd")
		l.until("ctr version")
		l.start("dockerd", "dockerd --data-root $HOME/docker --storage-driver vfs --iptables=false --bridge none --containerd /run/containerd/containerd.sock")
		l.until("docker version")
		l.sh("head -c 4000000 /dev/urandom >file; tar c file | docker import - four1.test/app:1; docker push four1.test/app:1; docker rmi four1.test/app:1")

		ctx, stop := context.WithCancel(l.Context())
		var pulling sync.WaitGroup
		defer pulling.Wait()
		defer stop()
		for client, script := range map[string]string{
			"docker":     "docker pull -q $image; docker rmi $image",
			"containerd": "ctr image pull --snapshotter native $image >/dev/null; ctr image rm --sync $image",
			"podman":     podman + "pull -q $image; " + podman + "rmi $image",
		} {
			pulling.Go(func() { l.keepPulling(ctx, client, script) })
		}
		for _, name := range append(names, names...) {
			began := time.Now()
			l.end(l.nodes[name], syscall.SIGTERM)
			l.Logf("%s stopped in %.1f s", name, time.Since(began).Seconds())
			if held := l.held(name); len(held) > 0 {
				l.Errorf("%s has not handed over %v", name, held)
			}
			l.startNode(name)
			l.until("curl -fs " + name + ":5200/readyz")
		}
		began := time.Now()
		for ticks := time.Tick(time.Second); len(l.held("n3")) < 2; <-ticks {
			if time.Since(began) > 3*time.Minute {
				l.Fatal("no addresses have returned to n3")
			}
		}
		l.sh("! grep -e 'transfers interrupted' -e '\"status\":206' -e '\"status\":499' n?.log") // No client had to resume.
		l.Logf("addresses had returned after %.0f s", time.Since(began).Seconds())
	})
}

func (l *lab) keepPulling(ctx context.Context, client, script string) {
	var longest time.Duration
	pulls := 0
	for ; ctx.Err() == nil; pulls++ {
		began := time.Now()
		if _, err := try(fmt.Sprintf("image=%s%d.test/app:1; %s", []string{"four", "six"}[pulls%2], pulls%3+1, script)); err != nil {
			l.Error(err)
			return
		}
		longest = max(longest, time.Since(began))
	}
	l.Logf("%s: %d pulls, the longest in %.1f s", client, pulls, longest.Seconds())
}

func TestAddressesLeaveAFirewall(t *testing.T) {
	inLab(t, func(l *lab) {
		drop := func(name, match string) {
			l.sh("ip netns exec " + name + " nft 'table inet firewall { chain input { type filter hook input priority 0; " + match + " drop; }; }'")
		}
		l.until(`[ $(curl -s n1:5200/metrics | grep -c '^atoll_clients_served.* 1') = 3 ]`)
		drop("n1", "tcp dport 443")
		waittest.For(l, 30*time.Second, "n1 has lost its addresses", func() bool { return len(l.held("n1")) == 0 })
		l.awaitAnswers()
		l.until(`$LAB_PROGRAM status --data n2 | grep "clients can't connect to node n1"`)

		drop("n2", "ip daddr 10.0.0.12")
		l.until("$LAB_PROGRAM status --data n3 | grep 'floating address 10.0.0.12 avoids node n2'")
		l.awaitAnswers()
		if len(l.held("n2")) == 0 {
			l.Error("n2 has also lost the addresses that work there")
		}
		l.sh("$LAB_PROGRAM status --history --data n3 | grep 'address 10.0.0.12 went to node n3'")
	})
}
