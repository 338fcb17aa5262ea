package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/health/debug"
	"github.com/atollregistry/atoll/node/settings"
)

func newConfigExampleCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "example",
		Short: "Print a configuration file that describes every setting",
		Long: `Print a configuration file with every setting, its meaning and its default. Settings
that you give as flags of 'atoll serve' are set; all others are commented out.`,
		Example: "  atoll config example --data /var/lib/atoll > atoll.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, sources, err := config.LoadWithSources(cmd.Flags(), nil)
			if err != nil {
				return err
			}
			_, err = io.WriteString(cmd.OutOrStdout(), config.Example(cfg, sources))
			return err
		},
	}
	addUnlistedSettings(cmd.Flags())
	return cmd
}

func newConfigShowCommand() *cobra.Command {
	var running, given bool
	cmd := &cobra.Command{
		Use:   "show [FILE]",
		Short: "Show the settings in force, and where each comes from",
		Long: `Read the configuration file, environment and flags as 'atoll serve' does, and show each
setting with its source. Secrets are hidden. With --running, show what the node in the
data folder runs with: its file may have changed, and its environment may not be yours.
Without any file, variable or flag, /etc/atoll.yaml is read.

What 'atoll cluster settings' sets for the whole cluster overrides collect.* and retention.*.`,
		Example: `  atoll config show /etc/atoll.yaml --given
  atoll config show --running --data /var/lib/atoll`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := takeFile(cmd, args); err != nil {
				return err
			}
			shown, err := settingsInForce(cmd.Context(), cmd.Flags(), running)
			if err != nil {
				return err
			}
			shown = slices.DeleteFunc(shown, func(s settings.Shown) bool { return given && s.Source == config.Default })
			return cli.Print(cmd, shown, func(w io.Writer) error {
				table := cli.NewTable(w)
				fmt.Fprintln(table, "SETTING\tFROM\tVALUE")
				for _, s := range shown {
					fmt.Fprintf(table, "%s\t%s\t%s\n", s.Key, cli.OneLine(s.Source), cli.Dash(s.Value))
				}
				return table.Flush()
			})
		},
	}
	addUnlistedSettings(cmd.Flags())
	cmd.Flags().BoolVar(&running, "running", false, "ask the node that runs in the data folder")
	cmd.Flags().BoolVar(&given, "given", false, "leave out the defaults")
	return cli.WithJSON(cmd)
}

func settingsInForce(ctx context.Context, flags *pflag.FlagSet, running bool) ([]settings.Shown, error) {
	cfg, sources, err := config.LoadWithSources(flags, os.Environ())
	switch {
	case !running:
		return config.Show(cfg, sources), err
	case cfg.Home() == "":
		return nil, errors.Join(err, errors.New("--running needs the node's data folder: name its configuration file, or set --data"))
	}
	// Faults in the file don't matter: the node may run with an earlier one.
	return cli.AskNode(cfg.Home(), func(folder string) ([]settings.Shown, error) { return debug.FetchSettings(ctx, folder) })
}

// addUnlistedSettings adds the flags of 'atoll serve', which would bury a command's own in its help.
func addUnlistedSettings(flags *pflag.FlagSet) {
	config.AddFlags(flags)
	flags.VisitAll(func(flag *pflag.Flag) { flag.Hidden = flag.Name != "data" })
}

// takeFile takes an argument for the configuration file. Where nothing at all is set, it takes the installed one: only the
// node's service has the variable that names it.
func takeFile(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return cmd.Flags().Set(config.FlagName, args[0])
	}
	given := cmd.Flags().Changed(config.FlagName) || os.Getenv(config.Variable) != "" ||
		slices.ContainsFunc(config.Settings(), func(s config.Setting) bool { return cmd.Flags().Changed(s.Flag()) || os.Getenv(s.Environment()) != "" })
	if given || !input.Exists(config.Installed) {
		return nil
	}
	return cmd.Flags().Set(config.FlagName, config.Installed)
}
