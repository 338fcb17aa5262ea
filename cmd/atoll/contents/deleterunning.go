package contents

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// maxRunningNamed bounds the lines before the question.
const maxRunningNamed = 20

// askIfRunning names the places that run what is about to be deleted, and fails unless somebody confirms it.
func (d *deleter) askIfRunning(all []reference.Reference) error {
	lines, err := d.placesOf(all)
	if err != nil {
		return fmt.Errorf("find out whether it runs: %w; nothing was deleted", err)
	}
	cli.PrintWarnings(d.cmd.ErrOrStderr(), brief.List(lines, maxRunningNamed, "and %d more"))
	if yes, _ := d.cmd.Flags().GetBool("yes"); yes || d.dryRun || len(lines) == 0 {
		return nil
	}
	if tty.Is(d.cmd.InOrStdin()) && tty.Is(d.cmd.ErrOrStderr()) && isConfirmed(d.cmd, "it could not start there again: delete it anyway? [y/N] ") {
		return nil
	}
	return errors.New("nothing was deleted, since it runs and could not start again: stop it there first, or confirm this with --yes")
}

func isConfirmed(cmd *cobra.Command, question string) bool {
	fmt.Fprint(cmd.ErrOrStderr(), question)
	answers := make(chan string, 1)
	go func() { // ends with the answer, or with the program
		answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(answer))
	}()
	select {
	case answer := <-answers:
		return answer == "y" || answer == "yes"
	case <-cmd.Context().Done():
		return false
	}
}

// placesOf returns a line for each reporter and image that the deletions would take.
func (d *deleter) placesOf(all []reference.Reference) (lines []string, _ error) {
	for _, ref := range all {
		in := running.ListInput{Repository: ref.Repository, Reference: cmp.Or(ref.Digest, ref.Tag), Earlier: d.forever}
		if d.history {
			in.Show = running.ShowMissing
		}
		images, err := cli.All(d.cmd.Context(), cli.Data(d.cmd), running.List, in)
		_, isRefused := errors.AsType[socket.Refusal](err) // The deletion's own refusal says more.
		isOlder := api.StatusOf(err) == http.StatusNotFound || errors.Is(err, socket.ErrOlderRelease)
		if err != nil && !isRefused && !isOlder {
			return nil, err
		}
		onlyTag := ref.Digest == "" && ref.Tag != "" && !d.forever // Its image stays.
		for _, image := range images {
			if image.Repository != ref.Repository || onlyTag && image.Tag != ref.Tag || d.history && image.Missing != running.Deleted {
				continue
			}
			lines = append(lines, strings.TrimSuffix(image.Name()+" runs at "+image.Reporter+": "+image.Where(), ": "))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines), nil
}
