package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
)

// cloneHost is the name of the host on which clones run, one at a time.
const cloneHost = "clone"

// Snapshot is a copy of a node's data folders at one moment, like a snapshot of its virtual machine's disks.
type Snapshot struct {
	node *Node
	// dir contains the folders.
	dir     string
	folders []string
}

// Snapshots are those of several nodes.
type Snapshots []*Snapshot

// Snapshots copies the data folders of some nodes at one moment: those that run are frozen meanwhile. The caller removes the
// snapshots, and a node has only one at a time.
func (c *Cluster) Snapshots(ctx context.Context, nodes ...*Node) (Snapshots, error) {
	var all Snapshots
	err := c.whileFrozen(ctx, nodes, func() error {
		for _, n := range nodes {
			s := &Snapshot{node: n, dir: filepath.Join(c.cfg.Dir, "copy-"+n.Name)}
			for i := range n.Folders {
				s.folders = append(s.folders, filepath.Join(s.dir, strconv.Itoa(i)))
			}
			if err := os.Mkdir(s.dir, 0o700); err != nil {
				return err
			}
			all = append(all, s)
			if err := copyFolders(n.Folders, s.folders); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("snapshots of %v: %w", NamesOf(nodes), err), all.Remove())
	}
	return all, nil
}

// whileFrozen calls f while none of the nodes changes a file.
func (c *Cluster) whileFrozen(ctx context.Context, nodes []*Node, f func() error) (err error) {
	running := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return n.Pid() == 0 })
	for _, n := range running {
		if err := n.Pause(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, n.Resume()) }()
	}
	for _, n := range running {
		if err := c.Eventually(ctx, killTimeout, n.Name+" is frozen", func() error { return allThreadsStopped(n.Pid()) }); err != nil {
			return errors.New(err.Error()) // It is not the cluster's fault.
		}
	}
	return f()
}

// allThreadsStopped fails while a thread of a paused process is still finishing a system call.
func allThreadsStopped(pid int) error {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	for _, thread := range threads {
		if status, err := os.ReadFile(thread); err == nil && !bytes.Contains(status, []byte("(stopped)")) {
			return fmt.Errorf("%s is not stopped", filepath.Dir(thread))
		}
	}
	return err
}

// Restore replaces the data folders of the node, which must be down, by the snapshot. They are durable when it returns.
func (s *Snapshot) Restore() error {
	if err := s.node.Wipe(); err != nil {
		return err
	}
	if err := copyFolders(s.folders, s.node.Folders); err != nil {
		return err
	}
	return run(append([]string{"sync", "--file-system"}, s.node.Folders...)...)
}

// Restore restores each snapshot.
func (all Snapshots) Restore() error {
	for _, s := range all {
		if err := s.Restore(); err != nil {
			return err
		}
	}
	return nil
}

// StartClone starts a second process with the node's name and certificate on the snapshot, on another host. With sameAddress it
// claims the node's cluster address, and otherwise that of its own host. It is expected to end like a removed node, and is not
// started again. The caller kills it.
func (s *Snapshot) StartClone(sameAddress bool) (*Node, error) {
	c := s.node.cluster
	host, err := c.cloneHost()
	if err != nil {
		return nil, fmt.Errorf("host for a clone of %s: %w", s.node.Name, err)
	}
	clone := &Node{
		Name: s.node.Name, Folders: s.folders, cluster: c, host: host, witness: s.node.witness, clone: true,
		claimed: host.Address(), zone: s.node.Zone(), program: s.node.Program(), due: whenRemoved,
	}
	if sameAddress {
		clone.claimed = s.node.claimed
	}
	if err := os.RemoveAll(clone.logPath()); err != nil { // that of an earlier clone
		return nil, err
	}
	clone.mu.Lock()
	defer clone.mu.Unlock()
	return clone, clone.start()
}

// Remove deletes the snapshot.
func (s *Snapshot) Remove() error { return os.RemoveAll(s.dir) }

// Remove deletes the snapshots.
func (all Snapshots) Remove() error {
	var faults []error
	for _, s := range all {
		faults = append(faults, s.Remove())
	}
	return errors.Join(faults...)
}

// copyFolders copies each folder to a path that does not exist yet.
func copyFolders(from, to []string) error {
	for i := range from {
		if err := run("cp", "-a", from[i], to[i]); err != nil {
			return err
		}
	}
	return nil
}

// run runs a program of the system.
func run(argv ...string) error {
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", argv, err, out)
	}
	return nil
}
