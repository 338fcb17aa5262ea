package moving

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// startTask has a node do the import.
func (f *importFlags) startTask(cmd *cobra.Command, from string) error {
	if !remote.IsServer(from) {
		return errors.New("a node imports only from a registry, like https://old.example.net: for files, leave --wait=false out")
	}
	for _, name := range []string{"dry-run", "as", "parallel"} {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--wait=false and --%s can't be used together", name)
		}
	}
	login, err := f.login.config(cmd, from)
	if err != nil {
		return err
	}
	task, err := cli.Run(cmd, tasks.StartImport, api.WithBody(tasks.Import{
		From: from, User: login.User, Password: login.Password, CA: login.CA, Repositories: f.repositories, Prefix: f.prefix, Overwrite: f.options.Overwrite,
		Platforms: f.options.Platforms, PublishPrivate: f.options.PublishPrivate,
	}))
	if err != nil {
		return err
	}
	return cli.Printf(cmd, task, "a node imports from %s: 'atoll cluster task show %s' tells how far it is\n", from, task.ID)
}
