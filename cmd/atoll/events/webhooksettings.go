package events

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

// settingFlags are the flags of 'atoll webhook add' and 'change'.
type settingFlags struct {
	webhooks.WebhookSettings
	headers            []string
	secretFile, caFile string
}

func newAddCommand() *cobra.Command {
	var f settingFlags
	return f.addTo(&cobra.Command{
		Use: "add NAME URL", Aliases: []string{"create"}, Short: "Add a webhook, which gets events from now on",
		Long: `Add a webhook, which gets events from now on: by default push and delete in all
repositories, in docker-registry's format. The secret, the values of headers, and the
URL's path and query are never shown again. A webhook named PROJECT+NAME belongs to that
project, and gets events from its repositories only.`,
		Example: "  atoll webhook add deploy https://ci.example.net/hook --repositories 'team/**' --actions tag\n" +
			"  atoll webhook add payments+deploy https://ci.example.net/hook",
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.URL = args[1]
			return save(cmd, webhooks.AddWebhook, api.WithBody(webhooks.NewWebhook{Name: args[0], WebhookSettings: f.WebhookSettings}))
		},
	})
}

func newChangeCommand() *cobra.Command {
	var f settingFlags
	cmd := f.addTo(&cobra.Command{
		Use: "change NAME", Short: "Change some settings of a webhook; the others and its events stay",
		Example: "  atoll webhook change deploy --secret-file new.secret",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return save(cmd, webhooks.ChangeWebhook, webhooks.ChangeWebhookInput{Name: args[0], Body: f.WebhookSettings})
		},
	})
	cmd.Flags().StringVar(&f.URL, "url", "", "send to this `URL`; headers have to be given again")
	cmd.Flags().BoolVar(&f.NoCA, "no-ca", false, "forget the CA that was given with --ca")
	cmd.MarkFlagsMutuallyExclusive("ca", "no-ca")
	return cmd
}

func save[In any](cmd *cobra.Command, op api.Op[In, webhooks.Webhook], in In) error {
	hook, err := cli.Run(cmd, op, in)
	if err != nil {
		return err
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), hook.Warnings)
	return cli.Printf(cmd, hook, "webhook %s gets %s in %s: try it with 'atoll webhook test %[1]s'\n", hook.Name, strings.Join(hook.Actions, ", "), strings.Join(hook.Repositories, ", "))
}

func (f *settingFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = f.complete
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Repositories, "repositories", nil, "only these repositories, or `PATTERNS` like team/**")
	flags.StringSliceVar(&f.Actions, "actions", nil,
		"`ACTIONS` to send, of push, tag (pushes with a tag), delete, mount, pull, vulnerability, withdrawal, ban, exception, signer, problem")
	flags.StringVar(&f.Format, "format", "", "`FORMAT` of events: docker, cloudevents, or chat for Slack, Mattermost and Rocket.Chat")
	flags.StringArrayVar(&f.headers, "header", nil, "send the header `NAME=VALUE`; can be repeated")
	flags.StringVar(&f.secretFile, "secret-file", "", "sign requests with the secret in `FILE`")
	flags.StringVar(&f.caFile, "ca", "", "trust the CA in `FILE` for the endpoint's certificate")
	return cli.ForCluster(cmd)
}

// complete reads the headers and files.
func (f *settingFlags) complete(cmd *cobra.Command, _ []string) (err error) {
	cli.TrimEntries(f.Repositories, f.Actions)
	if f.Format == "slack" || f.Format == "mattermost" {
		f.Format = "chat"
	}
	if f.Headers, err = webhooks.ParseHeaders(f.headers); err != nil {
		return err
	}
	if f.Secret, err = cli.ReadSecret(cmd, "--secret-file", f.secretFile); err != nil {
		return err
	}
	if f.caFile != "" {
		if f.CA, err = textfile.ReadCA(f.caFile); err != nil {
			return fmt.Errorf("--ca %s: %w", f.caFile, err)
		}
	}
	return nil
}
