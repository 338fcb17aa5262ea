package simtest

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	// formTimeout bounds the start of a site.
	formTimeout = 3 * time.Minute
	maxMachines = 6
)

// setup is what a seed draws for all its sites.
type setup struct {
	nodes, zones, fullPercent, oldImages int
	// secondDiskPercent is the share of the machines that have two disks.
	secondDiskPercent int
	// byName says that nodes know each other by names, and not by addresses.
	byName, scheduledBackups bool
	// sealed says that nodes start with a seal key. A step may turn it on.
	sealed bool
	// unattended says that no step follows the status, and that a site which has lost nothing is neither refilled nor loses a node.
	unattended bool
	// repairRate is in bytes a second. At the lowest, repairs take a while, as they do with terabytes.
	redirect, reads, repairRate string
	// An untagged of 0 also keeps the images that never had a tag.
	downAfter, scrubPeriod, sweepGrace, blobGrace, history, untagged time.Duration
}

func drawSetup(d dice) setup {
	return setup{
		nodes: d.oneOf(3, 3, 3, 3, 4, 4, 5, 6), zones: d.oneOf(0, 0, 2, 3), fullPercent: d.oneOf(0, 0, 0, 55, 60), secondDiskPercent: d.oneOf(0, 50, 100),
		byName: d.chance(50), scheduledBackups: d.chance(40),
		redirect: d.oneOf("auto", "auto", "always", "off"), reads: d.oneOf(settings.ReadsConsistent, settings.ReadsConsistent, settings.ReadsAvailable),
		downAfter: d.oneOf(15*time.Second, 20*time.Second, time.Minute), scrubPeriod: d.oneOf(3*time.Minute, 14*24*time.Hour),
		sweepGrace: d.oneOf(time.Minute, 2*time.Minute), blobGrace: d.oneOf(time.Minute, 3*time.Minute),
		history: d.oneOf(2*time.Minute, 24*time.Hour, 24*time.Hour), untagged: d.oneOf(0, 0, 3*time.Minute),
		repairRate: d.oneOf("auto", "1048576"), oldImages: d.oneOf(0, 10, 20),
	}
}

// site is a cluster.
type site struct {
	name string
	// machines are its members, and former those that have left it.
	machines, former []*machine
	// open says that it has no logins.
	open bool
	// has is the moment up to which it is known to have all writes, while it is not the primary.
	has moment
	// restore is nil unless a restore into it is unfinished.
	restore *restore
	// rolledBack says that snapshots may have cost it acknowledged writes.
	rolledBack bool
	// sealKeys is the text of its sealFile.
	sealFile, sealKeys string
	damage
}

func (s *site) url() string {
	return fmt.Sprintf("https://%s%s:%d", s.name, domain, settings.DefaultRegistryPort)
}

func (s *site) running() []*machine { return those(s.machines, (*machine).runs) }

func (s *site) hosts() (all []*host) {
	for _, m := range s.machines {
		all = append(all, m.host)
	}
	return all
}

// machine returns the member with a name; nil for none.
func (s *site) machine(name string) *machine {
	if at := slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == name }); at >= 0 {
		return s.machines[at]
	}
	return nil
}

// newMachine adds a machine to a site, and does not start it.
func (w *world) newMachine(d dice, s *site) *machine {
	m := &machine{host: w.newHost(fmt.Sprint("m", len(w.hosts))), site: s, config: settings.DefaultConfig()}
	known := m.ip.String()
	if w.byName {
		known = m.name + domain
	}
	c := &m.config
	c.Name = m.name
	c.Data = []string{filepath.Join(m.mountPoint(0), homeFolder)}
	if d.chance(w.secondDiskPercent) {
		c.Data = append(c.Data, m.mountPoint(1))
	}
	if w.zones > 0 {
		c.Zone = fmt.Sprint("zone", len(s.machines)%w.zones)
	}
	c.Cluster.Listen = m.at(settings.DefaultClusterPort)
	c.Cluster.Address = fmt.Sprint(known, ":", settings.DefaultClusterPort)
	c.Operations.Listen = m.at(settings.DefaultOperationsPort)
	c.Registry.Listen = m.at(settings.DefaultRegistryPort)
	c.Registry.URL = fmt.Sprint("https://", known, ":", settings.DefaultRegistryPort)
	c.Registry.TLS.Cert = w.certificate.Cert
	c.Registry.TLS.Key = w.certificate.Key
	c.Registry.Redirect = w.redirect
	c.Registry.RedirectMinBytes = 128 << 10
	c.Auth.Enabled = !s.open
	c.Auth.SessionIdle = sessionIdle
	c.Reads = w.reads
	c.DownAfter = w.downAfter
	c.ShutdownTimeout = 10 * time.Second
	c.Scrub.Period = w.scrubPeriod
	c.Retention.History = w.history
	c.Retention.Notice = 30 * time.Second
	c.Collect.Interval = 15 * time.Second
	c.Collect.Grace = w.blobGrace
	c.Collect.Untagged = w.untagged
	c.Collect.KeepUntagged()
	if w.scheduledBackups && !s.open {
		c.Backup.To = w.scheduleFolder(s)
		c.Backup.Every = 2 * time.Minute
		c.Backup.Keep = 2
	}
	m.installNewDisks()
	s.machines = append(s.machines, m)
	return m
}

// prepareJoin has a machine with empty disks join its site at its next start.
func (m *machine) prepareJoin(token string) {
	m.config.Bootstrap = false
	m.config.Token = token
	m.config.Join = nil
	for _, other := range m.site.machines {
		m.config.Join = append(m.config.Join, other.config.Cluster.Address)
	}
}

func (w *world) joinToken(at *machine) (string, error) {
	token, err := w.call(bySocket(at), cluster.CreateJoinToken, cluster.CreateJoinTokenInput{TTL: "2h", Uses: "1"})
	return token.Token, err
}

// form makes a site. Faults leave it alone until it is one of the world's sites.
func (w *world) form(d dice, s *site, nodes int) *site {
	s.name = w.name("site")
	first := w.newMachine(d, s)
	first.config.Bootstrap = true
	first.start()
	for len(s.machines) < nodes {
		var token string
		w.must(w.persist(formTimeout, func() (err error) {
			token, err = w.joinToken(first)
			return err
		}))
		m := w.newMachine(d, s)
		m.prepareJoin(token)
		m.start()
	}
	if err := w.persist(formTimeout, func() error { return w.checkOK(s) }); err != nil {
		w.violate(okMeansServed, "the new %s does not become ok: %v", s.name, err)
	}
	w.say("%s has formed, with %s to %s", s.name, first.name, s.machines[nodes-1].name)
	return s
}

func (w *world) status(m *machine) (*cluster.Status, error) {
	return w.call(bySocket(m), cluster.GetStatus, cluster.Quickly{})
}

// checkOK says why not all machines of a site call it ok, with themselves as its members.
func (w *world) checkOK(s *site) error {
	for _, m := range s.machines {
		status, err := w.status(m)
		switch {
		case err != nil:
			return err
		case status.Health != cluster.HealthOK:
			return fmt.Errorf("%s says %s: %q", m.name, status.Condition, status.Problems)
		case len(status.Nodes) != len(s.machines):
			return fmt.Errorf("%s knows %d of %d nodes", m.name, len(status.Nodes), len(s.machines))
		case status.Survives == nil || len(s.machines) >= 3 && status.Survives.Nodes == 0 && !slices.ContainsFunc(status.Nodes, isInMaintenance):
			return errors.New(m.name + " says ok, but the site survives " + status.SurvivesText)
		}
	}
	return nil
}

func isInMaintenance(n cluster.NodeStatus) bool { return n.MaintenanceUntil != nil }

func (s setup) String() string {
	return fmt.Sprintf("%d nodes in %d zones, by name %t; %d %% have two disks, which are %d %% full; redirect %s, reads %s, scheduled backups %t, repair %s; "+
		"down after %s, scrub %s, sweep %s, grace %s, history %s, untagged %s, sealed %t, unattended %t",
		s.nodes, s.zones, s.byName, s.secondDiskPercent, s.fullPercent, s.redirect, s.reads, s.scheduledBackups, s.repairRate,
		s.downAfter, s.scrubPeriod, s.sweepGrace, s.blobGrace, s.history, s.untagged, s.sealed, s.unattended)
}
