package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// subnet has the clients at 254, and the hosts from 1 on. Their names are in domain.
const subnet, domain = "10.0.0.", "registry.test"

// smallBuffers bounds the sockets of one namespace. All share one kernel's memory for TCP, which real machines don't: when it
// runs out, packets are dropped and connections stall for minutes.
const smallBuffers = "sysctl -q net.ipv4.tcp_rmem='4096 131072 393216' net.ipv4.tcp_wmem='4096 16384 262144'"

// network gives each host a network namespace, with a link of limited speed to a bridge in this program's. Clients and other
// hosts share that link. The kernel carries the packets: a switch in user space, like jepsen's, would take the cores that nodes need.
type network struct {
	folder string
	// mbit is the speed of each link, each way.
	mbit int
	// keepers keep the namespaces, which have no names and so end with this program.
	keepers []*process
}

// hosts adds n hosts. This program must have a namespace of its own. The caller closes the network, also after an error.
func (w *network) hosts(ctx context.Context, n int) (hosts []host, err error) {
	var commands []string
	if len(w.keepers) == 0 {
		commands = []string{smallBuffers, "ip link add name hub up type bridge", "ip address add " + subnet + "254/24 dev hub"}
	}
	// The burst lets segments of 64 KiB pass whole. The queue drops nothing: TCP bounds what each connection has in it.
	limit := fmt.Sprintf(" root tbf rate %dmbit burst 512kb limit 256mb", w.mbit)
	for range n {
		keeper, err := startWith(func(cmd *exec.Cmd) { cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET }, filepath.Join(w.folder, "keepers.log"), "sleep", "infinity")
		if err != nil {
			return nil, err
		}
		w.keepers = append(w.keepers, keeper)
		i := len(w.keepers)
		inside, port, ip := fmt.Sprintf("nsenter --net --target %d ", keeper.pid()), fmt.Sprint("port", i), fmt.Sprint(subnet, i)
		commands = append(commands,
			fmt.Sprintf("ip link add name %s up master hub type veth peer name eth0 netns %d", port, keeper.pid()),
			"tc qdisc add dev "+port+limit,
			inside+"tc qdisc add dev eth0"+limit,
			inside+"ip address add "+ip+"/24 dev eth0",
			inside+"ip link set eth0 up",
			inside+smallBuffers,
			inside+"ip link set lo up",
		)
		hosts = append(hosts, host{
			registry: ip + ":5000", cluster: ip + ":5001", operations: ip + ":5002",
			named: fmt.Sprintf("n%d.%s:5000", i, domain), enter: strings.Fields(inside), keeper: keeper.pid(),
		})
	}
	return hosts, runAll(ctx, commands)
}

// useLargePackets spares the processors when there are many hosts: the kernel's work for each packet would exceed
// atoll's. The links get jumbo frames, sent seven at a time.
// TCP uses Linux's default CUBIC, since BBR sets a timer for each packet.
func (w *network) useLargePackets(ctx context.Context) error {
	var commands []string
	for i, keeper := range w.keepers {
		inside := fmt.Sprintf("nsenter --net --target %d ", keeper.pid())
		commands = append(commands,
			fmt.Sprintf("ip link set port%d mtu 9000", i+1),
			inside+"ip link set eth0 mtu 9000",
			inside+"sysctl -q net.ipv4.tcp_min_tso_segs=7",
			inside+"ip route replace "+subnet+"0/24 dev eth0 congctl cubic",
			inside+"ip route replace local "+loopback+" dev lo congctl cubic",
		)
	}
	return runAll(ctx, commands)
}

// reshape changes both directions of all links. The parameters are those of tc-tbf(8).
func (w *network) reshape(ctx context.Context, parameters string) error {
	for i := range w.keepers {
		if err := w.reshapeOne(ctx, i, parameters); err != nil {
			return err
		}
	}
	return nil
}

// reshapeOne changes the link of the host with an index.
func (w *network) reshapeOne(ctx context.Context, index int, parameters string) error {
	return runAll(ctx, []string{
		fmt.Sprintf("tc qdisc replace dev port%d root tbf %s", index+1, parameters),
		w.inside(index) + "tc qdisc replace dev eth0 root tbf " + parameters,
	})
}

// inside stands before a command for the host with an index.
func (w *network) inside(index int) string {
	return fmt.Sprintf("nsenter --net --target %d ", w.keepers[index].pid())
}

// tune sets the congestion control of hosts and clients. It is set on the route, since a namespace's default can't be
// every algorithm. They also remember their neighbours for an hour: ARP gives up behind a deep queue.
// And TCP tries more often: if the sender's own queue drops its packets, it uses up the usual 15 tries within seconds.
func (w *network) tune(ctx context.Context, congestion string) error {
	const form = "%[1]s ip route replace " + subnet + "0/24 dev %[2]s congctl %[3]s && %[1]s sysctl -q net.ipv4.neigh.%[2]s.base_reachable_time_ms=3600000 net.ipv4.tcp_retries2=255"
	commands := []string{fmt.Sprintf(form, "", "hub", congestion)}
	for i := range w.keepers {
		commands = append(commands, fmt.Sprintf(form, w.inside(i), "eth0", congestion))
	}
	return runAll(ctx, commands)
}

// unplug removes all devices at once, so that another network can have their names.
func (w *network) unplug(ctx context.Context) error {
	commands := []string{"ip link delete hub"}
	for i := range w.keepers {
		commands = append(commands, fmt.Sprint("ip link delete port", i+1))
	}
	return runAll(ctx, commands)
}

func runAll(ctx context.Context, commands []string) error {
	for _, command := range commands {
		if out, err := exec.CommandContext(ctx, "sh", "-c", command).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", command, err, out)
		}
	}
	return nil
}

func (w *network) close() (err error) {
	for _, keeper := range w.keepers {
		err = errors.Join(err, keeper.kill())
	}
	return err
}
