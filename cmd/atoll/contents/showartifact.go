package contents

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// printArtifact goes on with what an artifact says, and its files.
func printArtifact(w io.Writer, table *tabwriter.Writer, image *contents.Image) error {
	a, fact := image.Artifact, cli.Facts(table)
	if a.Chart != nil {
		chartFacts(fact, a.Chart)
	}
	if m := a.Model; m != nil {
		fact("format", m.Format)
		fact("packaging", m.Packaging)
		fact("architecture", clip(m.Architecture))
		fact("parameters", clip(m.Parameters))
		fact("quantization", clip(m.Quantization))
		fact("license", clip(m.License))
	}
	if a.SBOM != nil {
		fact("format", a.SBOM.Format)
		fact("packages", strconv.Itoa(a.SBOM.Total))
	}
	for _, platform := range image.Platforms {
		for _, s := range platform.Statements {
			fact("predicate", clip(s.PredicateType))
			fact("says it is about", strings.Join(s.Subjects, ", "))
			fact("says it is from", clip(s.Signer))
		}
	}
	texts(fact, "annotation", image.Annotations)
	for _, problem := range a.Problems {
		fact("problem", problem)
	}
	fmt.Fprintln(table, "\nFILE\tSIZE\tDIGEST")
	for _, file := range a.Files {
		fmt.Fprintln(table, cli.Row(clip(file.Name), input.FormatBytes(file.Bytes), file.Digest))
	}
	if a.MoreFiles > 0 {
		fmt.Fprintf(table, "and %d more\n", a.MoreFiles)
	}
	if a.SBOM != nil {
		listPackages(table, a.SBOM)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, file := range a.Files {
		printSaid(w, file)
	}
	return nil
}

func chartFacts(fact func(name, value string), chart *contents.Chart) {
	fact("chart", clip(chart.Name))
	fact("version", clip(chart.Version))
	fact("app version", clip(chart.AppVersion))
	fact("description", clip(chart.Description))
	fact("kubernetes", clip(chart.KubeVersion))
	if chart.Deprecated {
		fact("deprecated", "yes")
	}
	for _, needed := range chart.Dependencies {
		fact("dependency", clip(strings.TrimSpace(needed.Name+" "+needed.Version)))
	}
}

func listPackages(table io.Writer, sbom *contents.ArtifactSBOM) {
	fmt.Fprintln(table, "\nPACKAGE\tVERSION\tLICENSE")
	for _, p := range sbom.Packages {
		fmt.Fprintln(table, cli.Row(clip(p.Name), cli.Dash(clip(p.Version)), cli.Dash(clip(p.License))))
	}
	if more := sbom.Matching - len(sbom.Packages); more > 0 {
		fmt.Fprintf(table, "and %d more: --package finds them\n", more)
	}
}

// printSaid prints the predicate of an attestation.
func printSaid(w io.Writer, file contents.ArtifactFile) {
	if file.Says == "" {
		return
	}
	fmt.Fprintf(w, "\n%s says:\n", file.SaveAs)
	for line := range strings.SplitSeq(file.Says, "\n") {
		fmt.Fprintln(w, cli.Row("  "+line))
	}
}
