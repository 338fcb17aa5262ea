package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestWhatTheManualShowsExists checks the commands, flags, settings, routes and metrics in README.md and docs/*.md.
func TestWhatTheManualShowsExists(t *testing.T) {
	node := startSecureNode(t)
	code := codeInManual(t)
	for _, kind := range []struct {
		name string
		// shown matches one of the kind, in its first group.
		shown *regexp.Regexp
		// least is how many the manual shows at least. It keeps a broken pattern from passing.
		least int
		check func(shown string) error
		// wrong is one that check must refuse.
		wrong string
	}{
		{"commands", shownCommand, 500, commandChecker(), "node lisst"},
		{"flags", shownCommand, 500, flagChecker(), "node list --no-such-flag"},
		{"settings", shownSetting, 100, settingChecker(t, node), "collect.nothing"},
		{"variables", shownVariable, 100, checkVariable, "ATOLL_NOTHING"},
		{"routes", shownRoute, 10, routeChecker(t, node), "/api/v1/nothing"},
		{"metrics", shownMetric, 50, metricChecker(t), "atoll_webhook_nothing"},
	} {
		pages := map[string]string{}
		for page, text := range code {
			for _, match := range kind.shown.FindAllStringSubmatch(text, -1) {
				pages[match[1]] = page
			}
		}
		if len(pages) < kind.least {
			t.Errorf("only %d %s were found in the manual, want %d", len(pages), kind.name, kind.least)
		}
		for shown, page := range pages {
			if err := kind.check(shown); err != nil {
				t.Errorf("%s shows %q: %v", page, shown, err)
			}
		}
		if kind.check(kind.wrong) == nil {
			t.Errorf("%q passes as one of the %s", kind.wrong, kind.name)
		}
	}
}

var (
	// codeInMarkdown matches the text of a fenced block, or of a span between backticks.
	codeInMarkdown = regexp.MustCompile("(?s)```[a-z]*\n(.*?)```|`([^`\n]+)`")
	// sentenceAboutAtoll matches the program's name where a line of help begins with it. Help indents its commands.
	sentenceAboutAtoll = regexp.MustCompile(`(?m)^atoll `)
	// shownCommand matches the arguments of atoll where a shell would run it, or a help text quotes it.
	shownCommand  = regexp.MustCompile(`(?m)(?:^ *|[$|&;] +|['(]|sudo | /)atoll ([a-z][^\n|&;#)'"]*)`)
	shownSetting  = regexp.MustCompile(`(?m)(?:^|settings (?:un)?set )([a-z]+(?:\.[a-z-]+)+)(?:$|[: ])`)
	shownVariable = regexp.MustCompile(`\b(ATOLL_[A-Z_]*[A-Z])\b`)
	shownRoute    = regexp.MustCompile(`(/(?:api/v1/|ui/|v2/_catalog|livez|readyz|metrics)[a-z/.-]*)`)
	shownMetric   = regexp.MustCompile(`\b(atoll_[a-z_]+)`)
)

// codeInManual returns the blocks and spans of each page, each on lines of its own.
func codeInManual(t *testing.T) map[string]string {
	t.Helper()
	files, _ := filepath.Glob("../../docs/*.md") // It fails only for a malformed pattern.
	code := map[string]string{}
	for _, file := range append(files, "../../README.md") {
		var text strings.Builder
		for _, match := range codeInMarkdown.FindAllStringSubmatch(filetest.Read(t, file), -1) {
			block, span := match[1], match[2]
			if filepath.Base(file) == "commands.md" {
				block = sentenceAboutAtoll.ReplaceAllString(block, "")
			}
			fmt.Fprintln(&text, block+span)
		}
		code[strings.TrimPrefix(file, "../../")] = strings.ReplaceAll(text.String(), "\\\n", " ")
	}
	return code
}

// wholeProgram returns the program with the commands that cobra adds when it runs.
func wholeProgram() *cobra.Command {
	root := newRootCommand()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return root
}

func commandChecker() func(string) error {
	root := wholeProgram()
	word := regexp.MustCompile(`^[a-z][a-z-]*$`)
	return func(line string) error {
		cmd, rest, err := root.Find(strings.Fields(line))
		if err == nil && isGroup(cmd) && len(rest) > 0 && word.MatchString(rest[0]) {
			return fmt.Errorf("'%s' has no command %s", cmd.CommandPath(), rest[0])
		}
		return err
	}
}

func flagChecker() func(string) error {
	root := wholeProgram()
	flag := regexp.MustCompile(`[ \[]--([a-z][a-z0-9-]*)`)
	return func(line string) error {
		cmd, _, _ := root.Find(strings.Fields(line)) // commandChecker reports the error.
		for _, match := range flag.FindAllStringSubmatch(line, -1) {
			if name := match[1]; name != "help" && cmd.Flag(name) == nil {
				return fmt.Errorf("'%s' has no flag --%s", cmd.CommandPath(), name)
			}
		}
		return nil
	}
}

// settingChecker knows the settings of nodes and of the cluster, and their sections. A word whose first part is no such
// section is something else, like the name of a file.
func settingChecker(t *testing.T, node *secureNode) func(string) error {
	t.Helper()
	out, err := runCommand(t, "cluster", "settings", "list", "--json", "--data="+node.data)
	if err != nil {
		t.Fatal(err)
	}
	var ofCluster []struct{ Name string }
	if err := json.Unmarshal([]byte(out), &ofCluster); err != nil {
		t.Fatal(err)
	}
	keys := config.SettingNames(func(s config.Setting) string { return s.Key })
	for _, setting := range ofCluster {
		keys = append(keys, setting.Name)
	}
	exists := func(name string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key+".", name+".") })
	}
	return func(name string) error {
		section, _, _ := strings.Cut(name, ".")
		if exists(section) && !exists(name) && !slices.Contains(settingLookalikes, name) {
			return errNotInProgram
		}
		return nil
	}
}

// settingLookalikes are the files and hosts that begin like a setting.
var settingLookalikes = []string{
	"backup.json", "backup.key", "registry.crt", "registry.example.net", "registry.key", "registry.pem",
}

var errNotInProgram = errors.New("the program has no such thing")

func checkVariable(name string) error {
	const ofPipelines = "ATOLL_SECRET" // The examples of docs/ci.md keep a robot's secret in it.
	known := append(config.SettingNames(config.Setting.Environment), config.Variable, ofPipelines)
	edge, _, _ := newRootCommand().Find([]string{"edge", "serve"}) // Groups take any word.
	edge.Flags().VisitAll(func(flag *pflag.Flag) {
		known = append(known, "ATOLL_EDGE_"+strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_")))
	})
	if !slices.Contains(known, name) {
		return errNotInProgram
	}
	return nil
}

// routeChecker asks the node for a path without a login. Any answer but 404 shows that the route exists.
func routeChecker(t *testing.T, node *secureNode) func(string) error {
	t.Helper()
	return func(path string) error {
		for _, port := range []string{"https://" + node.registry, "http://" + node.operations} {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, port+path, nil)
			if err != nil {
				return err
			}
			response, err := node.client.Transport.RoundTrip(request) // It follows no redirect.
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != http.StatusNotFound {
				return nil
			}
		}
		return errNotInProgram
	}
}

// metricChecker looks into the sources, since many metrics appear only at edges, at standbys or after a fault.
func metricChecker(t *testing.T) func(string) error {
	t.Helper()
	var sources []string
	for _, layer := range []string{"blobstore", "consensus", "metadata", "gateway", "node", "cmd/atoll"} {
		err := filepath.WalkDir("../../"+layer, func(file string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go") {
				sources = append(sources, filetest.Read(t, file))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	sources = slices.DeleteFunc(sources, func(source string) bool { return !strings.Contains(source, `"atoll_`) })
	return func(name string) error {
		if !slices.ContainsFunc(sources, func(source string) bool { return namesMetric(source, name) }) {
			return errNotInProgram
		}
		return nil
	}
}

// namesMetric reports whether a source file has a metric's name, whole or as a subject and the rest. A name that ends
// with an underscore stands for all that begin with it.
func namesMetric(source, name string) bool {
	if strings.HasSuffix(name, "_") {
		return strings.Contains(source, `"`+name)
	}
	subject, rest, _ := strings.Cut(strings.TrimPrefix(name, "atoll_"), "_")
	isJoined := strings.Contains(source, `"atoll_`+subject+`_"`) && strings.Contains(source, `"`+rest+`"`)
	return isJoined || strings.Contains(source, `"`+name+`"`)
}
