package cli

import (
	"fmt"
	"io"

	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
)

// PrintDiagnosis prints the steps of a check of another registry, and returns an error if one of them has failed.
func PrintDiagnosis(w io.Writer, d *diagnosis.Diagnosis) error {
	fmt.Fprintf(w, "from node %s to %s\n", d.Node, d.URL)
	for _, step := range d.Steps {
		if !step.OK {
			fmt.Fprintf(w, "%-13s FAILED  %s\n", step.Name, OneLine(step.Detail))
			return fmt.Errorf("the step %q has failed: %s", step.Name, OneLine(step.Detail))
		}
		fmt.Fprintf(w, "%-13s ok      %s\n", step.Name, OneLine(step.Detail))
	}
	return nil
}
