package projects

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/projects"
)

func newMemberCommand() *cobra.Command {
	return cli.NewGroup("member", "Manage the members of a project", `Members are users, groups and robots. A reader may pull, a developer also push, a maintainer
also delete, and an owner also manage the project.`,
		newMemberAddCommand(), newMemberListCommand(), newMemberRemoveCommand())
}

const withoutOwnerUsage = "confirm that the project may lose its last owner"

func newMemberAddCommand() *cobra.Command {
	var role string
	var withoutOwner bool
	cmd := &cobra.Command{
		Use: "add PROJECT SUBJECT", Short: "Add a member, or give one another role",
		Example: "  atoll project member add payments group:ldap:payments --role developer", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if role == "" {
				return errors.New("say what the member may do, with --role reader, developer, maintainer or owner")
			}
			in := projects.PutMemberInput{
				Name: args[0], WithoutOwner: withoutOwner,
				Body: projects.Member{Subject: args[1], Role: role},
			}
			answer, err := cli.Run(cmd, projects.PutMember, in)
			if err != nil {
				return err
			}
			return printAnswer(cmd, "changed", answer, false)
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "reader, developer, maintainer or owner")
	cmd.Flags().BoolVar(&withoutOwner, "without-owner", false, withoutOwnerUsage)
	return cli.ForCluster(cmd)
}

func newMemberListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list PROJECT", Short: "List the members of a project", Example: "  atoll project member list payments", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			columns := []string{"SUBJECT", "ROLE"}
			in := projects.ListMembersInput{Name: args[0]}
			return cli.PrintList(cmd, projects.ListMembers, in, columns, func(m projects.Member) []string { return []string{m.Subject, m.Role} })
		},
	})
}

func newMemberRemoveCommand() *cobra.Command {
	var withoutOwner bool
	cmd := &cobra.Command{
		Use: "remove PROJECT SUBJECT", Short: "Remove a member, or leave a project",
		Example: "  atoll project member remove payments user:sam", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := projects.RemoveMemberInput{
				Name: args[0], Subject: args[1], WithoutOwner: withoutOwner,
			}
			answer, err := cli.Run(cmd, projects.RemoveMember, in)
			if err != nil {
				return err
			}
			return printAnswer(cmd, "changed", answer, false)
		},
	}
	cmd.Flags().BoolVar(&withoutOwner, "without-owner", false, withoutOwnerUsage)
	return cli.ForCluster(cmd)
}
