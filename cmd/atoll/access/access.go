package access

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewAccessCommand returns the command 'atoll repository access'.
func NewAccessCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "access REPOSITORY",
		Short: "Show who may do what in a repository or a project, and why",
		Long: `List what the policy and the project grant, the users and robots that this gives
permissions to, and the webhooks and mirrors that carry events or images out. The name
of a project, or PROJECT/**, stands for all of its repositories. This is for operators,
for the owners of the project, and for those with the admin permission there.`,
		Example: `  atoll repository access payments/api
  atoll repository access payments --json`,
		Args:    cobra.ExactArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			access, err := fetchAccess(cmd.Context(), cli.Data(cmd), args[0])
			if err != nil {
				return err
			}
			return cli.Print(cmd, access, func(w io.Writer) error { return printAccess(w, access) })
		},
	})
}

// fetchAccess returns the answer with the holders of all pages.
func fetchAccess(ctx context.Context, data, repository string) (*permissions.Access, error) {
	query := permissions.GetAccessInput{Repository: repository, Limit: 1000}
	holders := []permissions.AccessHolder{}
	for {
		page, err := cli.Do(ctx, data, permissions.GetAccess, query)
		if err != nil {
			return nil, err
		}
		holders = append(holders, page.Holders...)
		if page.Next == "" {
			page.Holders = holders
			return page, nil
		}
		query.After = page.Next
	}
}

func printAccess(w io.Writer, access *permissions.Access) error {
	table := cli.NewTable(w)
	if access.Project == "" {
		fmt.Fprintf(table, "%s is in no project\n", access.Repositories)
	} else {
		fmt.Fprintf(table, "%s is in the %s project %s\n", access.Repositories, access.Visibility, access.Project)
	}
	if len(access.Grants) > 0 {
		fmt.Fprintln(table, "\nGRANTED TO\tPERMISSIONS\tIN\tBY")
	}
	for _, g := range access.Grants {
		fmt.Fprintln(table, cli.Row(g.Subject, g.Rights, g.Repositories, g.Origin()))
	}
	if len(access.Holders) > 0 {
		fmt.Fprintln(table, "\nWHO\tMAY\tWHY")
	}
	for _, h := range access.Holders {
		fmt.Fprintln(table, cli.Row(holderName(h), h.May(), h.Why()))
	}
	fmt.Fprintln(table)
	for _, outlet := range access.Outlets {
		fmt.Fprintf(table, "%s, for %s\n", cli.OneLine(outlet.String()), strings.Join(outlet.Repositories, ", "))
	}
	for _, note := range access.Notes {
		fmt.Fprintf(table, "note: %s\n", cli.OneLine(note))
	}
	return table.Flush()
}

func holderName(h permissions.AccessHolder) string {
	switch {
	case h.Disabled:
		return h.Subject + " (disabled)"
	case !h.LastLogin.IsZero():
		return h.Subject + " (login of " + h.LastLogin.Local().Format(time.DateOnly) + ")"
	}
	return h.Subject
}
