package events

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

func newListCommand() *cobra.Command {
	var project string
	cmd := &cobra.Command{
		Use: "list", Short: "List the webhooks that you manage", Example: "  atoll webhook list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			imagename.WarnIfAbsent(cmd, project)
			columns := []string{"NAME", "STATE", "WAITING", "SET ASIDE", "DELIVERED", "REPOSITORIES", "ENDPOINT", "BY"}
			in := webhooks.ListWebhooksInput{Project: project}
			return cli.PrintList(cmd, webhooks.ListWebhooks, in, columns, func(w webhooks.Webhook) []string {
				return []string{w.Name, w.State, waiting(w), fmt.Sprint(w.SetAside), fmt.Sprint(w.Delivered), strings.Join(w.Repositories, ","), w.Endpoint, cli.Dash(w.Account)}
			})
		},
	}
	cmd.Flags().StringVar(&project, "project", "", "only those that belong to this `PROJECT`")
	return cli.ForCluster(cmd)
}

func waiting(hook webhooks.Webhook) string {
	if hook.WaitingAtMost {
		return fmt.Sprint("up to ", hook.Waiting)
	}
	return fmt.Sprint(hook.Waiting)
}

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " since " + t.Local().Format(time.DateTime)
}

func printWebhook(w io.Writer, _ string, hook *webhooks.Webhook) error {
	format := hook.Format
	if hook.Signed {
		format += ", signed"
	}
	table := cli.NewTable(w)
	for _, row := range [][]string{
		{"webhook", hook.Name},
		{"endpoint", hook.Endpoint},
		{"events", strings.Join(hook.Actions, ", ") + " in " + strings.Join(hook.Repositories, ", ")},
		{"format", format},
		{"headers", cli.Dash(strings.Join(hook.Headers, ", "))},
		{"set by", cli.Dash(hook.Account)},
		{"state", hook.State + since(hook.FailingSince)},
		{"waiting", waiting(*hook) + since(hook.Oldest)},
		{"delivered", fmt.Sprint(hook.Delivered)},
		{"failed requests", fmt.Sprint(hook.Failed)},
		{"set aside", fmt.Sprint(hook.SetAside)},
		{"dropped changes", fmt.Sprint(hook.Dropped)},
	} {
		fmt.Fprintln(table, cli.Row(row...))
	}
	printDeliveries(table, "LAST REQUESTS", hook.Last)
	printDeliveries(table, "SET ASIDE", hook.Refused)
	return table.Flush()
}

func printDeliveries(table io.Writer, title string, deliveries []webhooks.Delivery) {
	if len(deliveries) > 0 {
		fmt.Fprintf(table, "\n%s\tACTION\tIMAGE\tTOOK\tANSWER\n", title)
	}
	for _, d := range deliveries {
		fmt.Fprintln(table, cli.Row(d.Time.Local().Format(time.DateTime), d.Action, cli.Dash(d.Image()), fmt.Sprint(d.TookMS, " ms"), cmp.Or(d.Error, fmt.Sprint(d.Status))))
	}
}
