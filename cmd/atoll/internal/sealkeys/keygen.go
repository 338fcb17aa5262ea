package sealkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

const heading = "# The keys that seal the secrets of an atoll cluster, the newest last. No node starts without them.\n"

func newKeygenCommand() *cobra.Command {
	var add bool
	var lost []string
	cmd := &cobra.Command{
		Use: "keygen FILE", Short: "Make a key for seal-key-file", Args: cobra.ExactArgs(1),
		Long: `Write a new key into a file that only you can read. Give all nodes a copy as seal-key-file,
and keep one in a safe place. This changes nothing in the cluster.`,
		Example: "  atoll cluster seal keygen seal.key\n  atoll cluster seal keygen --add seal.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, lines, err := newLines(lost)
			if err != nil {
				return err
			}
			write := create
			if add {
				write = extend
			}
			if err := write(args[0], lines); err != nil {
				return err
			}
			if len(lost) > 0 {
				cli.PrintWarnings(cmd.ErrOrStderr(), []string{"clients and edges will need steps too: follow docs/seal.md#if-the-key-is-lost to its end"})
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s has the new key %s: copy the file to all nodes, and keep a copy elsewhere\n", args[0], id)
			return err
		},
	}
	cmd.Flags().BoolVar(&add, "add", false, "add the key to a file that has the current one, for a rotation")
	cmd.Flags().StringSliceVar(&lost, "lost", nil, "let nodes start without the keys that have these `IDS`, and give up what those have sealed")
	cmd.MarkFlagsMutuallyExclusive("add", "lost")
	return cmd
}

func newLines(lost []string) (id, lines string, _ error) {
	id, keyLine := seal.NewKeyLine()
	if len(lost) == 0 {
		return id, keyLine, nil
	}
	authority, err := identity.MakeAuthority(identity.DefaultClusterName)
	if err != nil {
		return "", "", err
	}
	lostLine, err := seal.LostLine(lost, authority)
	return id, lostLine + keyLine, err
}

func create(path, lines string) error {
	err := durable.Publish(path, []byte(heading+lines), 0o600, os.Link)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists, and may have the only copy of a key: name a new file, or use --add for a rotation", path)
	}
	return err
}

// extend appends to the file itself, which keeps its owner.
func extend(path, lines string) error {
	content, err := textfile.Read(path)
	if err == nil {
		err = new(seal.Keys).Load(strings.TrimPrefix(string(content), "\ufeff"))
	}
	if err != nil {
		return fmt.Errorf("add a key to %s: %w", path, err)
	}
	if !bytes.HasSuffix(content, []byte("\n")) {
		lines = "\n" + lines
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	if _, err = file.WriteString(lines); err != nil {
		err = errors.Join(err, file.Truncate(int64(len(content))))
	}
	return errors.Join(err, file.Sync(), file.Close())
}
