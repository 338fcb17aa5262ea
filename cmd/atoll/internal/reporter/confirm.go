package reporter

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// maxRunningNamed bounds the lines before the question.
const maxRunningNamed = 20

// BeforeDeleting returns what runs of the images that a command is about to delete.
func BeforeDeleting(cmd *cobra.Command, in running.ListInput) ([]running.RunningImage, error) {
	images, err := cli.All(cmd.Context(), cli.Data(cmd), running.List, in)
	_, isRefused := errors.AsType[socket.Refusal](err) // The deletion's own refusal says more.
	if err != nil && !isRefused {
		return nil, fmt.Errorf("find out whether it runs: %w; nothing was deleted", err)
	}
	return images, nil
}

// ConfirmDeleting names the places of running images, and fails unless their deletion is confirmed already or somebody confirms it.
func ConfirmDeleting(cmd *cobra.Command, images []running.RunningImage, confirmed bool) error {
	var lines []string
	for _, image := range images {
		lines = append(lines, strings.TrimSuffix(image.Name()+" runs at "+image.Reporter+": "+image.Where(), ": "))
	}
	slices.Sort(lines)
	cli.PrintWarnings(cmd.ErrOrStderr(), brief.List(slices.Compact(lines), maxRunningNamed, "and %d more"))
	if confirmed || len(lines) == 0 {
		return nil
	}
	if tty.CanAsk(cmd) && tty.Confirms(cmd, "it could not start there again: delete it anyway? [y/N] ") {
		return nil
	}
	return errors.New("nothing was deleted, since it runs and could not start again: stop it there first, or confirm this with --yes")
}
