package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// lab is what all rows are measured with.
type lab struct {
	options *options
	// root is the module's folder, folder a temporary one for all data.
	root, folder string
	programs     programs
	machine      machine
	credentials  credentials
	// image is made when the first row needs it.
	image *image
	// out is where results are told, and progress where they are not due yet.
	out, progress io.Writer
}

// newLab sees to it that all is there that is needed. The caller must close it.
func newLab(ctx context.Context, o *options) (l *lab, err error) {
	l = &lab{options: o, out: os.Stdout, progress: os.Stderr}
	if l.root, err = moduleRoot(ctx); err != nil {
		return nil, err
	}
	if o.out != "" {
		if err := os.MkdirAll(o.out, 0o755); err != nil {
			return nil, fmt.Errorf("--out: %w", err)
		}
	}
	if err := checkDisk(o.folder); err != nil {
		return nil, err
	}
	if l.folder, err = os.MkdirTemp(o.folder, "atoll-performance-"); err != nil {
		return nil, fmt.Errorf("--folder: %w", err)
	}
	if l.programs, err = l.findPrograms(ctx); err == nil {
		l.machine, err = thisMachine(ctx, l.programs)
	}
	if err == nil && o.distribution != "" && l.programs[distribution] != "" {
		l.machine.Others, err = version(ctx, l.programs[distribution], "--version")
	}
	if o.distribution == noDistribution && o.baseline == "" {
		l.machine.Others = "nothing"
	}
	if err == nil {
		l.credentials, err = newCredentials(l.folder)
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

// close removes all data.
func (l *lab) close() error {
	if err := os.RemoveAll(l.folder); err != nil {
		return fmt.Errorf("remove data: %w", err)
	}
	return nil
}

// measureAll measures the chosen rows, tells of each and keeps its report. If one fails, it tells
// why at once and goes on with the next, unless ctx has ended; the error names those that failed.
func (l *lab) measureAll(ctx context.Context) error {
	fmt.Fprintf(l.out, "%s\n%d turns of up to %s\n\n", l.machine, l.options.turns, l.options.duration)
	var failed []string
	var counted error
	for _, r := range l.options.rows {
		began := time.Now()
		res, err := l.measure(ctx, r)
		if err == nil {
			err = res.complete()
		}
		if err == nil && l.options.out != "" {
			err = res.save(l.options.out)
		}
		if err == nil {
			err = printResult(l.out, res, time.Since(began))
		}
		if err == nil && slices.ContainsFunc(res.Findings, finding.isFailure) {
			counted = errFailures
		}
		if err != nil {
			failed = append(failed, r.name)
			fmt.Fprintf(l.progress, "%s failed: %v\n", r.name, err)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted in the row %s: %w", r.name, context.Cause(ctx))
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("rows that could not be measured: %s, see above", strings.Join(failed, ", "))
	}
	return counted
}

// measure does one row, with servers and folders of its own, which are gone when it returns.
func (l *lab) measure(ctx context.Context, r row) (_ *result, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.limit(l.options))
	defer cancel()
	folder := filepath.Join(l.folder, r.name)
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	if err := os.Mkdir(folder, 0o700); err != nil {
		return nil, err
	}
	if r.linkMbit > 0 && !l.ownsNetwork() {
		return l.measureApart(ctx, r, folder)
	}
	fmt.Fprintf(l.progress, "%s: %s\n", r.name, r.what)
	var s stage
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.open(ctx, l, r, folder); err != nil {
		return nil, err
	}
	res := &result{row: r, Row: r.name, Machine: l.machine, Turns: l.options.turns, Seconds: l.options.duration.Seconds()}
	if r.trial != nil {
		res.Findings, err = r.trial(ctx, l, s.ours)
	} else {
		err = l.compare(ctx, &s, res)
	}
	if s.ours != nil {
		res.NodeBytes = s.ours.memory.largest()
	}
	return res, err
}
