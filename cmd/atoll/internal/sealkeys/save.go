package sealkeys

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/node/operator/socket"
)

func newSaveCommand() *cobra.Command {
	return cli.WithData(&cobra.Command{
		Use: "save FILE", Short: "Write the seal keys in a running node's memory to a new file", Args: cobra.ExactArgs(1),
		Long:    "This brings a lost key back. It works only on the node's machine, and needs no quorum.",
		Example: "  atoll cluster seal save seal.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), socket.AnswerTimeout)
			defer cancel()
			lines, err := cli.AskNode(cli.Data(cmd), func(folder string) (lines string, err error) {
				err = socket.Ask(ctx, folder, http.MethodPost, socket.SealKeysPath, nil, &lines)
				return lines, err
			})
			if err == nil {
				err = create(args[0], lines)
			}
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s has the cluster's key: copy the file to all nodes, and keep a copy elsewhere\n", args[0])
			}
			return err
		},
	})
}
