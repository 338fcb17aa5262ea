package main

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const scaleUsage = `usage: go run ./cmd/performance scale --program ATOLL [flags]

Fill three nodes with images, and measure them at each size. See docs/contributing/testing.md. The steps are:

`

// scaleOptions are the flags of "performance scale".
type scaleOptions struct {
	program, keep string
	// sizes are ascending numbers of images.
	sizes                           []int
	steps, skip                     []string
	buckets                         bool
	workers, rate, turns, firstPort int
	duration, timeout, fillTimeout  time.Duration
}

func parseScaleOptions(args []string) (*scaleOptions, error) {
	o := &scaleOptions{sizes: []int{20_000, 200_000}}
	flags := flag.NewFlagSet("performance scale", flag.ContinueOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), scaleUsage)
		for _, step := range allScaleSteps {
			fmt.Fprintf(flags.Output(), "  %-11s %s\n", step.name, step.what)
		}
		fmt.Fprintln(flags.Output())
		flags.PrintDefaults()
	}
	flags.StringVar(&o.program, "program", "", "path of the atoll to measure")
	flags.Func("images", "ascending `numbers` of images at which to measure (default 20000,200000)", o.setSizes)
	flags.Func("steps", "`names` of the steps to take, separated by commas (default: all)", stepList(&o.steps))
	flags.Func("skip", "`names` of steps to leave out", stepList(&o.skip))
	flags.StringVar(&o.keep, "keep", "", "folder that keeps data, logs and figures, in which a later run goes on (default: a temporary one in "+defaultFolder+")")
	flags.BoolVar(&o.buckets, "buckets", false, "print the bytes of each bucket")
	flags.IntVar(&o.workers, "workers", 96, "images that the fill pushes at once")
	flags.IntVar(&o.rate, "rate", 10, "pushes a second while latencies are measured, each with four pulls")
	flags.IntVar(&o.turns, "turns", 3, "number of starts and changes of leader, and the most checks and backups")
	flags.DurationVar(&o.duration, "duration", 30*time.Second, "time for idle and usual; checks and backups are repeated until they have taken as long")
	flags.DurationVar(&o.timeout, "timeout", time.Hour, "time after which a step fails, and the next begins")
	flags.DurationVar(&o.fillTimeout, "fill-timeout", 12*time.Hour, "the same for fill; later steps measure the images that are there")
	flags.IntVar(&o.firstPort, "first-port", defaultFirstPort, "lowest port on loopback that nodes may use")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	switch {
	case flags.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.program == "":
		return nil, errors.New("--program is missing: build one with 'go build ./cmd/atoll'")
	case min(o.workers, o.rate, o.turns) < 1 || min(o.duration, o.timeout, o.fillTimeout) <= 0:
		return nil, errors.New("all numbers and times must be above 0")
	}
	return o, nil
}

func (o *scaleOptions) setSizes(list string) error {
	o.sizes = nil
	previous := 0
	for text := range strings.SplitSeq(list, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size <= previous {
			return fmt.Errorf("%q is not a number above %d", text, previous)
		}
		o.sizes = append(o.sizes, size)
		previous = size
	}
	return nil
}

// stepList returns the parser of a flag that names steps.
func stepList(names *[]string) func(string) error {
	return func(list string) error {
		for name := range strings.SplitSeq(list, ",") {
			if !slices.ContainsFunc(allScaleSteps, func(step scaleStep) bool { return step.name == name }) {
				return fmt.Errorf("there is no step %q", name)
			}
			*names = append(*names, name)
		}
		return nil
	}
}

func (o *scaleOptions) takes(step scaleStep) bool {
	return (o.steps == nil || slices.Contains(o.steps, step.name)) && !slices.Contains(o.skip, step.name)
}
