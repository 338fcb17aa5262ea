package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/recovery/verify"
)

// NewVerifyCommand returns the command 'atoll cluster verify'.
func NewVerifyCommand() *cobra.Command {
	var data, rate string
	var asJSON, wait bool
	cmd := &cobra.Command{
		Use:        "verify",
		SuggestFor: []string{"fsck"},
		Short:      "Read every blob and manifest, and check its digest",
		Long: `Read every blob and manifest of the cluster as a client would, and report those that
are unreadable or don't match their digest. The command fails if there are any.

With --wait=false, a node does it as a task: 'atoll cluster task show' tells what it has found.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			limit, err := input.Bytes.Parse(rate)
			if err != nil {
				return fmt.Errorf("--rate: %w", err)
			}
			bytesPerSecond := uint64(limit.(int64))
			if !wait {
				return beginVerify(cmd, data, bytesPerSecond)
			}
			return readBack(cmd.Context(), cmd.OutOrStdout(), data, bytesPerSecond, asJSON)
		},
	}
	cli.AddDataFlag(cmd.Flags(), &data)
	cmd.Flags().StringVar(&rate, "rate", "0", "`BYTES` per second to read at most, like 20MiB; 0 for no limit")
	cmd.Flags().BoolVar(&wait, "wait", true, "wait until everything is read")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON lines: what is found, and progress")
	return cmd
}

// readBack prints bad blobs and manifests, and fails if there are any.
func readBack(ctx context.Context, w io.Writer, data string, rate uint64, asJSON bool) error {
	encoder := json.NewEncoder(w)
	var last verify.Verified
	var told uint64
	tell := func(one verify.Verified) error {
		last = one
		if one.Found != nil {
			told++
		}
		switch {
		case asJSON:
			return encoder.Encode(one)
		case one.Found != nil:
			printFault(w, one.Found)
		}
		return nil
	}
	var err error
	if cli.IsRemote(data) {
		err = verifyByTask(ctx, data, rate, tell)
	} else {
		_, err = cli.AskNode(data, func(folder string) (struct{}, error) { return struct{}{}, verify.Verify(ctx, folder, rate, tell) })
	}
	if err != nil {
		return err
	}
	if !asJSON {
		if more := last.Bad - told; more > 0 { // a task keeps only so many
			fmt.Fprintf(w, "%d more are not listed\n", more)
		}
		fmt.Fprintf(w, "read %d blobs and %d manifests, %s\n", last.Blobs, last.Manifests, input.FormatBytes(last.Bytes))
	}
	if last.Bad > 0 {
		return fmt.Errorf("%d blobs or manifests are unreadable, corrupt or incomplete", last.Bad)
	}
	return nil
}

func printFault(w io.Writer, fault *tasks.VerifyFault) {
	fmt.Fprintf(w, "%s %s in %s: %s\n", fault.Kind, fault.Digest, repositoriesOf(fault), fault.Error)
	if len(fault.Images) > 0 {
		fmt.Fprintf(w, "  breaks %s\n", strings.Join(fault.Images, ", "))
	}
	for _, source := range fault.Tried {
		fmt.Fprintf(w, "  tried %s\n", cli.OneLine(source))
	}
}

func repositoriesOf(fault *tasks.VerifyFault) string {
	return cmp.Or(strings.Join(fault.Repositories, ", "), "no repository")
}
