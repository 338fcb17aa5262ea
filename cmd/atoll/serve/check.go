package serve

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/settings"
)

// NewConfigCommand returns the command 'atoll config'.
func NewConfigCommand() *cobra.Command {
	return cli.NewGroup("config", "Write, check and show a node's configuration", "", newConfigExampleCommand(), newConfigCheckCommand(), newConfigShowCommand())
}

func newConfigCheckCommand() *cobra.Command {
	var reload, strict bool
	cmd := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Check a configuration without starting a node",
		Long: `Read the configuration file, environment and flags as 'atoll serve' does, and report
every error: in settings, in the files and folders that they name, ports in use, host
names that don't resolve or that the certificate lacks, a directory that can't be used, and
an issuer whose settings are wrong. An issuer that does not answer is a warning, and so are
ports and settings of the address helper that don't fit. Nothing is started or changed, and
the node may be running.
Run it as the node's user, so that permissions are checked too. The exit status is 1 if
there are errors. Without any file, variable or flag, /etc/atoll.yaml is checked.`,
		Example: "  atoll config check /etc/atoll.yaml",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := takeFile(cmd, args); err != nil {
				return err
			}
			if err := silentConfigFile(cmd.Flags()); err != nil {
				return err
			}
			cfg, loadErr := config.Load(cmd.Flags(), os.Environ())
			if err := cfg.SilentFiles(); err != nil && reload { // The node goes on without them, and must get its signal.
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
				return errors.Join(loadErr, cfg.Validate())
			} else if err != nil {
				return errors.Join(loadErr, err)
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), cfg.DoubtValues()) // They may explain an error.
			if err := config.Check(cmd.Context(), cmd.Flags(), os.Environ()); reload && isOnlyBackupFolder(err) {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
			} else if err != nil {
				return err
			}
			if loadErr != nil {
				return loadErr
			}
			if _, err := cfg.LoadIdentity(&datafolder.Folder{Path: cfg.Home()}); errors.Is(err, seal.ErrNoKey) && cfg.SealKeyFile == "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: the data folder is sealed, and seal-key-file is not set: the node starts only if systemd gives it the key")
			}
			if !reload {
				for _, outage := range cfg.Auth.IssuerOutages(cmd.Context()) {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning:", outage)
				}
			}
			if err := checkForClients(cmd, &cfg); err != nil {
				return err
			}
			verdict := "the configuration is valid"
			if strict {
				if err := errors.Join(cfg.Shortfalls()...); err != nil {
					return fmt.Errorf("%w\n%s, but falls short of docs/security.md", err, verdict)
				}
				verdict += ", and has all that docs/security.md asks for"
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), verdict)
			return err
		},
	}
	config.AddFlags(cmd.Flags())
	cmd.Flags().BoolVar(&strict, "strict", false, "also fail for each setting that falls short of a security review, as in 'atoll help security'")
	cmd.Flags().BoolVar(&reload, "reload", false, "check for a reload: only warn of files that don't answer, and if the folder of backup.to is missing or can't be written")
	return cmd
}

// silentConfigFile returns an error if the disk of the configuration file does not answer. Only a start waits for it, since that can't do
// without. The program behind a pipe may take any time.
func silentConfigFile(flags *pflag.FlagSet) error {
	named := strings.TrimSpace(cmp.Or(flags.Lookup(config.FlagName).Value.String(), os.Getenv(config.Variable)))
	err := outside.Check(named, func(path string) error {
		info, err := os.Stat(path)
		if err == nil && info.Mode().IsRegular() {
			_, err = textfile.Read(path)
		}
		return err
	})
	if errors.Is(err, outside.ErrSilent) {
		return fmt.Errorf("read configuration file: %w", err)
	}
	return nil
}

// checkForClients prints warnings, and fails if clients could not connect.
func checkForClients(cmd *cobra.Command, cfg *settings.Config) error {
	if cfg.Witness {
		return nil
	}
	helper, _ := os.ReadFile(helperFile) // Only machines with floating addresses have it.
	for _, warning := range clientWarnings(cfg, string(helper)) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	return checkCertifiedNames(&cfg.Registry)
}

// isOnlyBackupFolder reports whether a check has found that fault, and no other.
func isOnlyBackupFolder(err error) bool {
	var faults interface{ Unwrap() []error }
	return errors.As(err, &faults) && len(faults.Unwrap()) == 1 && errors.As(err, &settings.BackupFolderError{})
}
