package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// everyCommand returns the commands below one.
func everyCommand(parent *cobra.Command) (all []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		all = append(all, cmd)
		all = append(all, everyCommand(cmd)...)
	}
	return all
}

// isGroup reports whether a command takes any argument for the name of another one.
func isGroup(cmd *cobra.Command) bool {
	const many = 4
	return cmd.HasSubCommands() && cmd.ValidateArgs(make([]string, many)) == nil
}

// distinctCommands returns the program without the copies that work without their group.
func distinctCommands() *cobra.Command {
	root := newRootCommand()
	for _, ungrouped := range ungroupedCommands() {
		cmd, _, _ := root.Find([]string{ungrouped.Name()}) // The root takes any word.
		root.RemoveCommand(cmd)
	}
	return root
}

func TestHelpListsFewCommands(t *testing.T) {
	const most = 39
	if listed := subcommands(newRootCommand()); len(listed) > most {
		t.Errorf("the help lists %d commands, and may list %d: put new ones into a group", len(listed), most)
	}
}

// The manual, the upgrade steps, the chart or the units of 0.7.0 call these without their group.
func TestSomeCommandsWorkWithoutTheirGroup(t *testing.T) {
	root := newRootCommand()
	for _, path := range []string{
		"node drain", "cluster gc", "account whoami", "cluster settings", "cluster rebalance", "image import",
		"image pull", "cluster certs", "cluster apply", "cluster recover", "cluster address",
	} {
		words := strings.Fields(path)
		grouped, _, _ := root.Find(words) // Groups take any word.
		ungrouped, _, _ := root.Find(words[1:])
		if ungrouped.Use != grouped.Use || ungrouped.Long != grouped.Long || !ungrouped.Hidden {
			t.Errorf("'atoll %s' is no hidden copy of 'atoll %s'", words[1], path)
		}
	}
}

// A flag that a command inherits from its group would be accepted, and have no effect.
func TestMixedGroupsPassOnNoFlags(t *testing.T) {
	root := newRootCommand()
	for _, path := range []string{
		"repository usage", "repository access", "repository events",
		"image copy", "image import", "image export", "image pull",
	} {
		cmd, _, _ := root.Find(strings.Fields(path)) // Groups take any word.
		if cmd.HasInheritedFlags() {
			t.Errorf("%s inherits:\n%s", cmd.CommandPath(), cmd.InheritedFlags().FlagUsages())
		}
	}
	for _, name := range []string{"policy", "security", "account", "node", "cluster", "edge"} {
		group, _, _ := root.Find([]string{name})
		if group.HasPersistentFlags() {
			t.Errorf("the commands of %s inherit:\n%s", name, group.PersistentFlags().FlagUsages())
		}
	}
}

func TestASubcommandAsFirstWordLeadsToAllItsGroups(t *testing.T) {
	root := newRootCommand()
	paths := map[string][]string{}
	for _, cmd := range everyCommand(distinctCommands()) {
		if atTop, _, _ := root.Find([]string{cmd.Name()}); atTop == root {
			paths[cmd.Name()] = append(paths[cmd.Name()], strconv.Quote(cmd.CommandPath()))
		}
	}
	if len(paths["restore"]) < 4 || len(paths["remove"]) < 10 {
		t.Fatalf("restore is in %q, and remove in %q", paths["restore"], paths["remove"])
	}
	for name, says := range paths {
		for _, line := range []string{name, name + " n1 --force"} {
			_, err := runCommand(t, strings.Fields(line)...)
			(&site{t: t}).has("atoll "+line, fmt.Sprint(err), says...)
		}
	}
}

func TestUsualWordsAreCommands(t *testing.T) {
	for typed, want := range map[string]string{
		"repo ls": "repository list", "images inspect": "image show", "tag remove": "tag delete", "tag undelete": "tag restore",
		"node rm": "node remove", "nodes ls": "node list", "project delete": "project remove", "project members rm": "project member remove",
		"robot rm": "robot remove", "edge delete": "edge remove", "repo describe": "repository describe",
		"account secret rm": "account secret revoke",
		"policy get":        "policy show", "edge tokens": "edge tokens", "delete": "delete",
	} {
		cmd, rest, err := newRootCommand().Find(strings.Fields(typed))
		if err != nil || len(rest) > 0 || cmd.CommandPath() != "atoll "+want {
			t.Errorf("'atoll %s' runs '%s', want %s", typed, cmd.CommandPath(), want)
		}
	}
}

func TestWrongCallsLeadToRightOnes(t *testing.T) {
	for line, says := range map[string][]string{
		"undelete":                        {`"atoll tag restore"`, `!"delete"`},
		"inspect":                         {`"atoll image show"`},
		"cluster status":                  {`did you mean "atoll status"`},
		"get nodes":                       {`did you mean "atoll node list"`},
		"get pods":                        {"!did you mean"},
		"storage verify":                  {"cluster verify", "!signatures"},
		"describe node n1":                {`did you mean "atoll repository describe" or "node"?`},
		"cordon n1":                       {"operations.md#maintenance"},
		"tag rollback a:1":                {"undo.md", "!upgrade.md"},
		"create user ann":                 {`"atoll user add"`},
		"storage":                         {"atoll help space.md"},
		"password":                        {"account passwd"},
		"dashboard":                       {"atoll help monitoring.md"},
		"pull-secret":                     {"atoll help pull-secrets.md"},
		"s3":                              {"atoll help backup.md#s3"},
		"tag protect":                     {"immutable"},
		"restore shop/web:1.0":            {`"atoll tag restore"`, `"atoll cluster restore"`},
		"cluster restore shop/web:1.0":    {"atoll tag restore shop/web:1.0"},
		"retention set shop":              {"atoll retention add"},
		"project change shop --immutable": {"atoll help projects.md#immutable-tags-and-retention"},
		"delete":                          {"--dry-run", "!--forever", "!--history"},
		"token create":                    {`"atoll node token"`, `"atoll account secret"`},
		"node token create --data /none":  {"atoll account secret add"},
		"remote":                          {"atoll --help", "!remove"},
		"node undrain":                    {"'atoll node' has", "!did you mean"},
		"node delete-all":                 {"!did you mean"},
		"retention delete":                {"!did you mean"},
		"tag delete a --format":           {"nothing was done", "!--forever"},
		"retention run --dry-run":         {"!for example"},
		"account delete":                  {"!did you mean"},
		"user restore":                    {"!did you mean"},
		"tag list a --format":             {"for example: atoll tag list"},
		"node remove n1 --format":         {"!--force"},
		"cluster rebalance --unpause":     {"!did you mean"},
		"project member add shop":         {"for example: atoll project member add"},
		"backup create":                   {"--to is missing"},
		"image import a.tar --as app:1":   {"atoll image copy"},
		"trust a --ca b":                  {"certs.d"},
		"backup create folder":            {"for example: atoll backup"},
		"log a --repository b":            {"give only one"},
		"security find ssl --package a":   {"say what to find"},
		"help zzyzx":                      {"atoll help topics"},
	} {
		_, err := runCommand(t, strings.Fields(line)...)
		if err == nil {
			t.Errorf("atoll %s succeeds", line)
		}
		(&site{t: t}).has("atoll "+line, fmt.Sprint(err), says...)
	}
}

func TestCommandsWithArgumentsBeginWithAHarmlessExample(t *testing.T) {
	for _, cmd := range everyCommand(newRootCommand()) {
		first, _, _ := strings.Cut(cmd.Example, "\n")
		if first == "" && cmd.Use != cmd.Name() {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		for _, flag := range []string{"--force", "--forever", "--yes", "--prune", "--skip-grace", "--discard", "--revoke", "--revoke-tokens", "--remove-edges", "&&"} {
			if slices.Contains(strings.Fields(first), flag) {
				t.Errorf("a wrong call of %s shows an example with %s", cmd.CommandPath(), flag)
			}
		}
	}
}

func TestHelpPrintsCommandsPagesAndMatches(t *testing.T) {
	for words, says := range map[string][]string{
		"":                      {"Work with images:", "!rebalance"},
		"node drain":            {"atoll node drain NODE"},
		"backup":                {"Usage:", "'atoll help backup.md'"},
		"topics":                {"## On call"},
		"pull-secrets":          {"imagePullSecrets"},
		"docs/backup.md#verify": {"## Verify", "!## S3"},
		"expired certificate":   {"atoll help tls.md#the-certificate-has-expired"},
	} {
		out, err := runCommand(t, strings.Fields("help "+words)...)
		if err != nil {
			t.Errorf("atoll help %s: %v", words, err)
		}
		(&site{t: t}).has("atoll help "+words, out, says...)
	}
}

func TestHelpCompletesCommandsAndPages(t *testing.T) {
	out, err := runCommand(t, "__complete", "help", "p")
	(&site{t: t}).has("the completion", fmt.Sprint(out, err), "policy", "pull-secrets.md", "!backup")
}

func TestObviousArgumentsWork(t *testing.T) {
	s := startSite(t, 1)
	s.push("shop/web", "v1")
	s.push("other", "v1")
	s.atoll("node ls", "n1", "leader")
	s.atoll("repo ls shop", "shop/web", "!other")
	s.atoll("log shop/web", "shop/web:v1", "!other")
	s.atoll("repo events shop/web", "shop/web:v1", "!other")
	s.atoll("image cp shop/web:v1 shop/web:v2")
	s.atoll("tag rm shop/web:v2", "deleted tag")
	s.atoll("tag undo shop/web:v2")
	s.atoll("tags ls shop/web", "v2")
	s.atoll("security find openssl@3", "openssl@3")
	s.refused("security find CVE-2024-3094", "advisories")
}

func TestImageRmKeepsOtherTagsAsDockerDoes(t *testing.T) {
	s := startSite(t, 1)
	s.push("web", "v1")
	for _, tag := range []string{"v2", "v3", "v4"} {
		s.atoll("image copy web:v1 web:" + tag)
	}
	s.atoll("image rm web:v1", "deleted tag")
	s.atoll("image remove web:v2", "deleted tag")
	s.atoll("tag list web", "v3", "v4", "!v1", "!v2")
	s.atoll("image delete web:v3", "all its tags")
	s.refused("image show web:v4", "web:v4")
}

func TestAccountCommandsSayWhatTheyDidNot(t *testing.T) {
	s := startSite(t, 1)
	s.has("stderr", s.warnings("robot add shop/ci"), "named like shop+ci")
	s.atoll("robot enable shop/ci", "no change")
	s.atoll("robot disable shop/ci", "!no change")
	s.atoll("robot disable shop/ci", "no change")
}
