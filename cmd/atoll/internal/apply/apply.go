// Package apply has the commands that keep a cluster's configuration in files.
package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/cmd/atoll/internal/gates"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/node/operator/remote"
)

const (
	// runTimeout bounds one request. Each password takes 50 ms to compare, and as long to set.
	runTimeout = 30 * time.Minute
)

// NewDumpCommand returns the command 'atoll cluster dump'.
func NewDumpCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "dump", Short: "Print all that is configured in the cluster, without secrets", Args: cobra.NoArgs,
		Long: `Print the settings, the policy, and all projects, users, robots, signers, webhooks, upstreams,
mirrors and groups of edges, as a file for 'atoll cluster apply'. It has no images and no secrets, so it is no backup.
It has no bans and exceptions either, and names those on standard error.`,
		Example: "  atoll cluster dump > cluster.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			dump, err := cli.Run(cmd, configfile.DumpConfiguration, api.None{})
			if err != nil {
				return err
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), gates.NotDumped(cmd))
			return cli.Printf(cmd, dump, "%s", dump.Text)
		},
	})
}

type options struct {
	data                                                              string
	paths                                                             []string
	dryRun, prune, sync, removeMany, stopImages, watch, schema, force bool
}

// NewCommand returns the command 'atoll cluster apply'.
func NewCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "apply [-f] FILE|FOLDER", Short: "Make the cluster match files like that of 'atoll cluster dump'",
		Long: `Check the files, print how the cluster differs from them, and make it match. If they have a
mistake, nothing changes. A run that was interrupted can be repeated. No run deletes an image,
or locks out you or the last operator without --force.

Without --prune, what the files leave out stays as it is. With it, each section that the files
have loses the objects that they leave out. The projects, robots and webhooks that project owners
have created stay, unless a file has named them before.

--sync is for a file that names its source, as that of 'atoll image import --harbor' does. It removes
what the source no longer has, and leaves alone what was made in this cluster.

--watch applies only the objects that have changed in the files, also after a restart. It brings
back no secret, password or key that somebody has revoked.`,
		Example: "  atoll cluster apply -f cluster.yaml --dry-run\n  atoll cluster apply -f teams/ --prune\n  atoll cluster apply --schema > atoll.schema.json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case o.schema:
				return errors.Join(cli.NotBoth(cmd, "schema", "file"), cli.PrintJSON(cmd.OutOrStdout(), configfile.Schema()))
			case len(o.paths) == 0:
				return errors.New("name what to apply: -f FILE, -f FOLDER, or -f - for standard input")
			case o.sync && o.prune:
				return cli.NotBoth(cmd, "sync", "prune")
			case o.watch:
				return o.follow(cmd)
			}
			files, err := load(cmd.InOrStdin(), o.paths)
			if err != nil {
				return err
			}
			return o.apply(cmd, files)
		},
	}
	cli.AddDataFlag(cmd.Flags(), &o.data)
	cmd.Flags().StringArrayVarP(&o.paths, "file", "f", nil, "`FILE` to apply, a folder with .yaml and .yml files, or - for standard input; repeatable")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "check the files and print the difference, but change nothing")
	cmd.Flags().BoolVar(&o.prune, "prune", false, "remove what the sections of the files leave out")
	cmd.Flags().BoolVar(&o.sync, "sync", false, "remove what earlier files of the same source have given, and this one leaves out")
	cmd.Flags().BoolVar(&o.removeMany, "remove-many", false, "confirm that --sync may remove a large part of what the source has given")
	cmd.Flags().BoolVar(&o.stopImages, "stop-images", false, "confirm that gates may stop images that are in use")
	cmd.Flags().BoolVar(&o.watch, "watch", false, "keep running, apply again when a file or secret changes, and repeat a run that fails")
	cmd.Flags().BoolVar(&o.schema, "schema", false, "print the JSON Schema of the files, for editors")
	cli.AddForceFlag(cmd, &o.force)
	return cli.WithJSON(cli.WithConfirmation(argument.ForFlag(cmd, "file")))
}

// apply prints the difference, and then has exactly that one made.
func (o *options) apply(cmd *cobra.Command, files []configfile.ConfigSource) error {
	cli.PrintWarnings(cmd.ErrOrStderr(), doubtValues(files))
	asJSON := cli.WantsJSON(cmd)
	request, out := configfile.ApplyRequest{Files: files, Prune: o.prune, Sync: o.sync, StopImages: o.stopImages, DryRun: o.dryRun || !asJSON}, cmd.OutOrStdout()
	request.RemoveMany = o.removeMany
	request.Unattended = o.watch
	request.Force = o.force
	result, err := o.send(cmd.Context(), request)
	if err != nil {
		return err
	}
	if asJSON {
		return cli.PrintJSON(out, result)
	}
	printDifference(out, cmd.ErrOrStderr(), result)
	if !o.watch {
		if err := cli.ConfirmRules(cmd, func() ([]string, error) { return result.Warnings, nil }); err != nil {
			return err
		}
	}
	summary := cli.Count(len(result.Changes), "change")
	switch {
	case len(result.Changes) == 0 && o.watch && len(result.Warnings) > 0:
		summary = "nothing to change: the files are as they were applied"
	case len(result.Changes) == 0 && len(result.Warnings) > 0: // They may say that something is left out.
		summary = "nothing to change, but see the warnings"
	case len(result.Changes) == 0:
		summary = "nothing to change: the cluster matches the files"
	case o.dryRun:
		summary += " to make; this was a dry run"
	default:
		summary += " made"
	}
	if !o.dryRun && (len(result.Changes) > 0 || result.Unrecorded) {
		request.DryRun, request.Plan = false, result.Plan
		made, err := o.send(cmd.Context(), request)
		if err != nil {
			return err
		}
		// Only the run knows which nodes and edges have not confirmed it.
		wasPrinted := func(warning string) bool { return slices.Contains(result.Warnings, warning) }
		cli.PrintWarnings(cmd.ErrOrStderr(), slices.DeleteFunc(made.Warnings, wasPrinted))
	}
	_, err = fmt.Fprintln(out, summary)
	return err
}

func (o *options) send(ctx context.Context, request configfile.ApplyRequest) (*configfile.ApplyResult, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	result, err := cli.Ask(o.data, func(where string) (*configfile.ApplyResult, error) {
		return configfile.ApplyConfiguration.Call(ctx, remote.Sender(where), api.WithBody(request))
	})
	refused, said := errors.AsType[*api.Error](err)
	switch {
	case said && refused.Code == configfile.CodeMistakes:
		return nil, refused // Each line begins with its file.
	case ctx.Err() != nil && !request.DryRun:
		return nil, fmt.Errorf("the run was interrupted, and some changes may have been made: apply the files again: %w", ctx.Err())
	}
	return result, err
}

func printDifference(out, errs io.Writer, result *configfile.ApplyResult) {
	for _, change := range result.Changes {
		var text strings.Builder
		text.WriteString(cli.OneLine(change.String()) + "\n")
		for _, detail := range change.Details {
			text.WriteString("    " + cli.OneLine(detail) + "\n")
		}
		fmt.Fprint(out, text.String())
	}
	cli.PrintWarnings(errs, result.Warnings)
}
