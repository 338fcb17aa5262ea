package rules

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// PrintUntagged says what the images of a repository or prefix take that stay without a tag, and which rule lets them go.
func PrintUntagged(cmd *cobra.Command, w io.Writer, name string) error {
	use, err := cli.Run(cmd, contents.GetUntaggedUsage, contents.InScope{Name: name})
	if errors.Is(err, client.ErrNoRoute) { // A node of 0.7.0 can't tell, and the report does without this hint.
		return nil
	}
	if err != nil || use.Images == 0 {
		return err
	}
	amount := input.FormatBytes(use.Bytes) + " in " + cli.Count(use.Images, "image")
	if use.Partial {
		amount = "at least " + amount
	}
	const form = "images without a tag stay, since somebody may run them by digest: %s, the most in %s\nto let them expire, run: %s\n"
	_, err = fmt.Fprintf(w, form, amount, use.Largest, use.Remedy)
	return err
}
