package simtest

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// options are the flags of .ci/simulate.
type options struct {
	minutes, shrinkMinutes float64
	seed                   uint64
	count, jobs            int
	steps                  []int
	keepGoing, verbose     bool
	// passed are flags for each process.
	passed []string
}

// parseOptions explains mistakes on stderr.
func parseOptions(args []string, stderr io.Writer) (o options, err error) {
	flags := flag.NewFlagSet(".ci/simulate", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.Float64Var(&o.minutes, "minutes", 0, "begin new seeds for so long; without this and --seeds, one seed runs")
	flags.IntVar(&o.count, "seeds", 0, "run so many seeds, instead of --minutes")
	flags.Uint64Var(&o.seed, "seed", 0, "the first seed; by default a new one from the clock")
	flags.IntVar(&o.jobs, "jobs", runtime.NumCPU(), "run so many seeds at a time")
	flags.Float64Var(&o.shrinkMinutes, "shrink", 5, "spend up to so many minutes on leaving out steps of a seed that fails")
	flags.BoolVar(&o.keepGoing, "keep-going", false, "go on after a violation, and only list each")
	flags.BoolVar(&o.verbose, "verbose", false, "also list the seeds that hold, and keep their steps and logs")
	flags.Func("steps", "take only these steps of the seed, like 3,17,40", o.setSteps)
	flags.Func("cover", "a folder for the counts of statements: --coverage of .ci/simulate sets this, and prints them", func(folder string) error {
		o.passed = append(o.passed, "-test.gocoverdir="+folder)
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	hasSeed := false
	flags.Visit(func(f *flag.Flag) { hasSeed = hasSeed || f.Name == "seed" })
	if !hasSeed {
		o.seed = uint64(time.Now().Unix()) * 1000
	}
	_, plan := drawPlan(o.seed)
	switch {
	case flags.NArg() > 0:
		err = fmt.Errorf("%q is no flag: see --help", flags.Arg(0))
	case !(o.minutes >= 0 && o.shrinkMinutes >= 0) || o.count < 0 || o.jobs < 1:
		err = errors.New("--minutes, --seeds and --shrink can't be negative, and --jobs is at least 1")
	case o.minutes > 0 && o.count > 0:
		err = errors.New("--minutes and --seeds both say when to end: give one of them")
	case o.steps != nil && (!hasSeed || o.minutes > 0 || o.count > 1):
		err = errors.New("--steps are those of one seed: give --seed, and neither --minutes nor --seeds")
	case o.steps != nil && slices.Max(o.steps) > len(plan):
		err = fmt.Errorf("seed %d has only %d steps: check --seed and --steps", o.seed, len(plan))
	}
	if err != nil {
		fmt.Fprintln(stderr, err)
	}
	return o, err
}

func (o *options) setSteps(text string) error {
	for part := range strings.SplitSeq(text, ",") {
		number, err := strconv.Atoi(part)
		if err != nil || number < 0 {
			return fmt.Errorf("%q is not the number of a step: give numbers like 3,17,40", part)
		}
		o.steps = append(o.steps, number)
	}
	return nil
}
