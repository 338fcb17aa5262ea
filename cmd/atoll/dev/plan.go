package dev

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

const (
	// maxNodes keeps the nodes' ports from overlapping.
	maxNodes     = 9
	defaultNodes = 3
	// defaultListen has the usual port of a registry.
	defaultListen = "127.0.0.1:5000"
	// Offsets of the nodes' ports from the balancer's: with port 5000, node 1 has 5001, 5101 and 5201.
	clusterPortOffset    = 100
	operationsPortOffset = 200
	// localhost is where the nodes listen. Only the balancer may be reachable from other machines.
	localhost = "127.0.0.1"
	// defaultShutdownTimeout is the time for transfers to finish on Ctrl-C, unless --set gives another.
	defaultShutdownTimeout = 10 * time.Second
)

// ownSettings are set by argv for each node.
var ownSettings = []string{
	"name", "data", "join", "bootstrap", "token", "token-file", "auth.enabled", "auth.everybody-operates", "registry.listen", "registry.url", "registry.plain-http", "registry.tls.cert", "registry.tls.key",
	"cluster.listen", "cluster.address", "cluster.ca", "cluster.cert", "cluster.key", "operations.listen",
}

// clusterPlan describes the cluster to run.
type clusterPlan struct {
	// listen is the balancer's address, url where clients on this machine reach it.
	listen, url string
	// dir is the absolute data folder.
	dir   string
	nodes []nodePlan
	edges []edgePlan
	// auth turns on login, and TLS with the certificate.
	auth        bool
	certificate identity.RegistryCertificate
	// settings are further flags of serve for all nodes.
	settings []string
	// shutdownTimeout is the nodes' setting of that name, which dev goes by as well.
	shutdownTimeout time.Duration
}

// nodePlan describes a node. All addresses are HOST:PORT.
type nodePlan struct {
	name, zone                    string
	registry, cluster, operations string
	data                          string
	certificate                   identity.NodeCertificate
}

// plan combines the flags with what the folder holds. An existing cluster keeps its nodes, since none may be lost, and their
// ports, since the nodes find each other there.
func (c options) plan() (clusterPlan, error) {
	if input.Exists(filepath.Join(c.data, "node.json")) {
		return clusterPlan{}, fmt.Errorf("--data: %s is the data folder of a single node of 'atoll serve': choose another folder", c.data)
	}
	last, err := ReadFile(c.data)
	if err != nil {
		return clusterPlan{}, err
	}
	before, auth := strings.CutPrefix(last.Registry, "https://")
	before = strings.TrimPrefix(before, "http://")
	switch isNew := len(last.Nodes) == 0; {
	case c.demo && isNew:
		auth = true
	case c.demo && !hasDemo(c.data):
		return clusterPlan{}, fmt.Errorf("--demo: %s has a cluster already, and the demo fills only a new one: choose another --data", c.data)
	}
	if c.auth != nil {
		auth = *c.auth
	}
	nodes := cmp.Or(c.nodes, len(last.Nodes), defaultNodes)
	listen := cmp.Or(c.listen, before, defaultListen)
	if nodes < len(last.Nodes) {
		return clusterPlan{}, fmt.Errorf("--nodes: %s holds the data of %d nodes, which must all start: choose a higher number, or another --data",
			c.data, len(last.Nodes))
	}
	plan, err := planCluster(listen, c.data, nodes, auth)
	if err != nil {
		return clusterPlan{}, err
	}
	if err := plan.planEdges(c.edges, last); err != nil {
		return clusterPlan{}, err
	}
	if plan.settings, err = settingFlags(c.set); err != nil {
		return clusterPlan{}, err
	}
	plan.shutdownTimeout = shutdownTimeout(c.set)
	if c.demo || hasDemo(c.data) {
		plan.spreadOverZones()
	}
	if len(last.Nodes) > 0 && last.Nodes[0].Cluster != plan.nodes[0].cluster {
		return clusterPlan{}, fmt.Errorf("--listen: the nodes in %s expect each other at the ports that follow from %s: keep that port, or choose another --data",
			c.data, before)
	}
	return plan, nil
}

// settingFlags converts the KEY=VALUE of --set to flags of serve.
func settingFlags(set []string) (flags []string, err error) {
	for _, text := range set {
		key, value, found := strings.Cut(text, "=")
		if !found {
			return nil, fmt.Errorf("--set: %q is not KEY=VALUE", text)
		}
		known := config.Settings()
		i := slices.IndexFunc(known, func(s config.Setting) bool { return s.Key == key })
		if i < 0 {
			return nil, fmt.Errorf("--set: %w", input.Unknown("key", key, config.SettingNames(func(s config.Setting) string { return s.Key })))
		}
		if slices.Contains(ownSettings, key) {
			return nil, fmt.Errorf("--set: dev sets %s for each node itself", key)
		}
		if _, err := known[i].Kind.Parse(value); err != nil {
			return nil, fmt.Errorf("--set: %s: %w", key, err)
		}
		flags = append(flags, "--"+known[i].Flag()+"="+value)
	}
	return flags, nil
}

// shutdownTimeout returns the last value of that setting in --set, which settingFlags has checked, or the default.
func shutdownTimeout(set []string) time.Duration {
	for _, text := range slices.Backward(set) {
		if value, found := strings.CutPrefix(text, "shutdown-timeout="); found {
			parsed, _ := input.Duration.Parse(value)
			timeout, _ := parsed.(time.Duration)
			return timeout
		}
	}
	return defaultShutdownTimeout
}

// planCluster chooses names, ports and folders.
func planCluster(listen, dir string, nodes int, auth bool) (clusterPlan, error) {
	if nodes < 1 || nodes > maxNodes {
		return clusterPlan{}, fmt.Errorf("--nodes: %d is not between 1 and %d", nodes, maxNodes)
	}
	host, portText, err := net.SplitHostPort(listen)
	if err != nil {
		return clusterPlan{}, fmt.Errorf("--listen: %q is not HOST:PORT", listen)
	}
	highest := 65535 - operationsPortOffset - nodes
	port, err := strconv.Atoi(portText)
	if err != nil || port < 1 || port > highest {
		return clusterPlan{}, fmt.Errorf("--listen: %q has no port between 1 and %d (the nodes use ports up to %d above it)",
			listen, highest, operationsPortOffset+nodes)
	}
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return clusterPlan{}, fmt.Errorf("--data: %w", err)
	}
	plan := clusterPlan{listen: listen, dir: absolute, auth: auth}
	plan.url = plan.scheme() + "://" + net.JoinHostPort(reachable(host), portText)
	address := func(port int) string { return net.JoinHostPort(localhost, strconv.Itoa(port)) }
	for i := 1; i <= nodes; i++ {
		name := fmt.Sprintf("n%d", i)
		plan.nodes = append(plan.nodes, nodePlan{
			name:       name,
			registry:   address(port + i),
			cluster:    address(port + clusterPortOffset + i),
			operations: address(port + operationsPortOffset + i),
			data:       filepath.Join(absolute, name),
		})
	}
	return plan, nil
}

// scheme is that of the balancer's and the nodes' URLs.
func (p clusterPlan) scheme() string {
	if p.auth {
		return "https"
	}
	return "http"
}

// host is the balancer's HOST:PORT for clients on this machine.
func (p clusterPlan) host() string { return strings.TrimPrefix(p.url, p.scheme()+"://") }

// isPrivate reports whether nobody comes from elsewhere: neither to the balancer, nor through another proxy.
func (p clusterPlan) isPrivate() bool {
	host, _, err := net.SplitHostPort(p.listen)
	ip := net.ParseIP(host)
	proxied := slices.ContainsFunc(p.settings, func(flag string) bool { return strings.HasPrefix(flag, "--registry-trusted-proxies=") })
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback()) && !proxied
}

// reachable returns a host at which this machine reaches a listener on host.
func reachable(host string) string {
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return localhost
	}
	return host
}

// claimPorts listens on the balancer's port and checks that the nodes' ports are free, before anything starts.
func (p clusterPlan) claimPorts() (net.Listener, error) {
	balancer, err := net.Listen("tcp", p.listen)
	faults := []error{portFault(p.listen, "for clients", err)}
	for _, n := range p.nodes {
		for _, port := range []struct{ address, use string }{
			{n.registry, "the registry port of " + n.name},
			{n.cluster, "the cluster port of " + n.name},
			{n.operations, "the operations port of " + n.name},
		} {
			faults = append(faults, probePort(port.address, port.use))
		}
	}
	if err := errors.Join(append(faults, p.edgePortFaults()...)...); err != nil {
		if balancer != nil {
			balancer.Close()
		}
		return nil, fmt.Errorf("%w\nstop the program that uses it, or choose other ports with --listen HOST:PORT", err)
	}
	return balancer, nil
}

func probePort(address, use string) error {
	probe, err := net.Listen("tcp", address)
	if err == nil {
		err = probe.Close()
	}
	return portFault(address, use, err)
}

func portFault(address, use string, err error) error {
	if err == nil {
		return nil
	}
	_, port, _ := net.SplitHostPort(address) // planCluster has checked or joined it.
	return fmt.Errorf("port %s (%s) is not free: %w", port, use, err)
}

// makeCertificates creates the nodes' certificates.
func (p *clusterPlan) makeCertificates() error {
	var names []string
	for _, n := range p.nodes {
		names = append(names, n.name)
	}
	made, err := identity.MakeCertificates(identity.CertificatesConfig{Dir: filepath.Join(p.dir, "certs"), Nodes: names})
	if err != nil {
		return err
	}
	for i := range p.nodes {
		p.nodes[i].certificate = made[i]
	}
	return nil
}

// makeRegistryCertificate creates the certificate for clients, the same on all nodes.
func (p *clusterPlan) makeRegistryCertificate() (err error) {
	host, _, _ := net.SplitHostPort(p.host()) // planCluster has joined them.
	hosts := []string{localhost, "::1", "localhost"}
	if !slices.Contains(hosts, host) {
		hosts = append(hosts, host)
	}
	p.certificate, err = identity.MakeRegistryCertificate(filepath.Join(p.dir, "registry"), hosts)
	return err
}

// argv is the command line of a node, which also works by hand, from any folder.
func (p clusterPlan) argv(executable string, n nodePlan) []string {
	argv := []string{
		executable, "serve",
		"--name=" + n.name,
		"--data=" + n.data,
		"--registry-listen=" + n.registry,
		"--registry-url=" + p.scheme() + "://" + n.registry,
		"--cluster-listen=" + n.cluster,
		"--cluster-address=" + n.cluster,
		"--cluster-ca=" + n.certificate.CA,
		"--cluster-cert=" + n.certificate.Cert,
		"--cluster-key=" + n.certificate.Key,
		"--operations-listen=" + n.operations,
		"--shutdown-timeout=" + p.shutdownTimeout.String(),
	}
	if p.auth {
		argv = append(argv, "--registry-tls-cert="+p.certificate.Cert, "--registry-tls-key="+p.certificate.Key)
	} else {
		argv = append(argv, "--registry-plain-http", "--auth-enabled=false")
		if p.isPrivate() {
			argv = append(argv, "--auth-everybody-operates")
		}
	}
	if n.zone != "" {
		argv = append(argv, "--zone="+n.zone)
	}
	for _, other := range p.nodes {
		argv = append(argv, "--join="+other.cluster)
	}
	if len(p.nodes) == 1 {
		argv = append(argv, "--bootstrap") // there is no other node to join
	}
	return append(argv, p.settings...)
}
