package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestHelpBeginsWithAFewCommandsThatExist(t *testing.T) {
	var help strings.Builder
	if err := run(t.Context(), []string{"--help"}, &help, &help); err != nil {
		t.Fatal(err)
	}
	beginning, _, _ := strings.Cut(help.String(), "Usage:")
	named := regexp.MustCompile(`(?m)^  atoll (.+?)  `).FindAllStringSubmatch(beginning, -1)
	if len(named) == 0 || len(named) > 8 {
		t.Fatalf("the help begins with %d commands:\n%s", len(named), beginning)
	}
	for _, match := range named {
		command, _, err := newRootCommand().Find(strings.Fields(match[1]))
		if err != nil || command.CommandPath() != "atoll "+match[1] {
			t.Errorf("the help names 'atoll %s', which is no command", match[1])
		}
	}
}
