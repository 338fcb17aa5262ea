package web

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestRemediesNameTheirPages(t *testing.T) {
	for message, want := range map[string]string{
		"n2 is empty: 'atoll node remove n2' takes it out": `n2 is empty: <code>atoll node remove n2</code> (or the page Nodes) takes it out`,
		"run 'atoll cluster refill --from <DIR>'":          "Run <code>atoll cluster refill --from &lt;DIR&gt;</code>",
		"<b> (docs/later.md), 'atoll '":                    "&lt;b&gt; (docs/later.md), <code>atoll </code>",
	} {
		if got, err := showMessage(message); err != nil || string(got) != want {
			t.Errorf("%q: %s, want %s", message, got, want)
		}
	}
	reference := filetest.Read(t, "../../docs/commands.md")
	for command, page := range pagesOfCommands {
		name, _, _ := strings.Cut(command, " --")
		if !strings.Contains(reference, "# atoll "+name+"\n") || page != "" && titleOf(page) == "" {
			t.Errorf("there is no command %q, or no page %q", name, page)
		}
	}
}
