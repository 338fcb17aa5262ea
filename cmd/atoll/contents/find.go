package contents

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/packages"
)

// maxMatchesPage is the largest page that the API has.
const maxMatchesPage = 1000

// advisoryID matches ids like CVE-2024-3094, RHSA-2024:1234 or openSUSE-SU-2024:1. The two usual kinds may be in lower case.
var advisoryID = regexp.MustCompile(`^((?i:cve-\d|ghsa-)|[a-z]*[A-Z]{2,}\d*-[A-Z-]*\d)[^@]*$`)

// NewFindCommand returns the command 'atoll security find'.
func NewFindCommand() *cobra.Command {
	var wanted, vulnerability string
	var limit int
	cmd := &cobra.Command{
		Use:   "find ID|NAME[@VERSION]",
		Short: "Find the images that have a package or a vulnerability",
		Long: `Find images among all that you may pull, those that were pulled last first.

NAME is that of a package, of its source package, or of a Maven artifact, in any case.
VERSION may be a beginning: 3.0 finds 3.0.1 and 3.0.11, and 3.0.1 finds 3.0.1-2.
ID is a CVE, or the id of an advisory, in capitals. --package and --vulnerability say which is meant.
The last line says how many images were not examined. They may have it, too.`,
		Example: "  atoll security find CVE-2024-3094\n  atoll security find openssl@3.0.1\n  atoll security find --package log4j-core --limit 0 --json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 0 {
				return errors.New("--limit is negative: give 0 for all images")
			}
			switch isArgument := len(args) == 1 && wanted == "" && vulnerability == ""; {
			case isArgument && advisoryID.MatchString(args[0]):
				vulnerability = args[0]
			case isArgument:
				wanted = args[0]
			case len(args) == 1 || (wanted == "") == (vulnerability == ""):
				return errors.New("say what to find: either --package NAME[@VERSION] or --vulnerability ID, or one argument like CVE-2024-3094")
			}
			if vulnerability != "" {
				return findVulnerability(cmd, vulnerability, limit)
			}
			found, err := findPackage(cmd, wanted, limit)
			if err != nil {
				return err
			}
			return cli.Print(cmd, found, func(w io.Writer) error { return printMatches(w, wanted, found) })
		},
	}
	cmd.Flags().StringVar(&wanted, "package", "", "the package, as `NAME[@VERSION]`")
	cmd.Flags().StringVar(&vulnerability, "vulnerability", "", "the vulnerability with this `ID`")
	cmd.Flags().IntVar(&limit, "limit", 100, "show at most this many images; 0 for all")
	return cli.ForCluster(cmd)
}

// acceptsPartial is false for JSON that may end before the last page: scripts take its numbers for those of all images.
func acceptsPartial(cmd *cobra.Command, limit int) bool { return limit == 0 || !cli.WantsJSON(cmd) }

// findPackage gathers pages until there are enough images.
func findPackage(cmd *cobra.Command, wanted string, limit int) (*packages.Matches, error) {
	all := &packages.Matches{Items: []packages.Match{}}
	for {
		size := maxMatchesPage
		if limit > 0 {
			size = min(size, limit-len(all.Items))
		}
		in := packages.FindPackageInput{Package: wanted, Partial: acceptsPartial(cmd, limit), Limit: size, After: all.Next}
		page, err := cli.RunLong(cmd, packages.FindPackage, in)
		if err != nil {
			return nil, err
		}
		all.Items, all.Next, all.Coverage = append(all.Items, page.Items...), page.Next, page.Coverage
		if all.Next == "" || limit > 0 && len(all.Items) >= limit {
			return all, nil
		}
	}
}

func printMatches(w io.Writer, wanted string, found *packages.Matches) error {
	table := cli.NewTable(w)
	if len(found.Items) == 0 {
		fmt.Fprintln(table, "no examined image has", cli.OneLine(wanted))
	} else {
		fmt.Fprintln(table, cli.Row("IMAGE", "PLATFORM", "PULLED", "PACKAGE", "VERSION", "FOUND IN"))
	}
	for _, match := range found.Items {
		for _, p := range match.Packages {
			fmt.Fprintln(table, cli.Row(foundName(match.Image), cli.Dash(match.Platform), pulledDate(match.Image), p.Name, p.FullVersion(), p.Path))
		}
		if match.Omitted > 0 {
			fmt.Fprintln(table, cli.Row(foundName(match.Image), cli.Dash(match.Platform), pulledDate(match.Image), fmt.Sprint("and ", match.Omitted, " more"), "-", "-"))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, match := range found.Items {
		printPlaces(w, match.Image)
	}
	if found.Next != "" {
		fmt.Fprintln(w, "more images may have it: --limit 0 shows all")
	}
	printCoverage(w, found.Coverage)
	return nil
}

// foundName names an image as other commands take it, with its further tags after commas.
func foundName(image packages.Image) string {
	if len(image.Tags) == 0 {
		return image.Repository + "@" + shortDigest(image.Digest)
	}
	return clip(image.Repository + ":" + strings.Join(image.Tags, ", "))
}

func printPlaces(w io.Writer, image packages.Image) {
	if len(image.Running) > 0 {
		fmt.Fprintln(w, cli.OneLine(strings.TrimSpace(foundName(image)+" "+image.Platform)+" runs at "+strings.Join(image.Running, ", ")))
	}
}

func pulledDate(image packages.Image) string {
	if image.Pulled.IsZero() {
		return "never"
	}
	return date(&image.Pulled)
}

// printCoverage says how many images a search has looked into.
func printCoverage(w io.Writer, c packages.Coverage) {
	fmt.Fprintf(w, "%s examined, %d waiting, %d not examined\n", cli.Count(c.Examined, "image"), c.Waiting, c.NotExamined)
	if c.Incomplete {
		fmt.Fprintln(w, "further images were not searched yet")
	}
	if c.Off {
		fmt.Fprintln(w, "this cluster reads no layers: an operator can turn that on with 'atoll cluster settings set inventory true'")
	}
}
