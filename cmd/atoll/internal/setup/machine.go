// Package setup has 'atoll init' and 'atoll join'. Both plan a configuration file, check the machine against it, and only then
// write the file and start the node. On a machine that is a member already, they keep the file and do what is left.
package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/settings"
)

const installedData = "/var/lib/atoll"

// commonHelp ends the help of both commands.
const commonHelp = `

Every flag of 'atoll serve' is accepted, and goes into the file. The command can be
repeated, and never overwrites data or a file that somebody has edited. Without systemd,
or with --config, it prints the command that runs the node.`

// machine is one run of either command.
type machine struct {
	dryRun, ignoreChecks bool
	// nodeHost is the host name or address by which others reach this machine.
	nodeHost string

	out io.Writer
	// path is that of the configuration file, plan its future content, and cfg what a node reads from it.
	path string
	plan plan
	cfg  settings.Config
	// clusterID is empty unless the data folder belongs to a cluster.
	clusterID string
	// caDomains are those that the registry's CA covers, if the cluster has one already.
	caDomains []string
	// hasSystemd says that systemd runs the node.
	hasSystemd bool
	// failed counts the checks that have failed.
	failed int
}

// addFlags adds a flag for every setting. The help shows only the usual ones.
func (m *machine) addFlags(flags *pflag.FlagSet, usual ...string) {
	config.AddFlags(flags)
	usual = append(usual, config.FlagName, "name", "data", "zone")
	flags.VisitAll(func(flag *pflag.Flag) { flag.Hidden = !slices.Contains(usual, flag.Name) })
	flags.Lookup(config.FlagName).Usage = "configuration `FILE` to write (default " + config.Installed + ")"
	flags.Lookup("data").Usage += " (default " + installedData + ")"
	flags.StringVar(&m.nodeHost, "node-host", "", "`HOST` by which nodes and clients reach this machine (default: its name in DNS, or else its address)")
	flags.BoolVar(&m.dryRun, "dry-run", false, "check the machine and print the configuration, but change nothing")
	flags.BoolVar(&m.ignoreChecks, "ignore-checks", false, "go on although a check of the network, the clock or the disks fails")
}

// open reads the flags, and what the machine has already.
func (m *machine) open(cmd *cobra.Command) (err error) {
	m.out = cmd.OutOrStdout()
	for _, name := range []string{"bootstrap", "join", "token"} {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s is only for 'atoll serve': use 'atoll init' on the first machine, and 'atoll join HOST --token-file FILE' on others", name)
		}
	}
	pathFlag := cmd.Flag(config.FlagName).Value
	if m.path, err = filepath.Abs(cmp.Or(pathFlag.String(), config.Installed)); err != nil {
		return err
	}
	if m.path == config.Installed && os.Geteuid() != 0 {
		return fmt.Errorf("only root can write %s: use sudo, or name another file with --config", m.path)
	}
	m.hasSystemd = m.path == config.Installed && hasUnit(cmd.Context())
	if err := pathFlag.Set(""); err != nil { // The file is the result, not a source.
		return err
	}
	given, sources, err := config.LoadWithSources(cmd.Flags(), nil)
	if err != nil {
		return err
	}
	if m.plan, err = newPlan(given, sources); err != nil {
		return err
	}
	if err := m.readExisting(); err != nil || m.clusterID != "" {
		return err
	}
	m.plan.suggest("name", strconv.Quote(given.Name))
	m.plan.suggest("data", list(installedData))
	if m.cfg, err = m.plan.load(); err != nil {
		return err
	}
	if id, err := clusterOf(m.cfg); err != nil || id == "" {
		return err
	}
	return fmt.Errorf("%s has the data of a node that %s does not describe: name its file with --config, or an empty folder with --data", m.cfg.Home(), m.path)
}

// newPlan returns the settings of the command line. Paths become absolute, since the node runs in another folder.
func newPlan(given settings.Config, sources config.Sources) (_ plan, err error) {
	for i, folder := range given.Data {
		if given.Data[i], err = filepath.Abs(folder); err != nil {
			return nil, err
		}
	}
	planned := plan(config.Given(given, sources))
	values := config.Values(given)
	for _, setting := range config.Settings() {
		path, _ := values[setting.Key].(string)
		if setting.Kind != input.File || path == "" || path == "-" || filepath.IsAbs(path) || strings.Contains(path, "://") {
			continue
		}
		if path, err = filepath.Abs(path); err != nil {
			return nil, err
		}
		planned[setting.Key] = strconv.Quote(path)
	}
	delete(planned, "token-file")
	return planned, nil
}

// readExisting takes the settings from the configuration file if its node is a member. Otherwise that file must be replaceable.
func (m *machine) readExisting() error {
	content, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if m.cfg, err = config.Load(noFlags(), []string{config.Variable + "=" + m.path}); err != nil {
		return err
	}
	if m.clusterID, err = clusterOf(m.cfg); err != nil {
		return err
	}
	if m.clusterID == "" && !isSealed(string(content)) {
		return fmt.Errorf("%s was edited, so it is not replaced: move it away, and give its settings as flags", m.path)
	}
	return nil
}

// clusterOf returns the id of the cluster to which a node's data belongs, if any.
func clusterOf(cfg settings.Config) (string, error) {
	folder := datafolder.Folder{Path: cfg.Home()}
	if err := folder.ReadIdentity(cfg.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return folder.Identity.ClusterID, nil
}

// keepFile refuses flags that contradict a member's file, since they would have no effect.
func (m *machine) keepFile() error {
	wanted, err := m.plan.load()
	if err != nil {
		return err
	}
	keys := config.Sources(m.plan)
	present := config.Given(m.cfg, keys)
	for key, value := range config.Given(wanted, keys) {
		if present[key] != value {
			return fmt.Errorf("this machine is set up already, and %s is %s, not %s: edit %s, and restart the node", key, present[key], value, m.path)
		}
	}
	if host, _, _ := net.SplitHostPort(m.cfg.Cluster.Address); m.nodeHost != "" && m.nodeHost != host {
		return fmt.Errorf("this machine is set up already as %s: edit cluster.address and registry.url in %s, and restart the node", host, m.path)
	}
	m.say("This machine is set up already, so %s stays as it is.", m.path)
	return nil
}

// checkPlan checks the planned settings as 'atoll config check' does, and then the machine. variable admits the node to its cluster.
func (m *machine) checkPlan(ctx context.Context, variable string) (err error) {
	err = m.plan.asFile(func(environ []string) error { return config.Check(ctx, noFlags(), append(environ, variable)) })
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed: correct this, or give other settings as flags, such as --registry-listen for registry.listen", err)
	}
	if m.cfg, err = m.plan.load(); err != nil {
		return err
	}
	m.report(passed, "the settings are valid, and their ports are free")
	for _, doubt := range m.cfg.DoubtValues() {
		m.report(warning, "%s", doubt)
	}
	m.checkTimeService()
	for _, folder := range m.cfg.Data {
		m.checkDisk(folder)
	}
	return nil
}

// writePlan writes the configuration file, unless a check has failed or this is a dry run.
func (m *machine) writePlan() error {
	if m.failed > 0 && !m.ignoreChecks {
		return errors.New("this machine has failed a check, so nothing was changed: correct that, or add --ignore-checks")
	}
	if m.dryRun {
		m.say("\nNothing was changed. Without --dry-run, %s becomes:\n\n%s", m.path, m.plan)
		return nil
	}
	if err := m.writeFile(m.path, seal(m.plan.String())); err != nil {
		return err
	}
	m.say("\nWrote %s.", m.path)
	return nil
}

func (m *machine) say(format string, args ...any) { fmt.Fprintf(m.out, format+"\n", args...) }
