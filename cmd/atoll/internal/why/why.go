// Package why has the command that says whether a pull or a push would work.
package why

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewCommand returns the command 'atoll why'.
func NewCommand() *cobra.Command {
	var question access.WhyQuestion
	cmd := &cobra.Command{
		Use: "why IMAGE", SuggestFor: []string{"explain", "denied", "refused"}, Short: "Say whether a pull or a push would work, and why not",
		Long: `Try the request without doing it, and print what refuses it first: the login, permissions, a freeze,
a quota, an immutable tag, a ban, a gate, the minimum age or a broken layer. The command fails if
the request would. Operators can ask for any account, and others for the robots that they manage.`,
		Example: "  atoll why shop/web:1.4 --account shop+ci\n  atoll why shop/web:1.5 --push",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if question.Image, err = imagename.Pattern(cmd, args[0], reference.ToLook); err != nil {
				return err
			}
			answer, err := cli.Run(cmd, access.Why, api.WithBody(question))
			if err != nil {
				return err
			}
			action := "pull"
			if question.Push {
				action = "push"
			}
			if err := cli.Print(cmd, answer, func(w io.Writer) error { return printAnswer(w, answer, action) }); err != nil || answer.Allowed {
				return err
			}
			return fmt.Errorf("%s can't %s %s: %s", answer.Subject, action, answer.Image, cli.OneLine(answer.Reason))
		},
	}
	cmd.Flags().StringVar(&question.Account, "account", "", "ask for this `ACCOUNT`, like ann, shop+ci or anonymous, and not for yourself")
	cmd.Flags().BoolVar(&question.Push, "push", false, "ask about a push, and not a pull")
	cmd.Flags().Bool("pull", false, "ask about a pull, as by default")
	cmd.MarkFlagsMutuallyExclusive("pull", "push")
	return cli.ForCluster(cmd)
}

// printAnswer leaves a refusal to the command's error.
func printAnswer(w io.Writer, answer *access.WhyAnswer, action string) error {
	text := ""
	if answer.Allowed {
		text = fmt.Sprintf("%s can %s %s\n", answer.Subject, action, answer.Image)
	}
	for _, note := range answer.Notes {
		text += "note: " + cli.OneLine(note) + "\n"
	}
	_, err := io.WriteString(w, text)
	return err
}
