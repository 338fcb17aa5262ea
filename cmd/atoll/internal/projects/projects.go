// Package projects has the commands that manage projects.
package projects

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata/policy"
)

// NewCommand returns the command 'atoll project'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("project", "Manage projects, in which teams run their own repositories",
		`A project has all repositories whose names begin with its name, like payments/api. An
operator creates it. Its owners then manage its members, visibility and rules, its robots
('atoll robot add payments+ci') and its webhooks ('atoll webhook add payments+chat').`,
		newAddCommand(), newListCommand(), newShowCommand(), newChangeCommand(), newMemberCommand(), newRulesCommand(), newRemoveCommand())
}

// settingFlags are the flags that 'add' and 'change' share.
type settingFlags struct {
	description, visibility, quota string
	quotaTags                      uint64
}

func (f *settingFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.visibility, "visibility", "", "who may pull without being a member: private (nobody), internal (all users) or public")
	flags.StringVar(&f.description, "description", "", "what the project is for, in one line; \"\" for none")
	flags.StringVar(&f.quota, "quota", "", "`SIZE` that its repositories may have together, like 200GiB; 0 for no limit")
	flags.Uint64Var(&f.quotaTags, "quota-tags", 0, "number of tags that they may have together; 0 for no limit")
}

// settings returns those that were given.
func (f *settingFlags) settings(flags *pflag.FlagSet) (s projects.ProjectSettings, err error) {
	if flags.Changed("visibility") {
		s.Visibility = &f.visibility
	}
	if flags.Changed("description") {
		s.Description = &f.description
	}
	if flags.Changed("quota-tags") {
		s.QuotaTags = &f.quotaTags
	}
	if flags.Changed("quota") {
		bytes, err := policy.ParseBytes(f.quota)
		if err != nil {
			return s, fmt.Errorf("--quota: %w", err)
		}
		if bytes > 0 && bytes < 1<<10 {
			return s, fmt.Errorf("--quota: %s has room for no image: give a unit, as in 200GiB", policy.FormatBytes(uint64(bytes)))
		}
		s.QuotaBytes = new(uint64(bytes))
	}
	return s, nil
}

func newAddCommand() *cobra.Command {
	var given settingFlags
	var owners []string
	cmd := &cobra.Command{
		Use: "add NAME", Aliases: []string{"create"}, Short: "Add a project, which is private unless you say otherwise",
		Long: `Add a project. Repositories that begin with its name become part of it. Users can add
projects with unused names if the setting projects.self-service is true.`,
		Example: "  atoll project add payments --owner user:lea --visibility private --quota 200GiB", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := given.settings(cmd.Flags())
			if err != nil {
				return err
			}
			settings.Members = &[]projects.Member{}
			for _, owner := range owners {
				*settings.Members = append(*settings.Members, projects.Member{Subject: owner, Role: "owner"})
			}
			in := projects.AddProjectInput{Body: projects.NewProject{Name: args[0], ProjectSettings: settings}}
			answer, err := cli.Run(cmd, projects.AddProject, in)
			if err != nil {
				return err
			}
			return printAnswer(cmd, "added", answer, true)
		},
	}
	cmd.Flags().StringArrayVar(&owners, "owner", nil, "`SUBJECT` that manages the project, like user:lea or group:leads; repeatable")
	given.add(cmd.Flags())
	return cli.ForCluster(cmd)
}

func newChangeCommand() *cobra.Command {
	var given settingFlags
	var adopt bool
	cmd := &cobra.Command{
		Use: "change NAME", SuggestFor: []string{"quota", "visibility"}, Short: "Change the visibility, description or quota of a project",
		Example: "  atoll project change payments --visibility internal", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := given.settings(cmd.Flags())
			if adopt {
				settings.SelfService = new(false)
			}
			if err == nil && settings == (projects.ProjectSettings{}) {
				err = errors.New("say what to change, with --visibility, --description, --quota, --quota-tags or --adopt")
			}
			if err != nil {
				return err
			}
			in := projects.ChangeProjectInput{Name: args[0], Body: projects.ProjectChange{ProjectSettings: settings}}
			answer, err := cli.Run(cmd, projects.ChangeProject, in)
			if err != nil {
				return err
			}
			return printAnswer(cmd, "changed", answer, settings.Visibility != nil)
		},
	}
	given.add(cmd.Flags())
	cmd.Flags().BoolVar(&adopt, "adopt", false, "as an operator, confirm the name of a project that a user has created")
	return cli.ForCluster(cmd)
}

func newRemoveCommand() *cobra.Command {
	var confirm string
	var trial projects.Trial
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a project with its robots and webhooks; no image is deleted",
		Long: `Remove a project with its robots and webhooks. While it has repositories or history, the
command says who could then pull them, and an operator has to confirm that.`,
		Example: "  atoll project remove payments", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := projects.RemoveProjectInput{Name: args[0], Trial: trial, Confirm: confirm}
			return cli.Show(cmd, projects.RemoveProject, in, func(w io.Writer, removal *projects.ProjectRemoval) error {
				cli.PrintWarnings(cmd.ErrOrStderr(), removal.Warnings)
				verb := "removed"
				if trial.DryRun {
					verb = "would be removed"
				}
				fmt.Fprintf(w, "project %s %s, with %s and %s\n", args[0], verb, cli.Count(len(removal.Robots), "robot"), cli.Count(len(removal.Webhooks), "webhook"))
				return printList(w, "Its images stay, with this access:", removal.Access)
			})
		},
	}
	cmd.Flags().StringVar(&confirm, "confirm", "", "`CODE` from the refusal, to accept who can pull the images that stay")
	cmd.Flags().BoolVar(&trial.DryRun, "dry-run", false, "say what would go with it and which images would open, and change nothing")
	return cli.ForCluster(cmd)
}
