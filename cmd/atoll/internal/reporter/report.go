package reporter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/kubeapi"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// reportTimeout bounds the asking of an engine or of Kubernetes, and then the report. A timer must get its next turn.
const reportTimeout = 10 * time.Minute

type reportFlags struct {
	from, username, passwordFile, ca string
	allowEmpty                       bool
	silentAfter                      time.Duration
}

func newReportCommand() *cobra.Command {
	var f reportFlags
	cmd := &cobra.Command{
		Use: "report NAME [FILE]", Short: "Replace the list of the images that a cluster or a host runs", Args: cobra.RangeArgs(1, 2),
		Long: `Read FILE, or standard input for -, and make it the list of the reporter NAME. It has the JSON
of 'kubectl get', 'docker inspect', podman or crictl, or lines of IMAGE [PLACE]. Only the names
of images and places are sent. No rule deletes these images until they leave the list.`,
		Example: `  kubectl get pods,deployments,replicasets,statefulsets,daemonsets,cronjobs,nodes -A -o json | atoll running report prod -
  atoll running report host17 --from docker`,
		RunE: func(cmd *cobra.Command, args []string) error {
			list, err := f.gather(cmd, args[1:])
			if err != nil {
				return fmt.Errorf("%w; nothing was reported", err)
			}
			if f.from != "" && len(list.places) == 0 && !f.allowEmpty {
				return fmt.Errorf("%s shows this user no containers, so nothing was reported: report rootless ones as their owner or, if nothing runs, give --allow-empty", f.from)
			}
			report := running.RunningReport{Lines: list.lines(), AllowEmpty: f.allowEmpty, SilentAfterSeconds: int64(math.Ceil(f.silentAfter.Seconds()))}
			if list.overfull || len(report.Lines) > running.MaxReportBytes {
				return fmt.Errorf("%w; nothing was reported", errOverfull)
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), list.warnings())
			answer, err := f.send(cmd, running.ReportInput{Name: args[0], Body: report})
			if err != nil {
				return err
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), answer.Warnings)
			return cli.Printf(cmd, answer, "the list of %s has %s by tag or digest: %d new, %d gone, %d from other registries\n",
				answer.Name, cli.Count(answer.Images, "image"), answer.Added, answer.Removed, answer.Elsewhere)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.from, "from", "", "instead of a file, ask this `SOURCE`: docker, podman, crictl or, in a pod, kubernetes")
	flags.BoolVar(&f.allowEmpty, "allow-empty", false, "accept a list without images, which releases all of the reporter's")
	flags.Var(input.NewDurationFlag(&f.silentAfter, 0), "silent-after", "count the reporter as silent after this `TIME` without a report; by default as before, or 1d")
	flags.StringVar(&f.passwordFile, "password-file", "", "log in at --server with the robot's secret or the workload's token in this `FILE`")
	flags.StringVar(&f.username, "username", "", "the `NAME` of that robot")
	flags.StringVar(&f.ca, "ca", "", "with --password-file, the `FILE` with the CAs that sign the registry's certificate")
	return cli.ForCluster(cmd)
}

func (f *reportFlags) gather(cmd *cobra.Command, files []string) (*list, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), reportTimeout)
	defer cancel()
	l := newList()
	switch {
	case (f.from == "") == (len(files) == 0):
		return nil, errors.New("give either a file, - for standard input, or --from")
	case f.from == "kubernetes":
		return l, l.askKubernetes(ctx, kubeapi.ServiceAccountFolder)
	case f.from != "":
		return l, l.askEngine(ctx, f.from)
	case files[0] == "-":
		return l, l.read("standard input", cmd.InOrStdin())
	}
	file, err := os.Open(files[0])
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // only read
	return l, l.read(files[0], file)
}

func (f *reportFlags) send(cmd *cobra.Command, in running.ReportInput) (*running.Reported, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), reportTimeout)
	defer cancel()
	if f.passwordFile == "" && f.username == "" && f.ca == "" {
		cmd.SetContext(ctx)
		return cli.RunLong(cmd, running.Report, in)
	}
	if f.passwordFile == "" || !remote.IsServer(cli.Data(cmd)) {
		return nil, errors.New("a login for one report needs both --server and --password-file: give them, or use 'atoll login'")
	}
	password, err := textfile.ReadSecret(f.passwordFile)
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	return running.Report.Call(ctx, remote.SenderAs(cli.Data(cmd), f.ca, cmp.Or(f.username, login.IssuerUser), password), in)
}
