package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// scaleStep is a part of a run that can be chosen, and that fails by itself.
type scaleStep struct {
	name, what string
	take       func(*scaleRun, context.Context) error
	// fills says that --fill-timeout bounds it.
	fills bool
}

var (
	fillStep   = scaleStep{name: "fill", what: "push images up to the size", take: (*scaleRun).fill, fills: true}
	settleStep = scaleStep{name: "settle", what: "wait until all layers are read", take: (*scaleRun).settle}
	bytesStep  = scaleStep{name: "bytes", what: "weigh the state as it has grown", take: (*scaleRun).weighGrown}
	deleteStep = scaleStep{name: "delete", what: "at the last size, delete 90 % for good, and compact", take: (*scaleRun).deleteMost}

	// sizeSteps are taken at each size. Those that restart nodes come after idle, and those that push more images after bytes.
	sizeSteps = []scaleStep{
		fillStep,
		settleStep,
		{name: "find", what: "time pages of searches for packages and a vulnerability", take: (*scaleRun).timeSearches},
		{name: "idle", what: "measure CPU time and anonymous memory without clients", take: (*scaleRun).watchIdle},
		bytesStep,
		{name: "start", what: "time a follower's start with a cold page cache", take: (*scaleRun).timeStarts},
		{name: "admission", what: "time the first admission after a change of leader", take: (*scaleRun).timeAdmissions},
		{name: "usual", what: "time pushes and pulls while nothing else happens", take: (*scaleRun).loadAsUsual},
		{name: "check", what: "time them while a node checks its state after a start", take: (*scaleRun).loadDuringCheck},
		{name: "backup", what: "time them during a backup of the metadata", take: (*scaleRun).loadDuringBackup},
		{name: "join", what: "time them while a fourth node joins, and remove it", take: (*scaleRun).loadDuringJoin},
		{name: "compaction", what: "time them during a compaction, and weigh the state", take: (*scaleRun).loadDuringCompaction},
	}
	allScaleSteps = slices.Concat(sizeSteps, []scaleStep{deleteStep})
)

// scaleRun measures one cluster at several sizes. Its steps start processes, so they run on the main goroutine.
type scaleRun struct {
	options *scaleOptions
	folder  string
	ports   ports
	journal *journal
	site    *site
	// size is the number of images that the present steps are about. The site has fewer after a failed fill, and more after a load.
	size   int
	out    io.Writer
	began  time.Time
	failed []string
}

// runScale is "performance scale". A ratio that is not met is a result. A failed step or request is an error, at the end.
func runScale(ctx context.Context, args []string, out io.Writer) (err error) {
	o, err := parseScaleOptions(args)
	if err != nil {
		return err
	}
	r := &scaleRun{options: o, folder: o.keep, ports: ports{next: o.firstPort}, out: out, began: time.Now()}
	if o.keep == "" {
		if r.folder, err = os.MkdirTemp(defaultFolder, "atoll-scale-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(r.folder)) }()
	}
	if r.journal, err = openJournal(r.folder); err != nil {
		return err
	}
	if err := checkDisk(r.folder); err != nil {
		return err
	}
	if r.site, err = r.newSite(ctx, "cluster", o.program, &r.journal.Cluster); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.site.stop()) }()
	r.takeAll(ctx)
	if len(r.failed) > 0 {
		return fmt.Errorf("steps that have failed: %s, see above", strings.Join(r.failed, ", "))
	}
	return ctx.Err()
}

func (r *scaleRun) takeAll(ctx context.Context) {
	o := r.options
	for _, r.size = range o.sizes {
		outgrown := r.size < r.journal.Cluster.Goal // by an earlier run in this folder
		if !outgrown || r.size == slices.Max(o.sizes) {
			r.take(ctx, sizeSteps...)
		}
	}
	r.take(ctx, deleteStep)
}

// take takes those of the steps that are chosen, and notes their failures.
func (r *scaleRun) take(ctx context.Context, steps ...scaleStep) {
	for _, step := range steps {
		if ctx.Err() != nil || !r.options.takes(step) {
			continue
		}
		r.say("== %s at %d", step.name, r.size)
		if err := errors.Join(r.attempt(ctx, step), r.journal.save()); err != nil {
			r.say("FAILED: %v", err)
			r.failed = append(r.failed, fmt.Sprintf("%s at %d", step.name, r.size))
		}
	}
}

// attempt takes a step within its time, and with all nodes running, whatever the step before it has left.
func (r *scaleRun) attempt(ctx context.Context, step scaleStep) error {
	limit := r.options.timeout
	if step.fills {
		limit = r.options.fillTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := r.site.open(ctx); err != nil {
		return err
	}
	err := step.take(r, ctx)
	for _, p := range r.site.processes() {
		err = errors.Join(err, p.failure())
	}
	return err
}

// say prints a line with the time since the run began.
func (r *scaleRun) say(format string, args ...any) {
	fmt.Fprintf(r.out, "%7s  %s\n", time.Since(r.began).Round(time.Second), fmt.Sprintf(format, args...))
}
