package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

const (
	// podOperationsPort is that of the chart's pods. Its metrics need no login.
	podOperationsPort = "5200"
	podMetricsTimeout = 10 * time.Second
	maxMetricsBytes   = 16 << 20
)

// podState matches the name, the ordinal and the state of a member in a node's metrics.
var podState = regexp.MustCompile(`(?m)^atoll_node_state\{name="([^"]+-(\d+))",state="(\w+)"\} 1$`)

func newReplicasCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "replicas COUNT FILE",
		Short: "Check whether the Helm chart can go on with so many pods",
		Long: `The Helm chart runs this before each upgrade. FILE has the pods' present settings, whose join
lists them. If COUNT is not lower, or there is no such file yet, the check passes and asks no node.

Otherwise it reads a pod's metrics. It passes if the pods that would go are no members of the
cluster, except for one that is drained.`,
		Example: "  atoll upgrade replicas 4 /etc/atoll/atoll.yaml",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			replicas, err := strconv.Atoi(args[0])
			if err != nil || replicas < 0 {
				return fmt.Errorf("%q is no number of pods: give the chart's value replicas", args[0])
			}
			pods, err := readPodAddresses(args[1])
			if err != nil {
				return fmt.Errorf("read the pods from %s: %w", args[1], err)
			}
			if err := checkReplicas(cmd.Context(), pods, replicas); err != nil {
				return fmt.Errorf("replicas can't go from %d to %d: %w; to go on at the risk of the quorum and of data, set guard.enabled=false", len(pods), replicas, err)
			}
			return cli.Printf(cmd, struct{}{}, "with %d pods, the cluster loses no node that it needs\n", replicas)
		},
	}
}

func readPodAddresses(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var settings struct{ Join []string }
	root, err := yamltext.Document(string(text))
	if root != nil {
		err = root.Decode(&settings)
	}
	return settings.Join, err
}

func checkReplicas(ctx context.Context, pods []string, replicas int) (err error) {
	if replicas >= len(pods) { // This may be the upgrade that repairs the cluster.
		return nil
	}
	for _, address := range pods {
		var metrics string
		if metrics, err = fetchPodMetrics(ctx, address); err == nil {
			return checkLeavingPods(metrics, replicas)
		}
	}
	return fmt.Errorf("no pod says which nodes the cluster needs (%w): upgrade with replicas as before, and lower it once the cluster works", err)
}

// fetchPodMetrics fails for a node without a quorum, which may not know all members.
func fetchPodMetrics(ctx context.Context, clusterAddress string) (string, error) {
	host, _, err := net.SplitHostPort(clusterAddress)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, podOperationsPort)+"/metrics", nil)
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: podMetricsTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, maxMetricsBytes))
	if err != nil {
		return "", err
	}
	metrics := string(content)
	if !strings.Contains(metrics, "\natoll_ready 1\n") || !podState.MatchString(metrics) {
		return "", fmt.Errorf("%s is not ready", host)
	}
	return metrics, nil
}

// checkLeavingPods lets one member go, if it is drained. It may have a vote until it is removed, so all others must answer.
func checkLeavingPods(metrics string, replicas int) error {
	var leaving, away []string
	drained := false
	for _, member := range podState.FindAllStringSubmatch(metrics, -1) {
		name, state := member[1], member[3]
		ordinal, _ := strconv.Atoi(member[2]) // It has only digits.
		switch {
		case ordinal >= replicas:
			leaving = append(leaving, name)
			drained = state == cluster.StateDraining &&
				strings.Contains(metrics, fmt.Sprintf("\natoll_node_shards{name=%q} 0\n", name))
		case state != cluster.StateActive && state != cluster.StateDraining:
			away = append(away, name)
		}
	}
	switch {
	case len(leaving) == 0:
		return nil
	case len(leaving) > 1:
		return fmt.Errorf("%s are members of the cluster: drain and remove one at a time, the last one first", strings.Join(leaving, ", "))
	case !drained:
		return fmt.Errorf("%s is not drained: run 'atoll node drain %[1]s --wait', or 'atoll node remove %[1]s' if it is gone for good", leaving[0])
	case len(away) > 0:
		return fmt.Errorf("the quorum may need %s, since there is no answer from %s: wait until 'atoll status' is ok", leaving[0], strings.Join(away, ", "))
	}
	return nil
}
