package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// maxSetupLines is how long a set-up may be, for all of its commands.
const maxSetupLines = 10

// fenced finds the blocks of one language in a page.
func fenced(page, language string) (blocks []string) {
	for _, part := range strings.Split(page, "\n```"+language+"\n")[1:] {
		block, _, _ := strings.Cut(part, "\n```")
		blocks = append(blocks, block)
	}
	return blocks
}

// commandLines are the commands of a block of shell, with lines that go on in the next
// one put together.
func commandLines(block string) []string {
	return strings.Split(strings.ReplaceAll(block, "\\\n", " "), "\n")
}

// redirection is what a shell takes out of a command line. There are no quotes.
var redirection = regexp.MustCompile(`\s[<>]\s*\S+`)

// checkCommand says what is wrong with a command line of atoll, if anything.
func checkCommand(line string) error {
	args := strings.Fields(redirection.ReplaceAllString(line, ""))
	command, rest, err := newRootCommand().Find(args[1:])
	if err != nil {
		return err
	}
	if !command.HasParent() || isGroup(command) {
		return fmt.Errorf("%q is not a whole command", line)
	}
	if err := command.ParseFlags(rest); err != nil {
		return err
	}
	return command.ValidateArgs(command.Flags().Args())
}

// TestSecurityCommands: every command line of atoll in the pages on security and in README.md
// is one that this program takes.
func TestSecurityCommands(t *testing.T) {
	for page, least := range map[string]int{"docs/tls.md": 17, "docs/keys.md": 12, "docs/seal.md": 6, ".github/SECURITY.md": 1, "README.md": 4} {
		content := filetest.Read(t, filepath.Join("..", "..", page))
		checked := 0
		for _, block := range fenced(content, "sh") {
			for _, line := range commandLines(strings.ReplaceAll(block, " && ", "\n")) {
				line, _, _ = strings.Cut(line, " #")
				if !strings.HasPrefix(line, "atoll ") {
					continue
				}
				checked++
				if err := checkCommand(line); err != nil {
					t.Errorf("%s: %s: %v", page, line, err)
				}
			}
		}
		if checked < least {
			t.Errorf("%s: %d command lines were found, there should be %d: is the form another one?", page, checked, least)
		}
	}
	for _, line := range []string{"atoll sevre", "atoll serve --no-such-flag", "atoll user", "atoll user add", "atoll node token revoke", "atoll robot create a b"} {
		if checkCommand(line) == nil {
			t.Errorf("%q is taken for a command", line)
		}
	}
}

// TestSecuritySettings: every configuration in docs/tls.md is one that a node
// starts with, as far as that can be said without its files.
func TestSecuritySettings(t *testing.T) {
	page := manualPage(t, "tls.md")
	blocks := fenced(page, "yaml")
	if len(blocks) < 3 {
		t.Fatalf("%d configurations", len(blocks))
	}
	for _, block := range blocks {
		file := filetest.Temp(t, "{name: n1, data: /data, bootstrap: true}\n---\n"+block)
		wantValidSettings(t, block, "--config="+file)
	}
	// Serve's command lines are whole, too.
	for _, block := range fenced(page, "sh") {
		for _, line := range commandLines(block) {
			args, serves := strings.CutPrefix(line, "atoll serve ")
			if !serves || strings.Contains(line, "--config") {
				continue
			}
			wantValidSettings(t, line, strings.Fields(args)...)
		}
	}
}

// TestSetupsAreShort: nobody reads more than ten lines to get from nothing to a set-up.
func TestSetupsAreShort(t *testing.T) {
	content := filetest.Read(t, filepath.Join("..", "..", "docs", "tls.md"))
	for _, section := range strings.Split(content, "\n## ")[1:] {
		title, _, _ := strings.Cut(section, "\n")
		lines := 0
		for _, block := range fenced(section, "sh") {
			if !strings.HasPrefix(block, "# on ") { // those change a running cluster, and cmd/release runs them
				lines += strings.Count(block, "\n") + 1
			}
		}
		if lines > maxSetupLines {
			t.Errorf("%s: %d lines of commands", title, lines)
		}
	}
}

// TestStrictCheckAsksForThePagesSettings: the example of docs/security.md passes, and does not without any one of its lines.
func TestStrictCheckAsksForThePagesSettings(t *testing.T) {
	page := filetest.Read(t, filepath.Join("..", "..", "docs", "security.md"))
	example := fenced(page, "yaml")[0]
	shortfalls := func(text string) []error {
		file := filepath.Join(t.TempDir(), "atoll.yaml")
		flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
		config.AddFlags(flags)
		writeErr := os.WriteFile(file, []byte(text), 0o600)
		cfg, err := config.Load(flags, []string{config.Variable + "=" + file})
		if err := errors.Join(writeErr, err); err != nil {
			t.Fatal(err)
		}
		return cfg.Shortfalls()
	}
	if found := shortfalls(example); len(found) > 0 {
		t.Errorf("the example falls short: %v", found)
	}
	for line := range strings.Lines(example) {
		key, _, _ := strings.Cut(line, ":")
		if found := shortfalls(strings.Replace(example, line, "", 1)); len(found) != 1 || !strings.HasPrefix(found[0].Error(), key+":") {
			t.Errorf("without %s, the check finds %v", key, found)
		}
	}
}

// wantValidSettings fails unless 'atoll serve' accepts some arguments. shown is what the manual has.
func wantValidSettings(t *testing.T, shown string, args ...string) {
	t.Helper()
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	config.AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(flags, nil)
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		t.Errorf("%v\n%s", err, shown)
	}
}
