package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/jepsen/mutant"
	"github.com/atollregistry/atoll/jepsen/nemesis"
	"github.com/atollregistry/atoll/jepsen/workload"
)

// options are the flags.
type options struct {
	workloads string
	nemesis   string
	nodes     int
	topology  string
	time      time.Duration
	soak      time.Duration
	seed      uint64
	seeds     int
	out       string
	images    string
	program   string
	previous  string
	mutant    string
	two       bool
	floating  bool
	filled    bool
	loopback  bool
	keep      bool
	// nodesGiven is true if --nodes is on the command line.
	nodesGiven bool
	// command is run, matrix, mutants or standby.
	command string
}

const (
	// minNodes is the least number of nodes that can lose one.
	minNodes = 3
	maxNodes = 9
	// none is the value of --nemesis and --previous for none.
	none = "none"
	// tmpfs is the default place for disk images. A disk's faults depend on its file system, not on what is below.
	tmpfs = "/dev/shm"
)

// parse reads the flags of a command.
func parse(command string, args []string) (*options, error) {
	o := &options{command: command}
	flags := flag.NewFlagSet("jepsen "+command, flag.ContinueOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	flags.StringVar(&o.workloads, "workload", "all", "workloads to run at the same time, separated by commas, or all")
	flags.StringVar(&o.nemesis, "nemesis", none, "nemeses to choose faults from, separated by commas; mix for all, none for no faults")
	flags.IntVar(&o.nodes, "nodes", 5, "number of nodes without zones; implies --topology flat")
	flags.StringVar(&o.topology, "topology", bySeed, "flat for no zones, zones for seven nodes in three, rooms for four in two and a witness; "+
		"auto for one that suits the nemeses, by seed")
	flags.DurationVar(&o.time, "time", time.Minute, "duration of a run, closing checks aside")
	flags.DurationVar(&o.soak, "soak", 0, "repeat runs for this time, each with the next seed")
	flags.Uint64Var(&o.seed, "seed", 0, "seed of all random choices; 0 for one from the clock")
	flags.IntVar(&o.seeds, "seeds", 3, "matrix, mutants: number of seeds for each nemesis or mutant")
	flags.StringVar(&o.out, "out", "jepsen-runs", "folder for histories, logs, timelines and verdicts")
	flags.StringVar(&o.images, "images", "", "folder for disk images (default "+tmpfs+", if it exists)")
	flags.StringVar(&o.program, "program", "", "path of the atoll to test, instead of a build of this tree with an adjustable clock and short intervals")
	flags.StringVar(&o.previous, "previous", mutant.LastRelease, "commit of the release that forms the cluster if mixed-versions is among the nemeses; none for no upgrade")
	flags.StringVar(&o.mutant, "mutant", "", "test this tree with a known bug; for the command mutants, only these, separated by commas")
	flags.BoolVar(&o.two, "two", false, "inject two faults of different kinds at a time")
	flags.BoolVar(&o.floating, "floating", false, "give clients only floating addresses")
	flags.BoolVar(&o.filled, "filled", false, "fill 60 % of the disks with images first, and allow no lack of space")
	flags.BoolVar(&o.loopback, "loopback", false, "run plain processes on 127.77.0.0/24, which needs no root, but has no faults of networks and disks")
	flags.BoolVar(&o.keep, "keep", false, "keep the nodes' data even if no anomaly was found")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	var unfit error
	flags.Visit(func(given *flag.Flag) {
		o.nodesGiven = o.nodesGiven || given.Name == "nodes"
		if command == "standby" && !slices.Contains(standbyFlags, given.Name) {
			unfit = fmt.Errorf("--%s can't be used with standby, which takes --%s", given.Name, strings.Join(standbyFlags, ", --"))
		}
	})
	return o, errors.Join(unfit, o.complete())
}

// complete checks the flags and sets defaults that depend on the machine.
func (o *options) complete() error {
	if o.nodes < minNodes || o.nodes > maxNodes {
		return fmt.Errorf("--nodes: %d is not between %d and %d", o.nodes, minNodes, maxNodes)
	}
	if o.time < time.Second {
		return fmt.Errorf("--time: %s is less than a second", o.time)
	}
	if _, err := workload.Find(o.workloads); err != nil {
		return fmt.Errorf("--workload: %w", err)
	}
	if _, err := nemesis.Find(o.nemesis); err != nil {
		return fmt.Errorf("--nemesis: %w", err)
	}
	if err := o.completeTopology(); err != nil {
		return err
	}
	if o.mutant != "" && o.command == "matrix" {
		return errors.New("--mutant can't be used with matrix")
	}
	if o.program != "" && o.command == "mutants" {
		return errors.New("--program can't be used with mutants, which are built from the tree")
	}
	if o.program != "" {
		o.previous = none // all nodes of a cluster need the same intervals
	}
	if o.mutant != "" {
		if _, err := findMutants(o.mutant); err != nil {
			return fmt.Errorf("--mutant: %w", err)
		}
	}
	if o.seed == 0 {
		o.seed = uint64(time.Now().UnixNano()) % 1_000_000
	}
	if os.Getuid() != 0 {
		o.loopback = true
	}
	if o.floating && o.loopback {
		return errors.New("--floating needs network namespaces: run it as root, without --loopback")
	}
	if o.filled && o.loopback {
		return errors.New("--filled needs disks of its own: run it as root, without --loopback")
	}
	if o.filled && slices.Contains(strings.Split(o.nemesis, ","), fullDisk) {
		return errors.New("--filled allows no lack of space, which the nemesis full-disk causes: leave one of them out")
	}
	var err error
	if o.out, err = filepath.Abs(o.out); err != nil {
		return err
	}
	if o.images == "" && !o.loopback {
		o.images = o.out
		if info, err := os.Stat(tmpfs); err == nil && info.IsDir() {
			o.images = tmpfs
		}
	}
	return nil
}

// completeTopology checks --topology, and settles it if the number of nodes is given.
func (o *options) completeTopology() error {
	if _, err := chooseTopology(o); err != nil {
		return fmt.Errorf("--topology: %w", err)
	}
	if !o.nodesGiven {
		return nil
	}
	if o.topology != bySeed && o.topology != flat {
		return fmt.Errorf("--nodes can't be used with --topology %s, which has a fixed number of nodes", o.topology)
	}
	o.topology = flat
	return nil
}

// list prints the names that flags accept.
func list(w io.Writer) error {
	fmt.Fprintln(w, "workloads:")
	for _, one := range workload.All() {
		fmt.Fprintf(w, "  %s\n", one.Name())
	}
	fmt.Fprintln(w, "nemeses:")
	for _, one := range nemesis.All() {
		fmt.Fprintf(w, "  %-20s %s\n", one.Name, one.Does)
	}
	fmt.Fprintln(w, "mutants:")
	for _, one := range mutant.All() {
		fmt.Fprintf(w, "  %-28s %s\n", one.Name, one.Breaks)
	}
	return nil
}
