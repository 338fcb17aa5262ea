// Package standby runs a primary and its standby under faults, swaps their roles, and judges what they serve.
package standby

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

// balancer is the host by which the other site reaches a site's ready nodes.
const balancer = "balancer"

// Config describes a run.
type Config struct {
	// Cluster is what both clusters have in common. Each gets a folder in its Dir.
	Cluster cluster.Config
	// Network has the hosts of Cluster, with addresses in Subnet.
	Network *netlab.Network
	Subnet  netip.Prefix
	Seed    uint64
	Time    time.Duration
}

type run struct {
	Config
	*clients
	// primary and standby are swapped only while the clients are stopped.
	primary, standby *site
	stopClients      func()
	ca, token        string
}

// Run returns the anomalies. An error means that not everything was judged.
func Run(ctx context.Context, cfg Config) (anomalies []string, err error) {
	file := filepath.Join(cfg.Cluster.Dir, "registry.pem")
	certificate, err := writeCertificate(file, cfg.Subnet)
	if err != nil {
		return nil, err
	}
	client := newClient(cfg.Cluster.Client, certificate)
	r := &run{Config: cfg, clients: newClients(), primary: &site{name: "primary", client: client}, standby: &site{name: "standby", client: client}}
	r.ca = string(certificate)
	sizes := []int{3, 5}
	if cfg.Seed%2 == 1 {
		slices.Reverse(sizes)
	}
	for i, s := range r.sites() {
		s.Cluster, err = cluster.Start(ctx, r.configOf(s, sizes[i], file))
		defer func() { err = errors.Join(err, s.Close()) }()
		if err != nil {
			return nil, err
		}
		cfg.Cluster.Log("the %s has %d nodes", s.name, sizes[i])
		var front net.Listener
		if front, err = r.startBalancer(ctx, s); err != nil {
			return nil, err
		}
		defer front.Close()
		s.url = "https://" + front.Addr().String()
	}
	if err := r.follow(ctx); err != nil {
		return nil, err
	}
	if err := r.work(ctx); err != nil {
		return r.anomalies, err
	}
	r.conclude(ctx)
	return r.verdict(), nil
}

func (r *run) sites() []*site { return []*site{r.primary, r.standby} }

func (r *run) configOf(s *site, nodes int, certificate string) cluster.Config {
	config := r.Cluster
	config.Nodes = nodes
	config.Dir = filepath.Join(config.Dir, s.name)
	config.Host = func(name string) (cluster.Host, error) { return r.Cluster.Host(s.host(name)) }
	secure := []string{"--auth-enabled=true", "--registry-plain-http=false", "--registry-tls-cert=" + certificate, "--registry-tls-key=" + certificate}
	config.Settings = slices.Concat(config.Settings, secure)
	return config
}

func (r *run) startBalancer(ctx context.Context, s *site) (net.Listener, error) {
	host, err := r.Network.Add(s.host(balancer))
	if err != nil {
		return nil, err
	}
	front, err := host.Listen(ctx, "tcp", host.Address().String()+":443")
	if err != nil {
		return nil, err
	}
	go netlab.Relay(front, func() (net.Conn, error) { return host.DialContext(ctx, "tcp", address(s.balance())) })
	return front, nil
}

// follow sets the primary up, and makes the other cluster its standby.
func (r *run) follow(ctx context.Context) (err error) {
	if r.admin, err = r.primary.addUser(ctx, "admin", "--group=admins"); err != nil {
		return err
	}
	if r.outsider, err = r.primary.addUser(ctx, "outsider"); err != nil {
		return err
	}
	var made struct{ Token string }
	if err := r.primary.readyNode().call(ctx, r.admin, http.MethodPost, "/standby/tokens", map[string]any{}, &made); err != nil {
		return err
	}
	founder, err := r.standby.addUser(ctx, "founder", "--group=admins")
	if err != nil {
		return err
	}
	r.token = made.Token
	if err := r.standby.readyNode().call(ctx, founder, http.MethodPost, "/standby/follow", r.followRequest(), nil); err != nil {
		return err
	}
	return r.catchUp(ctx) // Logins that the standby does not know yet would get the clients throttled.
}

func (r *run) followRequest() map[string]any {
	return map[string]any{"url": r.primary.url, "own_url": r.standby.url, "token": r.token, "ca": r.ca}
}

// work runs the clients while there are faults and promotions.
func (r *run) work(ctx context.Context) error {
	r.startClients(ctx)
	defer func() { r.stopClients() }() // Each promotion starts new ones.
	if err := r.disturb(ctx); err != nil {
		return err
	}
	if err := r.failOver(ctx); err != nil {
		return err
	}
	if err := r.comeBack(ctx); err != nil {
		return err
	}
	r.stopClients()
	return r.audit(ctx)
}

func (r *run) startClients(ctx context.Context) {
	working, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	r.stopClients = func() {
		stop()
		all.Wait()
	}
	repeat := func(pause time.Duration, step func()) {
		all.Go(func() {
			for sleep(working, pause) {
				step()
			}
		})
	}
	for _, tag := range movingTags {
		repeat(writePause, func() { r.push(ctx, r.primary.readyNode(), r.newImage(openProject, tag)) })
		for _, choose := range []func() node{r.standby.readyNode, r.standby.anyNode} {
			repeat(2*readPause, func() { r.pullTag(working, choose(), tag) })
			repeat(readPause, func() { r.pry(working, choose()) })
		}
	}
	repeat(writePause, func() { r.addProject(ctx, r.primary.readyNode()) })
	repeat(2*writePause, func() { r.deleteAndOpen(ctx, r.primary.readyNode()) })
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// catchUp waits until the standby says that it has all that the primary has now.
func (r *run) catchUp(ctx context.Context) error {
	var mark struct {
		Index uint64 `json:"log_index"`
	}
	return r.standby.Eventually(ctx, cluster.SettleTimeout, "the standby has caught up", func() error {
		if mark.Index == 0 {
			if err := r.primary.readyNode().call(ctx, r.admin, http.MethodGet, "/standby/mark", nil, &mark); err != nil {
				return err
			}
		}
		var status struct {
			Standbys []struct {
				State, Problem string
				Complete       uint64 `json:"complete_index"`
			}
		}
		if err := r.primary.readyNode().call(ctx, r.admin, http.MethodGet, "/standby", nil, &status); err != nil {
			return err
		}
		if len(status.Standbys) != 1 || status.Standbys[0].Complete < mark.Index {
			return fmt.Errorf("index %d is not complete in %+v", mark.Index, status)
		}
		return nil
	})
}

// conclude checks the healed sites.
func (r *run) conclude(ctx context.Context) {
	began := time.Now()
	err := r.catchUp(ctx)
	if err == nil {
		r.Cluster.Log("the standby has caught up after %.1f s", time.Since(began).Seconds())
		err = errors.Join(r.primary.WaitSame(ctx), r.standby.WaitSame(ctx))
		r.compare(ctx, r.primary.readyNode, r.standby.readyNode)
	}
	if err != nil {
		r.find("not recovered: %v", err)
	}
	for _, s := range r.sites() {
		for _, n := range s.Members() {
			for _, exit := range n.Exits() {
				r.find("ended by itself: %s: %s", s.host(n.Name), exit.How)
			}
		}
	}
	for _, proof := range proofs {
		r.Cluster.Log("%d %s", r.counts[proof.what], proof.what)
	}
}
