package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// options are the flags.
type options struct {
	// args are the flags as they were given.
	args     []string
	turns    int
	duration time.Duration
	// rows are the rows to measure, in the order of the table.
	rows []row
	// folder contains the temporary folder for data.
	folder string
	// program is the atoll to measure; empty for a build of this tree.
	program string
	// baseline is an atoll that takes the place of the peers, and profile a folder for CPU profiles. Both may be empty.
	baseline, profile string
	firstPort         int
	// out is the folder for reports; empty for none.
	out   string
	write bool
	// The size of the roll-out.
	nodes, linkMbit, clients, imageMB int
	// The size of the rows with and without edges.
	fleetHosts, fleetMbit, fleetMiB, fleetLayers int
	// distribution is its path, noDistribution, or empty for a build.
	distribution string
	strain       strainOptions
}

// warmUp is how long operations run before each turn that don't count.
func (o *options) warmUp() time.Duration { return min(o.duration/4, time.Second) }

const (
	defaultTurns    = 5
	defaultDuration = 10 * time.Second
	// maxDuration bounds one turn, so that all of it ends on the same day.
	maxDuration = 10 * time.Minute
	// Bounds of the roll-out.
	maxNodes, maxLinkMbit, maxImageMB = 64, 100_000, 10_000
	// defaultFolder is on a disk where /tmp often is not.
	defaultFolder = "/var/tmp"
)

const usage = `usage: go run ./cmd/performance [flags]

Compare atoll with distribution, which is built from source, and with zot if that is on the PATH.
See docs/contributing/benchmarks.md. The rows are:

`

// parseOptions reads flags.
func parseOptions(args []string) (*options, error) {
	o, only := &options{args: args}, ""
	flags := flag.NewFlagSet("performance", flag.ContinueOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		o.listRows(flags.Output())
		fmt.Fprintln(flags.Output())
		flags.PrintDefaults()
	}
	flags.IntVar(&o.turns, "turns", defaultTurns, "turns of each server in a row")
	flags.DurationVar(&o.duration, "duration", defaultDuration, "time in which a turn starts operations; strain rows: time for which the pulls would fill the links, 24s unless given")
	flags.StringVar(&only, "only", "", "rows to measure, separated by commas; main stands for those up to idle (default: all before roll-out)")
	flags.StringVar(&o.folder, "folder", defaultFolder, "folder on a disk, for a temporary folder with all data")
	flags.StringVar(&o.program, "program", "", "path of the atoll to measure (default: a build of this tree)")
	flags.StringVar(&o.baseline, "baseline", "", "path of another atoll, to compare with in place of distribution and zot")
	flags.StringVar(&o.profile, "profile", "", "folder for a CPU profile of each node in each turn of a comparison; created if missing")
	flags.IntVar(&o.firstPort, "first-port", defaultFirstPort, "lowest port on loopback that servers may use")
	flags.StringVar(&o.out, "out", "", "folder for the reports, one JSON file per row; created if missing")
	flags.BoolVar(&o.write, "write", false, "write docs/performance.md from all reports in --out, including those of earlier runs")
	flags.IntVar(&o.nodes, "nodes", 10, "roll-out: number of nodes; strain rows: 3, or 5 if given")
	flags.IntVar(&o.linkMbit, "link-mbit", 1000, "roll-out: Mbit/s of each node's link, each way; strain rows: 40 unless given")
	flags.IntVar(&o.clients, "clients", 500, "roll-out: number of clients")
	flags.IntVar(&o.imageMB, "image-mb", 1000, "roll-out: size of the image in MB")
	flags.IntVar(&o.fleetHosts, "fleet-hosts", 10, "rows with and without edges: number of hosts")
	flags.IntVar(&o.fleetMbit, "fleet-mbit", 20, "rows with and without edges: Mbit/s of each host's and node's link, each way")
	flags.IntVar(&o.fleetLayers, "fleet-layers", len(layerPercents), "rows with and without edges: number of layers, whose sizes repeat after six")
	flags.IntVar(&o.fleetMiB, "fleet-mib", 96, "rows with and without edges: size of the image in MiB")
	flags.StringVar(&o.distribution, "distribution", "", "strain rows: path of distribution, or none to leave it out (default: a build of "+distributionVersion+")")
	o.strain.declare(flags)
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	o.strain.adopt(flags, o)
	var err error
	o.rows, err = o.chooseRows(only)
	return o, errors.Join(err, o.validate(), o.strain.validate(o.rows))
}

// validate returns all errors, joined.
func (o *options) validate() error {
	var wrong []error
	within := func(name string, value, most int) {
		if value < 1 || value > most {
			wrong = append(wrong, fmt.Errorf("--%s: %d is not between 1 and %d", name, value, most))
		}
	}
	within("turns", o.turns, bench.MaxTurns)
	within("first-port", o.firstPort, lastPort)
	within("nodes", o.nodes, maxNodes)
	within("link-mbit", o.linkMbit, maxLinkMbit)
	within("fleet-hosts", o.fleetHosts, maxFleetHosts)
	within("fleet-mbit", o.fleetMbit, maxLinkMbit)
	within("fleet-layers", o.fleetLayers, maxFleetLayers)
	within("fleet-mib", o.fleetMiB, maxImageMB)
	within("clients", o.clients, bench.MaxClients)
	within("image-mb", o.imageMB, maxImageMB)
	if o.write && (o.baseline != "" || o.profile != "") {
		wrong = append(wrong, errors.New("--write is for undisturbed comparisons with the peers: leave out --baseline and --profile"))
	}
	if o.duration <= 0 || o.duration > maxDuration {
		wrong = append(wrong, fmt.Errorf("--duration: %s is not between 0 and %s", o.duration, maxDuration))
	}
	if o.distribution != "" && slices.ContainsFunc(o.rows, func(r row) bool { return r.cases == nil }) {
		wrong = append(wrong, errors.New("--distribution is for strain rows: leave it out, or name only those with --only"))
	}
	if o.write && o.out == "" {
		wrong = append(wrong, errors.New("--write needs --out, the folder with the reports of all rows"))
	}
	if info, err := os.Stat(o.folder); err != nil || !info.IsDir() {
		wrong = append(wrong, fmt.Errorf("--folder: %s is not a folder", o.folder))
	}
	return errors.Join(wrong...)
}

// chooseRows returns the rows of a list separated by commas, or those of the table.
func (o *options) chooseRows(only string) (chosen []row, err error) {
	if only == "" {
		return rows(), nil
	}
	names := strings.Split(only, ",")
	if i := slices.Index(names, "main"); i >= 0 {
		names = slices.Delete(names, i, i+1)
		for _, r := range mainRows() {
			names = append(names, r.name)
		}
	}
	for _, r := range append(rows(), longRows(o)...) {
		if slices.Contains(names, r.name) {
			chosen = append(chosen, r)
			names = slices.DeleteFunc(names, func(name string) bool { return name == r.name })
		}
	}
	if len(names) > 0 {
		return nil, fmt.Errorf("--only: unknown row %s: see --help", strings.Join(names, ", "))
	}
	return chosen, nil
}

// listRows prints the names of the rows.
func (o *options) listRows(w io.Writer) {
	for _, r := range append(rows(), longRows(o)...) {
		fmt.Fprintf(w, "  %-16s %s\n", r.name, r.what)
		for _, one := range r.cases {
			fmt.Fprintf(w, "  %-16s   case %s\n", "", one.name)
		}
	}
}
