package main

import (
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/access"
	"github.com/atollregistry/atoll/cmd/atoll/benchmark"
	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/cmd/atoll/complete"
	"github.com/atollregistry/atoll/cmd/atoll/contents"
	"github.com/atollregistry/atoll/cmd/atoll/debug"
	"github.com/atollregistry/atoll/cmd/atoll/events"
	"github.com/atollregistry/atoll/cmd/atoll/internal/addresses"
	"github.com/atollregistry/atoll/cmd/atoll/internal/advisories"
	"github.com/atollregistry/atoll/cmd/atoll/internal/apply"
	"github.com/atollregistry/atoll/cmd/atoll/internal/check"
	"github.com/atollregistry/atoll/cmd/atoll/internal/edges"
	"github.com/atollregistry/atoll/cmd/atoll/internal/freeze"
	"github.com/atollregistry/atoll/cmd/atoll/internal/gates"
	"github.com/atollregistry/atoll/cmd/atoll/internal/issuers"
	"github.com/atollregistry/atoll/cmd/atoll/internal/kubelet"
	"github.com/atollregistry/atoll/cmd/atoll/internal/nodes"
	"github.com/atollregistry/atoll/cmd/atoll/internal/projects"
	"github.com/atollregistry/atoll/cmd/atoll/internal/pull"
	"github.com/atollregistry/atoll/cmd/atoll/internal/refuse"
	"github.com/atollregistry/atoll/cmd/atoll/internal/reporter"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/cmd/atoll/internal/sealkeys"
	"github.com/atollregistry/atoll/cmd/atoll/internal/signers"
	"github.com/atollregistry/atoll/cmd/atoll/internal/standbys"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tombstones"
	"github.com/atollregistry/atoll/cmd/atoll/internal/topics"
	"github.com/atollregistry/atoll/cmd/atoll/internal/trust"
	"github.com/atollregistry/atoll/cmd/atoll/internal/uploads"
	"github.com/atollregistry/atoll/cmd/atoll/internal/why"
	"github.com/atollregistry/atoll/cmd/atoll/manual"
	"github.com/atollregistry/atoll/cmd/atoll/mirrors"
	"github.com/atollregistry/atoll/cmd/atoll/moving"
	"github.com/atollregistry/atoll/cmd/atoll/upstreams"
)

// others is the section of commands that fit nowhere else.
const others = "Others"

// introduction begins the program's help.
const introduction = `A replicated container registry

Begin with these commands:
  atoll dev           Try a cluster on this machine
  atoll init          Set up the first machine of a real cluster
  atoll join          Add this machine to it
  atoll login         Log in to a cluster, for the commands below
  atoll status        Check the cluster's health
  atoll project add   Make a place for a team's images
  atoll user add      Give somebody an account

The manual is built in: 'atoll help topics' lists it, and 'atoll help WORDS' searches it.`

// newRootCommand returns the program with all its commands.
func newRootCommand() *cobra.Command {
	var short shortNames
	sections := []cli.Section{imageSection(&short), teamSection(&short), clientSection(&short), machineSection(), clusterSection(&short), siteSection(&short)}
	manPages := manual.NewCommand()
	manPages.Hidden = true // It is for those who make packages.
	sections = append(sections, cli.Section{Title: others, Commands: append(short, manPages, newVersionCommand())})

	root := cli.NewRoot(versionLine(), sections...)
	root.Long = introduction
	root.SetHelpCommand(topics.NewCommand())
	root.SetHelpCommandGroupID(others)
	root.SetCompletionCommandGroupID(others)
	complete.Add(root)
	return root
}

// shortNames are commands that the help lists in a group, and that also work without its name, as released scripts call them.
type shortNames []*cobra.Command

// into adds commands to a group, and keeps a hidden copy of each for the top level. It returns the group.
func (s *shortNames) into(group *cobra.Command, constructors ...func() *cobra.Command) *cobra.Command {
	for _, construct := range constructors {
		group.AddCommand(construct())
		hidden := construct()
		hidden.Hidden = true
		*s = append(*s, hidden)
	}
	return group
}

func imageSection(short *shortNames) cli.Section {
	image := contents.NewImageCommand()
	image.AddCommand(gates.NewTraceCommand(), moving.NewLayersCommand())
	return cli.Section{Title: "Work with images", Commands: []*cobra.Command{
		short.into(contents.NewRepositoryCommand(), contents.NewUsageCommand, uploads.NewCommand, access.NewAccessCommand, events.NewCommand),
		short.into(image, contents.NewCopyCommand, moving.NewImportCommand, moving.NewExportCommand, pull.NewCommand),
		contents.NewTagCommand(), contents.NewSearchCommand(), contents.NewDeleteCommand(), reporter.NewCommand(), events.NewLogCommand(), why.NewCommand(),
	}}
}

func teamSection(short *shortNames) cli.Section {
	security := cli.NewGroup("security", "Find vulnerabilities and packages, and manage advisories and signers", "")
	return cli.Section{Title: "Run projects and control access", Commands: []*cobra.Command{
		projects.NewCommand(), access.NewUserCommand(), access.NewRobotCommand(), issuers.NewCommand(),
		short.into(access.NewPolicyCommand(), access.NewGroupCommand),
		short.into(security, contents.NewFindCommand, advisories.NewCommand, contents.NewInventoryCommand, signers.NewCommand),
		gates.NewCommand(), cluster.NewRetentionCommand(), rules.NewImmutableCommand(), events.NewWebhookCommand(),
	}}
}

func clientSection(short *shortNames) cli.Section {
	account := cli.NewGroup("account", "Show who you are, change your password, and create access tokens", "")
	return cli.Section{Title: "Connect to a registry", Commands: []*cobra.Command{
		trust.NewCommand(), access.NewLoginCommand(), access.NewLogoutCommand(), check.NewCommand(), kubelet.NewCommand(),
		short.into(account, access.NewWhoamiCommand, access.NewPasswdCommand, access.NewSecretCommand),
	}}
}

func machineSection() cli.Section {
	return cli.Section{Title: "Run a node on this machine", Commands: []*cobra.Command{
		newDevCommand(), newInitCommand(), newJoinCommand(), newServeCommand(), newConfigCommand(),
	}}
}

func clusterSection(short *shortNames) cli.Section {
	node := nodes.NewCommand()
	node.AddCommand(cluster.NewNodeListCommand())
	short.into(node, cluster.NewDrainCommand, cluster.NewRemoveCommand, cluster.NewTokenCommand, newHealthCommand, newRescueCommand)

	whole := cli.NewGroup("cluster", "Manage settings, garbage collection, repair and keys; freeze, restore or recover", "")
	short.into(whole, cluster.NewSettingsCommand, apply.NewDumpCommand, apply.NewCommand, addresses.NewCommand)
	short.into(whole, func() *cobra.Command { return freeze.Mention(cluster.NewCollectCommand()) })
	short.into(whole, cluster.NewRepairCommand, cluster.NewRebalanceCommand, cluster.NewScrubCommand, cluster.NewVerifyCommand)
	whole.AddCommand(cluster.NewRefillCommand(), freeze.NewFreezeCommand(), freeze.NewUnfreezeCommand())
	short.into(whole, cluster.NewAuthorityCommand, cluster.NewCertsCommand, access.NewKeysCommand)
	whole.AddCommand(sealkeys.NewCommand(), tombstones.NewCommand())
	short.into(whole, cluster.NewRestoreCommand, newRecoverCommand, cluster.NewContinueCommand, refuse.NewCommand)
	short.into(whole, cluster.NewTaskCommand, debug.NewCommand, benchmark.NewCommand)
	cli.Divide(whole, "Daily work", "settings dump apply address gc task tombstone")
	cli.Divide(whole, "Check and tune", "verify scrub repair rebalance bench debug")
	cli.Divide(whole, "Keys and certificates", "ca certs keys seal")
	cli.Divide(whole, "After a disaster (read 'atoll help recover' first)", "freeze unfreeze refill restore recover continue refuse")

	return cli.Section{Title: "Look after a cluster", Commands: []*cobra.Command{
		cluster.NewStatusCommand(), node, whole, cluster.NewBackupCommand(), cluster.NewUpgradeCommand(),
	}}
}

func siteSection(short *shortNames) cli.Section {
	return cli.Section{Title: "Cache and replicate", Commands: []*cobra.Command{
		upstreams.NewCommand(), mirrors.NewCommand(), short.into(edges.NewCommand(), edges.NewWarmCommand), standbys.NewCommand(),
	}}
}
