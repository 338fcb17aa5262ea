// Package cluster has the commands that look after a running cluster: its nodes, their disks and certificates, and copies of
// what it has.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// NewStatusCommand returns the command 'atoll status'.
func NewStatusCommand() *cobra.Command {
	var check, links, history bool
	cmd := &cobra.Command{
		Use:        "status",
		SuggestFor: []string{"df", "info"},
		Short:      "Show the cluster's health, nodes and blobs",
		Long: `Show the cluster as one of its nodes sees it: what works, which further failures it
survives, and what to do about each problem.

With --check, the exit status is 0 if the cluster is healthy, 1 if it needs attention,
and 2 if blobs are unreadable or no node answers.

With --links, measure the network between each pair of nodes instead, in both directions:
round trip, large packets and throughput. That takes about a second for each node.
--check then exits with 1 if a link is slow or could not be measured.

With --history, list what has happened to the cluster instead, newest first: nodes that
were away, times without a quorum, leaders, moved addresses, full disks, repairs, upgrades.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if history && (check || links) {
				return errors.New("--history lists the past, and --check and --links examine the present: run them separately")
			}
			if history {
				return showTimeline(cmd)
			}
			if links {
				return showLinks(cmd, check)
			}
			status, err := fetchStatus(cmd.Context(), cli.Data(cmd))
			if err != nil && check {
				return fmt.Errorf("%w: %w", ErrUnanswered, err)
			}
			if err != nil {
				return err
			}
			err = cli.Print(cmd, status, func(w io.Writer) error { return printStatus(w, status) })
			if err != nil || !check {
				return err
			}
			return checkStatus(status)
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "report the cluster's health by exit status")
	cmd.Flags().BoolVar(&links, "links", false, "measure the network between the nodes")
	cmd.Flags().BoolVar(&history, "history", false, "list what has happened to the cluster")
	return cli.ForCluster(cmd)
}

var (
	// ErrUnreadable is the error of --check when blobs are unreadable.
	ErrUnreadable = errors.New("some blobs are unreadable: see 'atoll status'")
	// ErrUnanswered is the error of --check when no node answers, which may be as bad.
	ErrUnanswered = errors.New("the cluster's health is unknown")
)

// checkStatus is CheckHealth with the word that the line health shows.
func checkStatus(status *cluster.Status) error {
	err := CheckHealth(status.Health)
	if err == nil || errors.Is(err, ErrUnreadable) || status.Condition == "" || status.Condition == string(status.Health) {
		return err
	}
	return fmt.Errorf("the cluster's health is %s", status.Condition)
}

// CheckHealth returns an error unless the cluster is healthy.
func CheckHealth(health cluster.Health) error {
	switch health {
	case cluster.HealthOK:
		return nil
	case cluster.HealthLosing:
		return ErrUnreadable
	}
	return fmt.Errorf("the cluster is %s", health)
}

// fetchStatus asks all nodes of a folder and returns the first answer.
func fetchStatus(ctx context.Context, dir string) (*cluster.Status, error) {
	folders, err := cli.Places(dir)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, socket.AnswerTimeout)
	defer cancel() // ends the other requests
	type answer struct {
		status *cluster.Status
		err    error
	}
	answers := make(chan answer, len(folders))
	for _, folder := range folders {
		go func() { // ends with ctx
			status, err := remote.Call(ctx, folder, cluster.GetStatus, cluster.Quickly{})
			answers <- answer{status, err}
		}()
	}
	var faults []error
	for range folders {
		a := <-answers
		if a.err == nil {
			return a.status, nil
		}
		if !errors.Is(a.err, syscall.ECONNREFUSED) { // a socket that a dead process has left
			faults = append(faults, a.err)
		}
	}
	if len(faults) == 0 {
		faults = append(faults, fmt.Errorf("no node is running in %s", strings.Join(folders, ", ")))
	}
	return nil, errors.Join(faults...)
}

// printStatus prints a status as text.
func printStatus(w io.Writer, s *cluster.Status) error {
	var text strings.Builder
	line := func(label, value string) { fmt.Fprintf(&text, "%-8s %s\n", label, value) }
	condition := cmp.Or(s.Condition, string(s.Health))
	line("health", condition)
	if s.Summary != "" && condition != string(cluster.HealthOK) {
		line("clients", s.Summary)
	}
	if s.Remedy != "" {
		line("to do", s.Remedy)
	}
	if s.SurvivesText != "" {
		line("survives", s.SurvivesText)
	}
	line("blobs", blobsLine(s.Blobs))
	if s.Space != nil {
		line("space", fmt.Sprintf("%s free of %s, on %d of %d nodes",
			input.FormatBytes(s.Space.FreeBytes), input.FormatBytes(s.Space.CapacityBytes), s.Space.Nodes, len(dataNodes(s))))
		if s.Space.PushableBytes != nil {
			line("room", fmt.Sprintf("%s of images can still be pushed, %s of them before history is evicted",
				input.FormatBytes(*s.Space.PushableBytes), input.FormatBytes(s.Space.BeforeEvictionBytes)))
		}
		if s.Space.Healing != nil {
			line("healing", s.Space.Healing.Summary)
		}
	}
	for _, n := range s.Nodes {
		if n.ID == s.Node && n.StateFile != nil {
			line("state", fmt.Sprintf("%s on %s, which needs %s free for a copy and a margin, and has %s", input.FormatBytes(n.StateFile.Bytes), n.ID,
				input.FormatBytes(n.StateFile.NeededBytes), input.FormatBytes(n.StateFile.FreeBytes)))
		}
	}
	if s.Unrecorded.Shards > 0 {
		line("garbage", awaitsSweep(s.Unrecorded))
	}
	for _, b := range s.Backups {
		line("backup", backupLine(b))
	}
	for _, a := range s.Addresses {
		line("address", a.Address+" on "+cmp.Or(strings.Join(a.Holders, " and "), "no node that answers"))
	}
	line("cluster", fmt.Sprintf("%s, as %s sees it", s.Cluster, s.Node))
	for _, problem := range s.Problems {
		line("problem", problem)
	}
	if strings.Contains(strings.Join(s.Problems, " "), "docs/") {
		line("manual", "'atoll help docs/PAGE.md#SECTION' prints the section that is named above")
	}
	for _, note := range s.Notes {
		line("note", note)
	}
	if _, err := fmt.Fprintln(w, text.String()); err != nil {
		return fmt.Errorf("print status: %w", err)
	}
	return printNodes(w, s.Nodes)
}

// blobsLine calls only those blobs lost that are gone.
func blobsLine(b cluster.BlobCounts) string {
	text := fmt.Sprintf("%d whole, %d degraded, %d lost", b.Whole, b.Degraded, b.Lost-b.OutOfReach)
	if b.OutOfReach > 0 {
		text += fmt.Sprintf(", %d out of reach", b.OutOfReach)
	}
	return text
}

// dataNodes returns the nodes that are not witnesses.
func dataNodes(s *cluster.Status) []cluster.NodeStatus {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n cluster.NodeStatus) bool { return n.Witness })
}

// printNodes prints a table of the nodes, with their zones if any has one.
func printNodes(w io.Writer, nodes []cluster.NodeStatus) error {
	const none = "-"
	table := cli.NewTable(w)
	zones := slices.ContainsFunc(nodes, func(n cluster.NodeStatus) bool { return n.Zone != "" })
	row := func(name, role, state, zone string, rest ...string) {
		cells := []string{name, role, state}
		if zones {
			cells = append(cells, zone)
		}
		fmt.Fprintln(table, strings.Join(append(cells, rest...), "\t"))
	}
	row("NODE", "ROLE", "STATE", "ZONE", "SEEN", "APPLIED", "SHARDS", "HOLDS", "FREE", "REGISTRY", "CLUSTER", "OPERATIONS", "RELEASE")
	for _, n := range nodes {
		shards, holds, registry := fmt.Sprint(n.Shards), input.FormatBytes(n.ShardBytes), n.Registry
		free := fmt.Sprintf("%s of %s", input.FormatBytes(n.FreeBytes), input.FormatBytes(n.CapacityBytes))
		switch {
		case n.Witness:
			shards, holds, free, registry = none, none, none, none
		case n.State == cluster.StateUnreachable || n.State == cluster.StateDown:
			free = none
		}
		row(n.ID, role(n), n.State, cmp.Or(n.Zone, none), seen(n.LastContactMS), fmt.Sprint(n.AppliedIndex), shards, holds, free,
			registry, n.Cluster, n.Operations, n.Release)
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print status: %w", err)
	}
	return nil
}

// role is a node's part in Raft, followed by what is special about it.
func role(n cluster.NodeStatus) string {
	word := "non-voter"
	switch {
	case n.Leader:
		word = "leader"
	case n.Voter:
		word = "voter"
	}
	if n.Witness {
		word += " (witness)"
	}
	if n.SetAside {
		word += " (set aside)"
	}
	if n.Unserved != "" {
		word += " (clients fail)"
	}
	if n.MaintenanceUntil != nil {
		word += " (maintenance)"
	}
	if n.RolledBack {
		word += " (rolled back)"
	}
	if n.LostWrites != nil {
		word += " (needs rescue)"
	}
	return word
}

func seen(ms int64) string {
	switch {
	case ms < 0:
		return "never"
	case ms < 1000:
		return "now"
	}
	return (time.Duration(ms) * time.Millisecond).Round(time.Second).String() + " ago"
}
