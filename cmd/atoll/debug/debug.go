// Package debug has the command that collects what a bug report needs. It takes only what parts.go names, and never opens the
// state, a key or a password file.
package debug

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// maxProfile bounds --profile.
const maxProfile = 5 * time.Minute

type options struct {
	data, config, to string
	logs             []string
	profile          time.Duration
}

// NewCommand returns the command 'atoll cluster debug'.
func NewCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "debug",
		Short: "Collect what a bug report needs, without secrets",
		Long: `Write an archive with the cluster's status and a node's settings, metrics, goroutines,
leaked goroutines and latest log. It works without a quorum, and with a node that is down or
hangs: what can't be collected is listed. With --server it has only what the registry tells
about the cluster.

The archive has no keys, passwords, tokens or images. It does name hosts, repositories,
accounts and clients' addresses. Nothing is sent anywhere.`,
		Example: `  atoll cluster debug --config /etc/atoll.yaml
  atoll cluster debug --data /var/lib/atoll --profile 30s --to - > slow.tar.gz`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	flags := cmd.Flags()
	cli.AddDataFlag(flags, &o.data)
	flags.StringVar(&o.config, config.FlagName, "", "the node's configuration `FILE` (default: "+config.Variable+", or "+config.Installed+" if it exists)")
	flags.StringVar(&o.to, "to", "", "new `FILE` for the archive, or - for standard output (default: atoll-debug-TIME.tar.gz)")
	flags.StringArrayVar(&o.logs, "log", nil, "a further log `FILE` to take the end of; repeatable")
	flags.Var(input.NewDurationFlag(&o.profile, 0), "profile", "also record a CPU profile for this long")
	return cli.WithJSON(cmd)
}

func (o options) run(cmd *cobra.Command) error {
	if o.profile < 0 || o.profile > maxProfile {
		return fmt.Errorf("--profile: %s is not between 0 and %s", o.profile, maxProfile)
	}
	parts, err := o.parts(cmd.Flags())
	if err != nil {
		return err
	}
	now := time.Now().UTC()
	report := &Report{Program: cmd.Root().Version, Time: now, File: cmp.Or(o.to, folderName(now)+".tar.gz")}
	if o.to == "-" {
		return report.write(cmd.Context(), cmd.OutOrStdout(), parts)
	}
	file, err := os.OpenFile(report.File, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("%w: name a new file with --to", err)
	}
	if err := errors.Join(report.write(cmd.Context(), file, parts), file.Sync(), file.Close()); err != nil {
		os.Remove(report.File)
		return fmt.Errorf("write %s: %w", report.File, err)
	}
	return cli.Print(cmd, report, func(w io.Writer) error { return report.print(w) })
}

// parts returns what there is to collect.
func (o options) parts(flags *pflag.FlagSet) (parts []part, err error) {
	for i, log := range o.logs {
		parts = append(parts, filePart(fmt.Sprintf("logs/%d-%s", i+1, filepath.Base(log)), log))
	}
	if remote.IsServer(o.data) || o.config == "" && cli.IsRemote(o.data) {
		places, err := cli.Places(o.data)
		if err != nil {
			return nil, err
		}
		return append(parts, clusterParts("cluster", places[0])...), nil
	}
	cfg, configured, err := o.configured()
	if err != nil {
		return nil, err
	}
	if !flags.Changed("data") && (o.config != "" || !input.Exists(o.data)) {
		o.data = cmp.Or(cfg.Home(), o.data)
	}
	folders, err := cli.NodeFolders(o.data)
	if err != nil { // A node that has never started has no socket, and perhaps no folder.
		if !input.Exists(o.data) && (flags.Changed("data") || len(configured) == 0) {
			return nil, err
		}
		folders = []string{o.data}
	}
	for _, folder := range folders {
		name := "node"
		if len(folders) > 1 {
			name = filepath.Base(folder)
		}
		parts = append(append(parts, clusterParts(name, folder)...), nodeParts(name, folder, o.profile)...)
	}
	return append(append(parts, configured...), machineParts()...), nil
}

// configured returns the settings that a node would start with, and the parts that come of them.
func (o options) configured() (cfg settings.Config, parts []part, err error) {
	file := cmp.Or(o.config, os.Getenv(config.Variable))
	if file == "" && input.Exists(config.Installed) {
		file = config.Installed
	}
	if _, err := os.Stat(file); o.config != "" && err != nil {
		return cfg, nil, fmt.Errorf("--config: %w", err)
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.AddFlags(flags)
	cfg, sources, fault := config.LoadWithSources(flags, append(os.Environ(), config.Variable+"="+file))
	if file == "" && len(sources) == 0 {
		return cfg, nil, nil
	}
	if fault != nil { // Its text may quote a secret.
		fault = errors.New("some settings can't be read: 'atoll config check' says why")
	}
	parts = []part{{name: "configured.json", get: func(_ context.Context, w io.Writer) error {
		return errors.Join(cli.PrintJSON(w, config.Show(cfg, sources)), fault)
	}}}
	if cfg.Log.File != "" {
		parts = append(parts, filePart("logs/node.txt", cfg.Log.File))
	}
	return cfg, parts, nil
}
