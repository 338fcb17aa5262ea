package moving

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor"
)

// compareHarbor fails unless the sites agree.
func (f *importFlags) compareHarbor(cmd *cobra.Command) error {
	options, err := f.harbor.readOptions(cmd)
	if err != nil {
		return err
	}
	storage, err := f.harbor.openStorage()
	if err != nil {
		return err
	}
	client, err := f.connectHarbor(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	comparison, err := client.Compare(cmd.Context(), harbor.Cluster{Data: f.data}, options, storage)
	if err != nil {
		return fmt.Errorf("the comparison has stopped, so it is not known whether the sites agree: %w", err)
	}
	return cli.Print(cmd, comparison, func(w io.Writer) error { return printComparison(w, comparison) })
}

// printComparison prints each remedy once, below its differences.
func printComparison(w io.Writer, comparison *harbor.Comparison) error {
	for _, note := range comparison.Notes {
		fmt.Fprintf(w, "%-13s  %s\n", "note", note)
	}
	differences := slices.Clone(comparison.Differences)
	slices.SortStableFunc(differences, func(a, b harbor.Difference) int { return strings.Compare(a.Remedy, b.Remedy) })
	for i, difference := range differences {
		fmt.Fprintf(w, "%-13s  %s: %s\n", difference.Kind, difference.About, difference.Text)
		if i+1 == len(differences) || differences[i+1].Remedy != difference.Remedy {
			fmt.Fprintf(w, "%-13s  %s\n", "  remedy", difference.Remedy)
		}
	}
	if !comparison.Agree {
		return fmt.Errorf("%s between the sites: follow the remedies, and compare again before the name moves", cli.Count(len(differences), "difference"))
	}
	_, err := fmt.Fprintf(w, "the sites agree in %s, %s and %s\n",
		cli.Count(comparison.Projects, "project"), cli.Count(comparison.Tags, "tag"), cli.Count(comparison.Manifests, "manifest"))
	return err
}
