package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
)

// The results of a step.
const (
	passed     = "ok"
	failed     = "failed"
	notChecked = "not checked"
)

// Report is what the command prints.
type Report struct {
	URL string `json:"url"`
	// OK says that the check has run to its end, and that no step has failed.
	OK          bool   `json:"ok"`
	Interrupted bool   `json:"interrupted,omitempty"`
	Steps       []Step `json:"steps"`
}

// Step is one line of a Report.
type Step struct {
	// Address is an IP address, "proxy", or empty for a step that is tried only once.
	Address string `json:"address,omitempty"`
	Name    string `json:"name"`
	Result  string `json:"result"`
	Detail  string `json:"detail"`
	Remedy  string `json:"remedy,omitempty"`
}

func (c *check) stepOf(ctx context.Context, address, name, detail string, err error) Step {
	step := Step{Address: address, Name: name, Result: passed, Detail: detail}
	switch reason, skipped := errors.AsType[diagnosis.NotChecked](err); {
	case skipped:
		step.Result, step.Detail = notChecked, string(reason)
	case isInterrupted(ctx) && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))):
		step.Result, step.Detail = notChecked, "the check was interrupted"
	case err != nil:
		step.Result = failed
		step.Detail, step.Remedy = c.explain(name, err)
	}
	return step
}

func (r *Report) with(result string) []Step {
	return slices.DeleteFunc(slices.Clone(r.Steps), func(step Step) bool { return step.Result != result })
}

// print returns the first failure as an error.
func (r *Report) print(w io.Writer) error {
	for i, step := range r.Steps {
		if i > 0 && step.Address != r.Steps[i-1].Address {
			fmt.Fprintln(w)
			if step.Address != "" {
				fmt.Fprintln(w, r.URL, "via", step.Address)
			}
		}
		fmt.Fprintf(w, "%-11s %-12s %s\n", step.Name, strings.Replace(step.Result, failed, "FAILED", 1), cli.OneLine(step.Detail))
		if step.Remedy != "" {
			fmt.Fprintf(w, "%-11s %-12s %s\n", "", "remedy", cli.OneLine(step.Remedy))
		}
	}
	failures := r.with(failed)
	fmt.Fprintf(w, "\n%d ok, %d failed, %d not checked\n", len(r.with(passed)), len(failures), len(r.with(notChecked)))
	if len(failures) > 0 {
		first, where := failures[0], ""
		if first.Address != "" {
			where = " via " + first.Address
		}
		return fmt.Errorf("the step %q has failed%s: %s\n%s", first.Name, where, cli.OneLine(first.Detail), cli.OneLine(first.Remedy))
	}
	if r.Interrupted {
		return errors.New("the check was interrupted: run it again for a result")
	}
	return nil
}
