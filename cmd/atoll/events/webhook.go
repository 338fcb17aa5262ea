package events

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

// NewWebhookCommand returns the command 'atoll webhook'.
func NewWebhookCommand() *cobra.Command {
	return cli.NewGroup("webhook", "Send events to other programs", `A webhook gets a POST for each push and deletion in its repositories: in order, and at
least once, whichever node or endpoint fails. Managing a webhook requires the admin
permission in all its repositories. One named PROJECT+NAME belongs to that project, whose
owners manage it.`,
		newAddCommand(), newChangeCommand(), newListCommand(),
		newRequest("show", "Show a webhook's queued events and its last responses", webhooks.GetWebhook, printWebhook),
		newRequest("test", "Send a webhook one test event", webhooks.TestWebhook, printTest),
		newRetryCommand(),
		newRequest("pause", "Pause a webhook; its events are queued", webhooks.PauseWebhook, say("paused")),
		newRequest("resume", "Resume a paused webhook, and send its queued events", webhooks.ResumeWebhook, say("resumed")),
		newRequest("remove", "Remove a webhook and its queued events", webhooks.RemoveWebhook, printRemoved),
	)
}

// newRequest returns a command that calls a route about one webhook, and tells the answer.
func newRequest[T any](verb, short string, op api.Op[webhooks.Named, T], tell func(w io.Writer, name string, answer *T) error) *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: verb + " NAME", Short: short, Example: "  atoll webhook " + verb + " deploy", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, op, webhooks.Named{Name: args[0]}, func(w io.Writer, answer *T) error { return tell(w, args[0], answer) })
		},
	})
}

func newRetryCommand() *cobra.Command {
	var in webhooks.RetryWebhookInput
	cmd := &cobra.Command{
		Use: "retry NAME", Short: "Try a webhook now, beginning with the events that it has refused",
		Example: "  atoll webhook retry deploy", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name = args[0]
			return cli.Show(cmd, webhooks.RetryWebhook, in, func(w io.Writer, hook *webhooks.Webhook) error {
				switch {
				case in.Discard:
					return say("has forgotten the events that it refused")(w, in.Name, hook)
				case hook.State == "paused":
					return say("is tried once you resume it")(w, in.Name, hook)
				}
				return say("is tried now")(w, in.Name, hook)
			})
		},
	}
	cmd.Flags().BoolVar(&in.Discard, "discard", false, "forget the refused events instead of sending them")
	return cli.ForCluster(cmd)
}

func say(what string) func(io.Writer, string, *webhooks.Webhook) error {
	return func(w io.Writer, name string, hook *webhooks.Webhook) error {
		_, err := fmt.Fprintf(w, "webhook %s %s; events waiting: %s, set aside: %d\n", name, what, waiting(*hook), hook.SetAside)
		return err
	}
}

func printRemoved(w io.Writer, name string, _ *struct{}) error {
	_, err := fmt.Fprintf(w, "webhook %s removed\n", name)
	return err
}

func printTest(w io.Writer, name string, d *webhooks.Delivery) error {
	if d.Error != "" {
		return fmt.Errorf("webhook %s did not take the test event: %s", name, cli.OneLine(d.Error))
	}
	_, err := fmt.Fprintf(w, "webhook %s answered %d in %d ms\n", name, d.Status, d.TookMS)
	return err
}
