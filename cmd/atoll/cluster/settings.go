package cluster

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// NewSettingsCommand returns the command 'atoll cluster settings'.
func NewSettingsCommand() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List the settings that are in force", SuggestFor: []string{"show", "get"}, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"SETTING", "VALUE", "FROM", "WHAT"}
			return cli.PrintList(cmd, cluster.ListSettings, api.None{}, columns, func(s cluster.Setting) []string {
				from := "node"
				switch {
				case s.Set:
					from = "cluster"
				case s.Name == "redundancy": // Nodes have no such setting, and "node" is one of its values.
					from = "default"
				}
				return []string{s.Name, cli.Dash(s.Value), from, s.About}
			})
		},
	}
	return cli.WithData(cli.NewGroup("settings", "Show and change the cluster's settings of collection, retention, usage and redundancy",
		`These settings apply to all nodes at once. Until a setting is set here, each node uses the
value from its own configuration.`,
		cli.WithJSON(list),
		cli.WithConfirmation(&cobra.Command{
			Use: "set SETTING VALUE", Short: "Change a setting", Args: cobra.ExactArgs(2),
			Example: "  atoll cluster settings set retention.history 14d\n  atoll cluster settings set redundancy zone",
			RunE:    func(cmd *cobra.Command, args []string) error { return changeSetting(cmd, args[0], args[1]) },
		}),
		&cobra.Command{
			Use: "unset SETTING", Short: "Unset a cluster setting, so that each node's own configuration applies again", Args: cobra.ExactArgs(1),
			Example: "  atoll cluster settings unset retention.history",
			RunE:    func(cmd *cobra.Command, args []string) error { return changeSetting(cmd, args[0], "") },
		}))
}

// changeSetting sets a setting, or unsets it by an empty value, and says what is in force.
func changeSetting(cmd *cobra.Command, name, value string) error {
	tell := func(w io.Writer, now *cluster.Setting) error {
		if now.Warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", now.Warning)
		}
		form := "%s is now %s\n"
		if now.Unchanged {
			form = "nothing was changed: %s is %s already\n"
		}
		_, err := fmt.Fprintf(w, form, now.Name, cli.Dash(now.Value))
		return err
	}
	if name == "redundancy" && value == "node" {
		if err := confirmNoZones(cmd); err != nil {
			return err
		}
	}
	if value == "" {
		return cli.Show(cmd, cluster.UnsetSetting, cluster.OfSetting{Name: name}, tell)
	}
	return cli.Show(cmd, cluster.SetSetting, cluster.SetSettingInput{Name: name, Value: value}, tell)
}

// confirmNoZones asks a person first if the cluster survives the loss of a zone now.
func confirmNoZones(cmd *cobra.Command) error {
	return cli.Confirm(cmd, func() ([]string, error) {
		status, err := cli.DoBriefly(cmd.Context(), cli.Data(cmd), cluster.GetStatus, cluster.Quickly{})
		if err != nil || status.Survives == nil || !status.Survives.Zone {
			return nil, err
		}
		return []string{"the cluster survives the loss of a zone now, and with redundancy node its layers may not"}, nil
	})
}
