package contents

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// waitingPause is the time between two questions about an image that waits to be read.
const waitingPause = 250 * time.Millisecond

func newImagePackagesCommand() *cobra.Command {
	var platform, sbom string
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "packages IMAGE",
		Short: "List the packages in an image, or write its SBOM",
		Long: `List the packages of one of an image's platforms, each with the layer that brought it.
Layers that could not be read are named, with the reason. With --sbom, write the list as
SPDX 2.3 or CycloneDX 1.6 in JSON.`,
		Example: "  atoll image packages team/app:1.2\n  atoll image packages team/app:1.2 --platform linux/arm64 --sbom spdx > app.spdx.json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.NotBoth(cmd, "json", "sbom"); err != nil {
				return err
			}
			if cmd.Flags().Changed("sbom") && sbom != "spdx" && sbom != "cyclonedx" {
				return fmt.Errorf("--sbom: %q is not spdx or cyclonedx", sbom)
			}
			ref, err := resolve(cmd, args[0], reference.ToLook)
			if err != nil {
				return err
			}
			name, named := nameOf(ref)
			listing, err := awaitPackages(cmd, packages.OfPlatform{Repository: ref.Repository, Reference: named, Platform: platform}, wait)
			switch {
			case err != nil:
				return fmt.Errorf("list the packages of %s: %w", name, err)
			case sbom != "":
				return writeSBOM(cmd, listing, sbom)
			}
			return cli.Print(cmd, listing, func(w io.Writer) error { return printPackages(w, name, listing) })
		},
	}
	cmd.Flags().StringVar(&platform, "platform", "", "one of an index's platforms, like linux/arm64; by default linux/amd64, or else the first")
	cmd.Flags().StringVar(&sbom, "sbom", "", "write an SBOM in this `format`: spdx or cyclonedx")
	cmd.Flags().DurationVar(&wait, "wait", 30*time.Second, "how long to wait for layers that have not been read yet")
	return cli.WithJSON(cmd)
}

// awaitPackages asks for an image's packages until no layer waits, or the time is over.
func awaitPackages(cmd *cobra.Command, image packages.OfPlatform, wait time.Duration) (*packages.Listing, error) {
	for end := time.Now().Add(wait); ; {
		listing, err := cli.Run(cmd, packages.GetPackages, image)
		if err != nil || !time.Now().Before(end) || !slices.ContainsFunc(listing.Layers, func(l packages.Layer) bool { return l.State == packages.Waiting }) {
			return listing, err
		}
		if err := loop.Sleep(cmd.Context(), waitingPause); err != nil {
			return nil, err
		}
	}
}

func writeSBOM(cmd *cobra.Command, listing *packages.Listing, format string) error {
	in := packages.GetSBOMInput{Repository: listing.Repository, Reference: listing.Digest, Format: format}
	document, err := cli.Run(cmd, packages.GetSBOM, in)
	if err != nil {
		return fmt.Errorf("write the SBOM of %s@%s: %w", listing.Repository, listing.Digest, err)
	}
	if listing.State != packages.Examined {
		fmt.Fprintln(cmd.ErrOrStderr(), "atoll: the SBOM is incomplete:", cli.OneLine(listing.Reason))
	}
	return cli.PrintJSON(cmd.OutOrStdout(), document)
}

func printPackages(w io.Writer, name string, listing *packages.Listing) error {
	numbers := map[string]int{}
	for i, layer := range slices.Backward(listing.Layers) {
		numbers[layer.Digest] = i + 1
	}
	table := cli.NewTable(w)
	if len(listing.Packages) > 0 {
		fmt.Fprintln(table, cli.Row("NAME", "VERSION", "TYPE", "LAYER", "FOUND IN"))
		for _, p := range listing.Packages {
			place := p.Path
			if p.Owner != "" {
				place += " (of " + p.Owner + ")"
			}
			fmt.Fprintln(table, cli.Row(p.Name, cli.Dash(p.FullVersion()), string(p.Type), fmt.Sprint(numbers[p.Layer]), place))
		}
		fmt.Fprintln(table)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	about := []string{name, listing.Platform}
	if system := listing.System; system != nil {
		about = append(about, cmp.Or(system.Name, system.ID))
	}
	about = slices.DeleteFunc(about, func(text string) bool { return text == "" })
	fmt.Fprintf(w, "%s: %s, %s\n", cli.OneLine(strings.Join(about, ", ")), cli.Count(len(listing.Packages), "package"), listing.State)
	printGaps(w, listing)
	return nil
}

// printGaps says what a list of packages does not cover.
func printGaps(w io.Writer, listing *packages.Listing) {
	if len(listing.Layers) == 0 && listing.Reason != "" {
		fmt.Fprintln(w, cli.OneLine(listing.Reason))
	}
	for i, layer := range listing.Layers {
		if layer.State != packages.Examined {
			fmt.Fprintf(w, "layer %d (%s) is %s: %s\n", i+1, layer.Digest, layer.State, cli.OneLine(layer.Reason))
		}
	}
	for _, file := range listing.Unread {
		fmt.Fprintln(w, cli.OneLine(file.Path+" was not read: "+file.Reason))
	}
	for _, file := range listing.Unidentified {
		fmt.Fprintln(w, cli.OneLine(file.Path+" is an unidentified "+file.Kind))
	}
	var others []string
	for _, platform := range listing.Platforms {
		if platform.Digest != listing.Digest {
			others = append(others, platform.Label())
		}
	}
	if len(others) > 0 {
		fmt.Fprintln(w, "--platform shows the others:", cli.OneLine(strings.Join(others, ", ")))
	}
}

// printChangedPackages adds the rows about packages to the comparison of two images.
func printChangedPackages(table io.Writer, changes *packages.Changes) {
	if changes == nil {
		return
	}
	for _, change := range changes.Items {
		sign, versions := "~", strings.Join(change.From, ", ")+" -> "+strings.Join(change.To, ", ")
		switch {
		case len(change.From) == 0:
			sign, versions = "+", strings.Join(change.To, ", ")
		case len(change.To) == 0:
			sign, versions = "-", strings.Join(change.From, ", ")
		}
		fmt.Fprintln(table, cli.Row(sign, string(change.Type)+" "+change.Name, clip(versions)))
	}
	if changes.Omitted > 0 {
		fmt.Fprintln(table, cli.Row("~", "packages", fmt.Sprint("and ", changes.Omitted, " more")))
	}
	if changes.State != packages.Examined {
		fmt.Fprintln(table, cli.Row("?", "packages", string(changes.State)+": "+changes.Reason))
	}
}
