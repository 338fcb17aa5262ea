package contents

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// maxRefusedNamed bounds the tags that the warning after a list names.
const maxRefusedNamed = 5

// printTags prints a list of tags, and says which can't be pulled. Scripts get their columns unchanged, and only the warning.
func printTags(cmd *cobra.Command, in contents.ListTagsInput, columns []string, row func(contents.Tag) []string) error {
	var refused, broken, withdrawn []string
	marksRows := isForPeople(cmd)
	err := cli.PrintList(cmd, contents.ListTags, in, columns, func(tag contents.Tag) []string {
		name := tag.Name
		if tag.Refusal != nil {
			marked := fmt.Sprintf("%s (%s)", tag.Name, tag.Refusal.Words())
			refused = append(refused, marked)
			if marksRows {
				tag.Name = marked
			}
		}
		if tag.Broken {
			broken = append(broken, tag.Name)
			if marksRows {
				tag.Name += " (broken)"
			}
		}
		if tag.Withdrawn {
			withdrawn = append(withdrawn, name)
			if marksRows {
				tag.Name += " (withdrawn)"
			}
		}
		return row(tag)
	})
	if len(withdrawn) > 0 {
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"the source has withdrawn " + brief.Join(withdrawn, maxRefusedNamed, ", ") + ": see 'atoll upstream withdrawn'"})
	}
	if len(broken) > 0 {
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"a layer or a platform is lost in " + brief.Join(broken, maxRefusedNamed, ", ") + ": push that again"})
	}
	if len(refused) > 0 {
		named := strings.Join(brief.List(refused, maxRefusedNamed, "and %d more"), ", ")
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"bans or gates hold back " + named + ": 'atoll gate check' says why"})
	}
	return err
}

// isForPeople reports whether a command prints text on a terminal.
func isForPeople(cmd *cobra.Command) bool {
	return tty.Is(cmd.OutOrStdout()) && !cli.WantsJSON(cmd)
}
