package projects

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata/policy"
)

func newListCommand() *cobra.Command {
	var mine bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the projects in which you have a permission", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"NAME", "VISIBILITY", "YOUR ROLE", "SIZE", "DESCRIPTION"}
			in := projects.ListProjectsInput{Mine: mine}
			return cli.PrintList(cmd, projects.ListProjects, in, columns, func(p projects.ProjectSummary) []string {
				return []string{p.Name, p.Visibility, cli.Dash(p.Role), cli.Dash(describeSize(p.Usage)), p.Description}
			})
		},
	}
	cmd.Flags().BoolVar(&mine, "mine", false, "only those in which you are a member")
	return cli.ForCluster(cmd)
}

func describeSize(u *projects.ProjectUsage) string {
	switch {
	case u == nil:
		return ""
	case u.QuotaBytes > 0:
		return policy.FormatBytes(u.Bytes) + " of " + policy.FormatBytes(u.QuotaBytes)
	}
	return policy.FormatBytes(u.Bytes)
}

func newShowCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "show NAME", Short: "Show a project's usage, members and rules, and which rules of the policy reach into it",
		Example: "  atoll project show payments", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := cli.Run(cmd, projects.GetProject, projects.Named{Name: args[0]})
			if err != nil {
				return err
			}
			shown := ShownProject{Project: p}
			// The project is worth showing without the totals.
			totals, err := cli.Run(cmd, vulnerabilities.GetVulnerabilityTotals, vulnerabilities.GetVulnerabilityTotalsInput{Project: p.Name})
			if err == nil && totals.Coverage.Feed != nil {
				shown.Vulnerabilities = totals
			}
			return cli.Print(cmd, shown, func(w io.Writer) error { return printProject(w, shown) })
		},
	})
}

// ShownProject has the totals of vulnerabilities if the cluster has advisories.
type ShownProject struct {
	*projects.Project
	Vulnerabilities *vulnerabilities.Totals `json:"vulnerabilities,omitempty"`
}

func printProject(w io.Writer, p ShownProject) error {
	table := cli.NewTable(w)
	row := cli.Facts(table)
	row("project", p.Name)
	row("description", p.Description)
	row("visibility", p.Visibility)
	row("your role", p.Role)
	row("size", describeSize(p.Usage))
	if u := p.Usage; u != nil && u.QuotaTags > 0 {
		row("tags", fmt.Sprintf("%d of %d", u.Tags, u.QuotaTags))
	} else if u != nil {
		row("tags", fmt.Sprint(u.Tags))
	}
	if totals := p.Vulnerabilities; totals != nil {
		row("vulnerabilities", totals.String())
	}
	if !p.Created.IsZero() {
		row("created", strings.TrimSuffix(p.Created.Local().Format(time.DateTime)+" by "+p.CreatedBy, " by "))
	}
	if p.SelfService {
		row("self-service", "a user has chosen the name, and no operator has adopted it")
	}
	if err := table.Flush(); err != nil {
		return err
	}
	var members []string
	for _, member := range p.Members {
		line := fmt.Sprintf("%-10s  %s", member.Role, member.Subject)
		if slices.Contains(p.UnknownMembers, member.Subject) {
			line += " (no such account)"
		}
		members = append(members, line)
	}
	rules := strings.FieldsFunc(p.Rules, func(r rune) bool { return r == '\n' || r == '\r' })
	for _, section := range []struct {
		title string
		lines []string
	}{{"Members:", members}, {reachingTitle, reachingLines(p.Project)}, {"Rules:", rules}, {"To mend:", p.Troubles}} {
		if err := printList(w, section.title, section.lines); err != nil {
			return err
		}
	}
	return nil
}

const reachingTitle = "The policy also gives access:"

func reachingLines(p *projects.Project) (lines []string) {
	for _, rule := range p.Reaching {
		lines = append(lines, rule.String())
	}
	return lines
}

// printList prints lines below a title, unless there are none.
func printList(w io.Writer, title string, lines []string) error {
	if len(lines) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(w, "\n%s\n%s", title, indented(lines))
	return err
}

func indented(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString("  " + cli.OneLine(line) + "\n")
	}
	return text.String()
}

// printAnswer says what has changed in a project. With reach, it names the rules of the policy that reach into it.
func printAnswer(cmd *cobra.Command, done string, answer *projects.ProjectAnswer, reach bool) error {
	return cli.Print(cmd, answer, func(w io.Writer) error {
		if len(answer.Changes) == 0 {
			done = "is like that already"
		}
		if _, err := fmt.Fprintf(w, "project %s %s\n%s", answer.Project.Name, done, indented(answer.Changes)); err != nil {
			return err
		}
		cli.PrintWarnings(cmd.ErrOrStderr(), answer.Warnings)
		if !reach {
			return nil
		}
		return printList(w, reachingTitle, reachingLines(answer.Project))
	})
}
