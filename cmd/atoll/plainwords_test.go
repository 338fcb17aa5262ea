package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// What people type who know other programs leads them on, in plain words.
func TestPlainCommandWords(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, filepath.Join(dir, "node.json"), "{}")
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"start"}, `unknown command "start": did you mean "serve"?`},
		{[]string{"serve", "a.yaml"}, "pass the configuration file with --config: atoll serve --config a.yaml"},
		{[]string{"status", "--data=" + dir + "/none"}, "set --data to the data folder of a node or of 'atoll dev'"},
		{[]string{"cluster", "repair", "--concurrency=-1"}, `--concurrency: "-1" is not a whole number, 0 or more`},
		{[]string{"node", "token", "create", "--ttl=x"}, `--ttl: "x" is not a duration, like`},
		{[]string{"cluster", "rebalance", "--pause", "--resume"}, "--pause and --resume can't be used together"},
		{[]string{"dev", "--data=" + dir}, "is the data folder of a single node of 'atoll serve': choose another folder"},
	} {
		_, err := runCommand(t, test.args...)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "strconv") {
			t.Errorf("%q: %v, want %s", test.args, err, test.want)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("dev has put something into a node's folder: %v, %v", entries, err)
	}
}

// Commands for accounts have the names that other programs give them. Help shows the same one for users and robots.
func TestAccountCommandNames(t *testing.T) {
	for _, line := range []string{"user add", "user create", "robot add", "robot create", "user remove", "user delete", "user rm", "robot remove", "robot delete", "robot rm"} {
		command, rest, err := newRootCommand().Find(append(strings.Fields(line), "ann"))
		if err != nil || len(rest) != 1 || command.HasSubCommands() {
			t.Errorf("%s: %v, %q", line, err, rest)
		}
		if verb := strings.Fields(line)[1]; command.Name() != "add" && command.Name() != "remove" {
			t.Errorf("help shows %s as %s", verb, command.Name())
		}
	}
}

func TestVersionFlags(t *testing.T) {
	want, err := runCommand(t, "version")
	if err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--version", "-v"} {
		if got, err := runCommand(t, flag); got != want || err != nil {
			t.Errorf("%s prints %q, %v, want %q", flag, got, err, want)
		}
	}
}
