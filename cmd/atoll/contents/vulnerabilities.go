package contents

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// updatesPrinted is how many updates follow the findings. JSON has all.
const updatesPrinted = 3

func newImageVulnerabilitiesCommand() *cobra.Command {
	var platform string
	cmd := &cobra.Command{
		Use: "vulnerabilities IMAGE", Short: "List the known vulnerabilities of an image's packages",
		Long: `List the known vulnerabilities of an image's packages, for each of its platforms, the most
severe first. The answer says how many come from the base image, and which updates end the most.
It ends with the date of the advisories, and with what they don't cover.

The command fails if the list may be incomplete, as when a layer has not been examined or no
advisories are loaded. Findings alone don't make it fail.`,
		Example: `  atoll image vulnerabilities team/app:1.2
  atoll image vulnerabilities team/app:1.2 --platform linux/arm64 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := resolve(cmd, args[0], reference.ToLook)
			if err != nil {
				return err
			}
			name, named := nameOf(ref)
			in := vulnerabilities.GetVulnerabilitiesInput{Repository: ref.Repository, Reference: named, Platform: platform}
			image, err := cli.Run(cmd, vulnerabilities.GetVulnerabilities, in)
			if err != nil {
				return fmt.Errorf("%s: %s", name, strings.TrimPrefix(err.Error(), named+": "))
			}
			return cli.Print(cmd, image, func(w io.Writer) error { return printReports(w, name, image.Platforms) })
		},
	}
	cmd.Flags().StringVar(&platform, "platform", "", "show only this `PLATFORM`, like linux/amd64")
	return cli.WithJSON(cmd)
}

func printReports(w io.Writer, name string, reports []vulnerabilities.Report) (incomplete error) {
	for i, report := range reports {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if len(reports) > 1 {
			fmt.Fprintln(w, cli.OneLine(cmp.Or(report.Platform, report.Digest))+":")
		}
		if err := printReport(w, report); err != nil {
			return err
		}
		if report.State != vulnerabilities.Complete && incomplete == nil {
			incomplete = fmt.Errorf("%s may have vulnerabilities that are not listed: %s", name, cli.OneLine(report.Reason))
		}
	}
	return incomplete
}

func printReport(w io.Writer, r vulnerabilities.Report) error {
	if all := slices.Concat(r.Findings, r.Suppressed); len(all) > 0 {
		table := cli.NewTable(w)
		header := []string{"ID", "SEVERITY", "PACKAGE", "VERSION", "FIXED IN", "LAYER", "FOUND IN"}
		stated := slices.ContainsFunc(all, func(f vulnerabilities.Finding) bool { return f.Statement != nil })
		if stated {
			header = append(header, "STATEMENT")
		}
		fmt.Fprintln(table, cli.Row(header...))
		for _, f := range all {
			_, layer, _ := strings.Cut(f.Layer, ":")
			cells := []string{f.ID, string(f.Severity), f.Package, f.Version, cli.Dash(f.FixedIn()), layer[:min(len(layer), 12)], f.Path}
			if stated {
				cells = append(cells, cli.Dash(f.Stated()))
			}
			fmt.Fprintln(table, cli.Row(cells...))
		}
		fmt.Fprintln(table)
		if err := table.Flush(); err != nil {
			return err
		}
	}
	if r.Base != nil {
		fmt.Fprintln(w, cli.OneLine(r.Base.String()+"."))
	}
	for _, update := range r.Updates[:min(len(r.Updates), updatesPrinted)] {
		fmt.Fprintln(w, cli.OneLine("Updating "+update.String()+"."))
	}
	if r.Feed != nil {
		fmt.Fprintln(w, r.Summary())
	}
	for _, gap := range r.NotCovered {
		fmt.Fprintln(w, cli.OneLine("Not scanned: "+gap.String()+"."))
	}
	for _, note := range r.Notes {
		fmt.Fprintln(w, cli.OneLine("Note: "+note+"."))
	}
	return nil
}
