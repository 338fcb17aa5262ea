package wording

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestSentence(t *testing.T) {
	for message, want := range map[string]string{
		"node n2 is empty: 'atoll node remove n2' takes it out of the cluster": "Node n2 is empty: you can remove it now",
		`there is no user "x": 'atoll user list' shows them all`:               `There is no user "x"`,
		"node n2 was seen 1h0m8s ago, not 5m0s":                                "Node n2 was seen 1 hour 8 seconds ago, not 5 minutes",
		"n2 does not answer":                                                   "n2 does not answer",
		"user:ann has no right to push":                                        "Ann has no right to push",
		"can't drain node n1":                                                  "Can't drain node n1",
		"":                                                                     "",
		"élan":                                                                 "Élan",
		"Already fine":                                                         "Already fine",
		"12 blobs lack shards":                                                 "12 blobs lack shards",
		"<b>":                                                                  "<b>",
		"\xff\xfe":                                                             "\xff\xfe",
		"'atoll cluster ca status' shows progress": "'atoll cluster ca status' shows progress",
	} {
		if got := Sentence(message); got != want {
			t.Errorf("%q: %q, want %q", message, got, want)
		}
	}
}

// commandsWithoutPage do what no page does, or answer what no form asks.
var commandsWithoutPage = regexp.MustCompile(`'atoll (cluster |node )?(backup keygen|standby follow|standby rescue %q --force|ca status|config check|upgrade check|recover|refill --from|refuse|rescue|restore --resume|continue|rebalance|certs|status|token create|login|robot rotate|user passwd|robot'|user'|%s'|$)`)

// TestPagesNameNoCommands reads what operators can be told, and looks for commands that have a page.
func TestPagesNameNoCommands(t *testing.T) {
	found := 0
	for _, folder := range []string{"operator", "operator/access", "space", "upgrade", "internal/standby", "../gateway/api/projects"} {
		files, err := filepath.Glob("../../../node/" + folder + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			for _, message := range textsOf(t, file) {
				if !strings.Contains(message, "'atoll ") || commandsWithoutPage.MatchString(message) {
					continue
				}
				found++
				if got := Sentence(strings.ReplaceAll(message, "%s", "n1")); strings.Contains(got, "'atoll ") {
					t.Errorf("a page would say: %s", got)
				}
			}
		}
	}
	if found < 10 {
		t.Errorf("only %d messages with commands were found", found)
	}
}

// textsOf returns all texts in a file of Go.
func textsOf(t *testing.T, file string) (texts []string) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, err := strconv.Unquote(literal.Value)
			if err != nil {
				t.Fatal(err)
			}
			texts = append(texts, text)
		}
		return true
	})
	return texts
}
