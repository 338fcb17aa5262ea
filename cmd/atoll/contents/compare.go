package contents

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

func newImageCompareCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:   "compare IMAGE IMAGE",
		Short: "Show how two images differ: layers, config and packages",
		Long: `Show how the second image differs from the first, platform by platform: which layers,
values of the config and packages were added, removed or changed.`,
		Example: "  atoll image compare team/app:1.1 team/app:1.2",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := resolve(cmd, args[0], reference.ToLook)
			if err != nil {
				return err
			}
			to, err := resolve(cmd, args[1], reference.ToLook)
			if err != nil {
				return err
			}
			fromName, fromNamed := nameOf(from)
			toName, toNamed := nameOf(to)
			in := contents.CompareImagesInput{Repository: to.Repository, To: toNamed, FromRepository: from.Repository, From: fromNamed}
			d, err := cli.Run(cmd, contents.CompareImages, in)
			if err != nil {
				return fmt.Errorf("compare %s with %s: %w", fromName, toName, err)
			}
			return cli.Print(cmd, d, func(w io.Writer) error { return printDifference(w, fromName, toName, d) })
		},
	})
}

// printDifference prints how two images differ as text.
func printDifference(w io.Writer, from, to string, d *contents.Difference) error {
	table := cli.NewTable(w)
	fmt.Fprintln(table, cli.Row("from", from, input.FormatBytes(d.From.Bytes), d.From.Digest))
	fmt.Fprintln(table, cli.Row("to", to, input.FormatBytes(d.To.Bytes), d.To.Digest))
	if err := table.Flush(); err != nil {
		return err
	}
	if d.From.Digest == d.To.Digest {
		_, err := fmt.Fprintln(w, "they are the same image")
		return err
	}
	for _, part := range []struct {
		does  string
		names []string
	}{{"only in the first", d.Removed}, {"only in the second", d.Added}} {
		if len(part.names) > 0 {
			fmt.Fprintf(w, "%s: %s\n", part.does, cli.OneLine(strings.Join(part.names, ", ")))
		}
	}
	for i := range d.Platforms {
		if err := printPlatformDifference(w, &d.Platforms[i]); err != nil {
			return err
		}
	}
	return nil
}

func printPlatformDifference(w io.Writer, d *contents.PlatformDifference) error {
	fmt.Fprintf(w, "\n%s: %d layers in common (%s), %d added (%s), %d removed\n", cli.OneLine(cmp.Or(d.Name, "image")),
		len(d.Common), input.FormatBytes(d.CommonBytes), len(d.Added), input.FormatBytes(d.AddedBytes), len(d.Removed))
	table := cli.NewTable(w)
	for _, side := range []struct {
		sign   string
		layers []contents.Layer
	}{{"-", d.Removed}, {"+", d.Added}} {
		for _, layer := range side.layers {
			fmt.Fprintln(table, cli.Row(side.sign, "layer "+shortDigest(layer.Digest), strings.TrimSpace(input.FormatBytes(layer.Bytes)+"  "+clip(layer.Command))))
		}
	}
	for _, change := range d.Config {
		what := strings.TrimSpace(change.Field + " " + change.Name)
		if change.From != nil {
			fmt.Fprintln(table, cli.Row("-", what, clip(*change.From)))
		}
		if change.To != nil {
			fmt.Fprintln(table, cli.Row("+", what, clip(*change.To)))
		}
	}
	printChangedPackages(table, d.Packages)
	if d.Problem != "" {
		fmt.Fprintln(table, cli.Row("?", "problem", d.Problem))
	}
	return table.Flush()
}
