// Package sealkeys has the commands that make, show and replace the key that seals stored secrets.
package sealkeys

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
)

const pollInterval = 500 * time.Millisecond

// NewCommand returns the command 'atoll cluster seal'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("seal", "Encrypt the secrets that nodes store", "", newKeygenCommand(), newStatusCommand(), newRotateCommand(), newSaveCommand())
}

func newStatusCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "status", Short: "Show which nodes have the seal key, and which secrets to replace", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Show(cmd, keys.GetSealing, api.None{}, printSealing)
		},
	})
}

func newRotateCommand() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "rotate", Short: "Seal all secrets with a new key", Args: cobra.NoArgs,
		Long: `Seal all secrets with the last key in the node's seal-key-file, once every node has it.
Add that key first, with 'atoll cluster seal keygen --add'. The rotation goes on if this
command ends. To call it off while it waits, remove the new key and run this again.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := cli.Run(cmd, keys.RotateSealKey, api.None{})
			for end := time.Now().Add(wait); err == nil && !status.Settled && time.Now().Before(end); {
				if err = loop.Sleep(cmd.Context(), pollInterval); err == nil {
					status, err = cli.Run(cmd, keys.GetSealing, api.None{})
				}
			}
			if err == nil {
				err = cli.Print(cmd, status, func(w io.Writer) error { return printSealing(w, status) })
			}
			if err == nil && !status.Settled && wait > 0 {
				return errors.New("the rotation is not complete, and goes on: keep the old key, and follow it with 'atoll cluster seal status'")
			}
			return err
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 30*time.Second, "fail if it is not complete after this `TIME`; 0 returns at once")
	return cli.ForCluster(cmd)
}

func printSealing(w io.Writer, status *keys.Sealing) error {
	table := cli.NewTable(w)
	switch {
	case status.Settled:
		fmt.Fprintf(table, "secrets are sealed with the key %s, and no node needs another one to start\n", status.Key)
	case status.Sealed:
		fmt.Fprintf(table, "secrets are sealed with the key %s\n", status.Key)
	default:
		fmt.Fprintln(table, "secrets are not sealed: that begins once all nodes have the same seal-key-file")
	}
	if status.NextKey != "" {
		fmt.Fprintf(table, "the next key is %s\n", status.NextKey)
	}
	for _, reason := range status.Waiting {
		fmt.Fprintln(table, "waiting:", reason)
	}
	fmt.Fprintln(table, "\nNODE\tKEYS IN ITS FILE")
	for _, node := range status.Nodes {
		ids := cli.Dash(strings.Join(node.Keys, ", "))
		if !node.Answers {
			ids = "does not answer"
		}
		fmt.Fprintln(table, cli.Row(node.Name, ids))
	}
	printSecrets(table, "These can't be opened. Add their key, if they have one, to seal-key-file, or enter them again:", status.Lost)
	printSecrets(table, "Old copies of these remain in the clear, on the disks and in backups. Replace them.\n"+
		"Clients fail until they trust a new registry-ca, and edges until they get new tokens.", status.Exposed)
	return table.Flush()
}

func printSecrets(w io.Writer, advice string, secrets []keys.SealedSecret) {
	if len(secrets) > 0 {
		fmt.Fprintf(w, "\n%s\nSECRET\tKEY\tCOMMAND\n", advice)
	}
	for _, secret := range secrets {
		fmt.Fprintln(w, cli.Row(secret.String(), secret.SealKey, secret.Replace))
	}
}
