package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/health/clientpath"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	maxTokenBytes = 4096
	// minNodes is the size of the smallest cluster that survives the loss of a node.
	minNodes = 3
)

var (
	clusterPort   = strconv.Itoa(settings.DefaultClusterPort)
	errTokenEnded = errors.New("the join token is used up or has expired: run 'atoll node token create' on a member")
)

// joiner is a run of 'atoll join'.
type joiner struct {
	machine
	// member is the cluster address of the node that it asks.
	member string
	token  identity.Token
}

// NewJoinCommand returns the command 'atoll join'.
func NewJoinCommand() *cobra.Command {
	var j joiner
	cmd := &cobra.Command{
		Use:   "join HOST",
		Short: "Set up this machine as a further node of a cluster",
		Long: `Take the cluster's settings from the member at HOST or HOST:PORT, check this machine's
ports in both directions, its clock and its disks, write /etc/atoll.yaml, start the node,
and wait until it serves. Files that the settings name must be on this machine too.` + commonHelp,
		Example: "  atoll join n1.example.net --token-file -",
		Args:    cobra.ExactArgs(1),
		RunE:    j.run,
	}
	j.addFlags(cmd.Flags(), "token-file", "witness", "seal-key-file")
	cmd.Flag("token-file").Usage = "`FILE` with the token from 'atoll init' or 'atoll node token create', or - for standard input"
	return cmd
}

func (j *joiner) run(cmd *cobra.Command, args []string) (err error) {
	ctx := cmd.Context()
	if j.member = args[0]; strings.Contains(j.member, "/") {
		return fmt.Errorf("%q is not a host: name a member like n1.example.net", j.member)
	}
	if portOf(j.member) == "" {
		j.member = net.JoinHostPort(strings.Trim(j.member, "[]"), clusterPort)
	}
	if err := j.open(cmd); err != nil {
		return err
	}
	text, err := readToken(cmd)
	if err != nil {
		return err
	}
	if j.token, err = identity.ParseToken(text); err != nil {
		return err
	}
	if j.clusterID == "" {
		err = j.prepare(ctx)
	} else {
		err = j.confirm(ctx)
	}
	if err != nil || j.dryRun {
		return err
	}
	if serves, err := j.start(ctx, false); !serves {
		return err
	}
	return j.finish(ctx)
}

func readToken(cmd *cobra.Command) (string, error) {
	path := cmd.Flag("token-file").Value.String()
	if path == "" {
		return "", errors.New("no join token was given: add '--token-file -', and paste the token from 'atoll init' or 'atoll node token create'")
	}
	if stdin := tty.File(cmd.InOrStdin()); stdin != nil && path == "-" {
		fmt.Fprint(cmd.ErrOrStderr(), "Join token: ")
		defer fmt.Fprintln(cmd.ErrOrStderr())
		typed, err := term.ReadPassword(int(stdin.Fd()))
		if err != nil {
			return "", err
		}
		return textfile.Word(typed)
	}
	return cli.ReadToken(cmd.InOrStdin(), "the join token", path, maxTokenBytes)
}

func (j *joiner) ask(ctx context.Context, callBack ...string) (*atoll.Preflight, error) {
	answer, err := identity.Preflight(ctx, connect, j.member, j.token, callBack...)
	if err != nil {
		return nil, fmt.Errorf("ask the member at %s, which must run this release and have that port open, also for large packets: %w", j.member, err)
	}
	if answer.TokenEnded && j.clusterID == "" {
		return nil, errTokenEnded
	}
	return answer, nil
}

// confirm checks that a machine which is a member already is one of this cluster.
func (j *joiner) confirm(ctx context.Context) error {
	cluster, err := j.ask(ctx)
	switch {
	case err != nil:
		j.report(warning, "this machine stays in its cluster, which may be another one: %v", err)
	case cluster.ClusterId != j.clusterID:
		return fmt.Errorf("%s has the data of another cluster: to give that up, stop the node and move the folder's contents away", j.cfg.Home())
	}
	return j.keepFile()
}

// prepare plans, checks and writes the files of a new node.
func (j *joiner) prepare(ctx context.Context) error {
	cluster, err := j.ask(ctx)
	if err != nil {
		return err
	}
	if cluster.Settings["witness"] == "true" {
		return fmt.Errorf("%s is a witness, which lacks the registry's settings: name another member", j.member)
	}
	j.caDomains = cluster.RegistryDomains
	j.checkSkew(time.UnixMilli(cluster.NowUnixMs))
	for _, key := range j.plan.inherit(cluster.Settings) {
		j.report(warning, "the member's %s may be secret, and is not copied: add it to %s", key, j.path)
	}
	if cluster.Settings["zone"] != "" && j.cfg.Zone == "" {
		j.report(warning, "the member has a zone, and this machine has none: give it with --zone")
	}
	memberHost := clientpath.Host("//" + j.member)
	if err := j.planAddresses(ctx, memberHost, resolve(ctx, memberHost)); err != nil {
		return err
	}
	if err := j.planMembers(ctx, cluster.Nodes); err != nil {
		return err
	}
	if err := j.checkPlan(ctx, "ATOLL_TOKEN="+j.token.Encode()); err != nil {
		return err
	}
	if keys, _ := j.cfg.SealKeys(); keys != nil && keys.Require(cluster.SealKeyId) != nil {
		j.report(failed, "%s lacks the cluster's seal key %s: copy the file of a member", j.cfg.SealKeyFile, cluster.SealKeyId)
	} else if keys == nil && cluster.SealKeyId != "" {
		j.report(warning, "the cluster admits no node without its seal key %s: add --seal-key-file, unless the service gets it from systemd", cluster.SealKeyId)
	}
	if err := j.withOpenPorts(func(addresses []string) error { return j.checkCallBack(ctx, addresses) }); err != nil {
		return err
	}
	tokenPath := filepath.Join(filepath.Dir(j.path), "atoll", j.token.ID+".token")
	j.plan["token-file"] = strconv.Quote(tokenPath)
	if err := j.writePlan(); err != nil || j.dryRun {
		return err
	}
	return j.writeFile(tokenPath, j.token.Encode()+"\n")
}

// planMembers lists the members in the setting join, and checks that this machine reaches them.
func (j *joiner) planMembers(ctx context.Context, members []*atoll.Node) error {
	var addresses []string
	for _, member := range members {
		switch {
		case member.Name == j.cfg.Name && member.Liveness != atoll.Liveness_LIVENESS_UNSPECIFIED:
			j.report(warning, "this machine takes the place of the node %s, which does not answer", member.Name)
			continue
		case member.Name == j.cfg.Name:
			return fmt.Errorf("the cluster has a node %s already: choose another --name, or replace that node once it has been silent for 30 s", member.Name)
		case member.Liveness != atoll.Liveness_LIVENESS_UNSPECIFIED:
			j.checkReach(ctx, member.ClusterAddress, warning)
		default:
			j.checkReach(ctx, member.ClusterAddress, failed)
		}
		addresses = append(addresses, member.ClusterAddress)
	}
	j.plan["join"] = list(addresses...)
	return nil
}

// checkCallBack lets the member connect to this machine's ports. Nodes need only the first, and clients may come by another way.
func (j *joiner) checkCallBack(ctx context.Context, addresses []string) error {
	answer, err := j.ask(ctx, addresses...)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		if reason := answer.Unreachable[address]; reason != "" {
			remedy := "open the port in the firewalls, or set --node-host (" + reason + ")"
			j.judge(true, address == j.cfg.Cluster.Address, "the member can't reach "+address, remedy)
		} else {
			j.report(passed, "the member reaches %s", address)
		}
	}
	return nil
}

// finish lets the node hold floating addresses, and says what comes next.
func (j *joiner) finish(ctx context.Context) error {
	if !j.cfg.Witness {
		floating, err := j.floatingAddresses(ctx)
		if err != nil {
			return err
		}
		if err := j.startHelper(ctx, floating); err != nil {
			return err
		}
	}
	status, err := remote.Call(ctx, j.cfg.Home(), cluster.GetStatus, cluster.Quickly{})
	if err != nil {
		return err
	}
	if count := len(status.Nodes); count < minNodes {
		j.say("\nThe cluster has %s, and needs %d to survive the loss of one. Next, run this command on another machine.", cli.Count(count, "node"), minNodes)
	} else {
		j.say("\nThe cluster has %d nodes. Next, check it with 'atoll status', and log in from a client.", count)
	}
	return nil
}
