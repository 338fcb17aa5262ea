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
	manPages := manual.NewCommand()
	manPages.Hidden = true // It is for those who make packages.
	sections := []cli.Section{
		imageSection(), teamSection(), clientSection(), machineSection(), clusterSection(), siteSection(),
		{Title: others, Commands: append(ungroupedCommands(), manPages, newVersionCommand())},
	}

	root := cli.NewRoot(versionLine(), sections...)
	root.Long = introduction
	root.SetHelpCommand(topics.NewCommand())
	root.SetHelpCommandGroupID(others)
	root.SetCompletionCommandGroupID(others)
	complete.Add(root)
	return root
}

// ungroupedCommands returns hidden copies of the commands that also work without the name of their group.
func ungroupedCommands() []*cobra.Command {
	commands := []*cobra.Command{
		// docs/commands.md shows these.
		cluster.NewDrainCommand(), newCollectCommand(), access.NewWhoamiCommand(),
		// The upgrade steps in CHANGELOG.md show these.
		cluster.NewSettingsCommand(), cluster.NewRebalanceCommand(), moving.NewImportCommand(), pull.NewCommand(),
		// The chart and the units of 0.7.0 run these, and people may use them with a newer program.
		cluster.NewCertsCommand(), apply.NewCommand(), newRecoverCommand(), addresses.NewCommand(),
	}
	for _, command := range commands {
		command.Hidden = true
	}
	return commands
}

func newCollectCommand() *cobra.Command { return freeze.Mention(cluster.NewCollectCommand()) }

func imageSection() cli.Section {
	repository := contents.NewRepositoryCommand()
	repository.AddCommand(contents.NewUsageCommand(), uploads.NewCommand())
	repository.AddCommand(access.NewAccessCommand(), events.NewCommand())

	image := contents.NewImageCommand()
	image.AddCommand(gates.NewTraceCommand(), moving.NewLayersCommand())
	image.AddCommand(contents.NewCopyCommand(), moving.NewImportCommand(), moving.NewExportCommand(), pull.NewCommand())

	return cli.Section{Title: "Work with images", Commands: []*cobra.Command{
		repository, image, contents.NewTagCommand(), contents.NewSearchCommand(), contents.NewDeleteCommand(),
		reporter.NewCommand(), events.NewLogCommand(), why.NewCommand(),
	}}
}

func teamSection() cli.Section {
	policy := access.NewPolicyCommand()
	policy.AddCommand(access.NewGroupCommand())

	security := cli.NewGroup("security", "Find vulnerabilities and packages, and manage advisories and signers", "",
		contents.NewFindCommand(), advisories.NewCommand(), contents.NewInventoryCommand(), signers.NewCommand())

	return cli.Section{Title: "Run projects and control access", Commands: []*cobra.Command{
		projects.NewCommand(), access.NewUserCommand(), access.NewRobotCommand(), issuers.NewCommand(), policy,
		security, gates.NewCommand(), cluster.NewRetentionCommand(), rules.NewImmutableCommand(),
		events.NewWebhookCommand(),
	}}
}

func clientSection() cli.Section {
	account := cli.NewGroup("account", "Show who you are, change your password, and create access tokens", "",
		access.NewWhoamiCommand(), access.NewPasswdCommand(), access.NewSecretCommand())

	return cli.Section{Title: "Connect to a registry", Commands: []*cobra.Command{
		trust.NewCommand(), access.NewLoginCommand(), access.NewLogoutCommand(), check.NewCommand(),
		kubelet.NewCommand(), account,
	}}
}

func machineSection() cli.Section {
	return cli.Section{Title: "Run a node on this machine", Commands: []*cobra.Command{
		newDevCommand(), newInitCommand(), newJoinCommand(), newServeCommand(), newConfigCommand(),
	}}
}

func clusterSection() cli.Section {
	node := nodes.NewCommand()
	node.AddCommand(cluster.NewNodeListCommand(), cluster.NewDrainCommand(), cluster.NewRemoveCommand())
	node.AddCommand(cluster.NewTokenCommand(), newHealthCommand(), newRescueCommand())

	return cli.Section{Title: "Look after a cluster", Commands: []*cobra.Command{
		cluster.NewStatusCommand(), node, newClusterCommand(), cluster.NewBackupCommand(), cluster.NewUpgradeCommand(),
	}}
}

func newClusterCommand() *cobra.Command {
	const short = "Manage settings, garbage collection, repair and keys; freeze, restore or recover"
	group := cli.NewGroup("cluster", short, "")
	cli.AddSection(group, "Daily work",
		cluster.NewSettingsCommand(), apply.NewDumpCommand(), apply.NewCommand(), addresses.NewCommand(),
		newCollectCommand(), cluster.NewTaskCommand(), tombstones.NewCommand())
	cli.AddSection(group, "Check and tune",
		cluster.NewVerifyCommand(), cluster.NewScrubCommand(), cluster.NewRepairCommand(),
		cluster.NewRebalanceCommand(), benchmark.NewCommand(), debug.NewCommand())
	cli.AddSection(group, "Keys and certificates",
		cluster.NewAuthorityCommand(), cluster.NewCertsCommand(), access.NewKeysCommand(), sealkeys.NewCommand())
	cli.AddSection(group, "After a disaster (read 'atoll help recover' first)",
		freeze.NewFreezeCommand(), freeze.NewUnfreezeCommand(), cluster.NewRefillCommand(), cluster.NewRestoreCommand(),
		newRecoverCommand(), cluster.NewContinueCommand(), refuse.NewCommand())
	return group
}

func siteSection() cli.Section {
	edge := edges.NewCommand()
	edge.AddCommand(edges.NewWarmCommand())

	return cli.Section{Title: "Cache and replicate", Commands: []*cobra.Command{
		upstreams.NewCommand(), mirrors.NewCommand(), edge, standbys.NewCommand(),
	}}
}
