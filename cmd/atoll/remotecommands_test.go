package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

// remoteCommand is what a command does with --server.
type remoteCommand struct {
	command string
	// local says why a command asks no registry.
	local string
	// args are its arguments. {NAME} stands for what an earlier command has printed.
	args string
	// refused is why it fails, in a cluster of one node.
	refused string
	// keeps names what it prints, for later commands.
	keeps string
}

// remoteCommands has every command, in an order in which they work. A new one has to be here: either it can be used from another
// machine, or there is a reason.
func remoteCommands() []remoteCommand {
	const ownData, asksNobody = "works on the data and settings of this machine", "asks nobody"
	return slices.Concat(capabilityCommands, []remoteCommand{
		{command: "serve", local: ownData}, {command: "config check", local: ownData},
		{command: "cluster recover", local: ownData}, {command: "node rescue", local: ownData},
		{command: "dev", local: ownData},
		{command: "cluster certs", local: asksNobody}, {command: "version", local: asksNobody},
		{command: "cluster bench", local: "takes the registry's address itself"},
		{command: "cluster bench compare", local: "takes the registry's address itself"},
		{command: "node health", local: ownData}, {command: "manual", local: asksNobody},
		{command: "login", local: "takes the registry's address itself"}, {command: "logout", local: "takes the registry's address itself"},
		{command: "backup", local: "are never sent over the registry port: run 'atoll backup' on a node's machine, with --data"},
		{command: "cluster restore", local: "run 'atoll cluster restore' on a node's machine, with --data"},
		{command: "config example", local: asksNobody}, {command: "config show", local: ownData}, {command: "backup list", local: asksNobody},
		{command: "backup check", local: asksNobody}, {command: "backup keygen", local: asksNobody},
		{command: "cluster restore abandon", refused: "no restore is unfinished"},

		{command: "cluster debug", args: "--to -"}, {command: "status"}, {command: "cluster scrub"},
		{command: "cluster gc", args: "--dry-run"}, {command: "cluster repair", args: "--concurrency 3"},
		{command: "cluster rebalance"},
		{command: "node list"}, {command: "cluster refill"}, {command: "cluster verify"},
		{command: "cluster verify", args: "--wait=false --json", keeps: "task"},
		{command: "cluster task list"}, {command: "cluster task show", args: "{task}"},
		{command: "cluster task end", args: "{task}"},
		{command: "upgrade"}, {command: "upgrade hold"}, {command: "upgrade resume"}, {command: "upgrade finish"},
		{command: "upgrade check", args: "n1", refused: "node n1 should not be stopped now"}, {command: "upgrade check", refused: "name the node"},
		{command: "upgrade replicas", local: "asks the pods that its file names"},
		{command: "upgrade certs", local: "asks the Kubernetes in which it runs"},
		{command: "node token create", keeps: "token"}, {command: "node token list"},
		{command: "node token revoke", args: "{token}"},
		{command: "node drain", args: "n1", refused: "can't hold its shards"},
		{command: "node remove", args: "n1", refused: "node n1 was not removed"},
		{command: "cluster continue", args: "--without n2", refused: "the cluster has a leader"},
		{command: "cluster ca status"}, {command: "cluster ca rotate"},

		{command: "repository describe", args: "app text"},
		{command: "repository list"}, {command: "repository show", args: "app"}, {command: "search", args: "app"},
		{command: "repository events"},
		{command: "tag list", args: "app --order version"}, {command: "image show", args: "{host}/app:one"}, {command: "image compare", args: "app:one app:one"},
		{command: "image trace", args: "{host}/app:one"},
		{command: "image export", args: "{host}/app:one --to {policy}.tar"},
		{command: "image import", args: "{policy}.tar --prefix carried/"},
		{command: "image copy", args: "{host}/app:one prod/app"},
		{command: "tag delete", args: "{host}/app:one"}, {command: "image delete", args: "app:two"}, {command: "repository delete", args: "app"},
		{command: "repository restore", args: "app"}, {command: "tag history", args: "app:two"}, {command: "tag restore", args: "{host}/app:two"},
		{command: "image list", args: "app --untagged"}, {command: "image restore", args: "app@sha256:" + strings.Repeat("0", 64), refused: "history"},
		{command: "repository usage", args: "app"}, {command: "log", args: "--since 1h"},
		{command: "delete", args: "{host}/a*:t* --forever"}, {command: "cluster gc", args: "--skip-grace"},
		{command: "delete", args: "127.0.0.1:1/app:one", refused: "is not the registry that this command asks"},
		{command: "cluster tombstone list"}, {command: "cluster tombstone lift", args: "user:nobody", refused: "has no tombstone"},
		{command: "retention plan"}, {command: "retention pause"}, {command: "retention resume"}, {command: "retention run"},
		{command: "retention add", args: "ci/** --keep-newest 9"}, {command: "retention list"}, {command: "retention remove", args: "ci/**"},
		{command: "immutable add", args: "ci/** --tags v*"}, {command: "immutable list"}, {command: "immutable remove", args: "ci/**"},
		{command: "gate add", args: "ci/** --severity high"}, {command: "gate remove", args: "ci/**"}, {command: "why", args: "ci/app:one --push"},
		{command: "cluster settings list"}, {command: "cluster settings set", args: "retention.history 7d"},
		{command: "cluster settings unset", args: "retention.history"},

		{command: "user add", args: "ann"}, {command: "user list"}, {command: "user passwd", args: "ann"}, {command: "user groups", args: "ann --add developers"},
		{command: "user disable", args: "ann"}, {command: "user enable", args: "ann"}, {command: "user remove", args: "ann"},
		{command: "user check", args: "root"},
		{command: "user logout", args: "ann", refused: "nobody has logged in as"},
		{command: "robot add", args: "ci", keeps: "secret"}, {command: "robot list"}, {command: "robot rotate", args: "ci"}, {command: "robot groups", args: "ci"}, {command: "robot rights", args: "ci --pull app"},
		{command: "robot revoke", args: "ci {secret}"}, {command: "robot disable", args: "ci"}, {command: "robot enable", args: "ci"}, {command: "robot remove", args: "ci"},
		{command: "policy show"}, {command: "policy set", args: "{policy}"}, {command: "policy check", args: "user:root app"},
		{command: "webhook add", args: "ci {endpoint}"}, {command: "webhook list"}, {command: "webhook show", args: "ci"}, {command: "webhook test", args: "ci", refused: "404 Not Found"},
		{command: "webhook change", args: "ci --actions tag"}, {command: "webhook change", args: "ci --secret-file=", refused: "is empty"},
		{command: "webhook pause", args: "ci"}, {command: "webhook resume", args: "ci"}, {command: "webhook retry", args: "ci --discard"}, {command: "webhook remove", args: "ci"},
		{command: "upstream add", args: "hub {endpoint}"}, {command: "upstream change", args: "hub --ttl 1d"}, {command: "upstream list"},
		{command: "upstream check", args: "hub app", refused: "no registry answers"}, {command: "upstream remove", args: "hub"},
		{command: "account secret add", keeps: "own"}, {command: "account secret list"},
		{command: "account secret revoke", args: "{own}"}, {command: "account passwd", refused: "two lines"},
		{command: "cluster keys list"}, {command: "cluster keys rotate"},
	})
}

const somePolicy = `rules:
  - {repositories: ["**"], subjects: ["group:admins"], rights: [pull, push, delete, admin]}
`

// capabilityCommands are the rows of the capabilities that have a file like mirrorcommands_test.go.
var capabilityCommands []remoteCommand

// TestEveryCommandIsListed fails for a command that remoteCommands lacks.
func TestEveryCommandIsListed(t *testing.T) {
	listed := map[string]bool{}
	for _, c := range remoteCommands() {
		listed[c.command] = true
	}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		name := strings.TrimPrefix(cmd.CommandPath(), "atoll ")
		if isGroup(cmd) && !listed[name] || !cmd.HasParent() {
			return
		}
		if !listed[name] {
			t.Errorf("remoteCommands does not say whether 'atoll %s' works with --server", name)
		}
		delete(listed, name)
	}
	walk(distinctCommands())
	for name := range listed {
		t.Errorf("remoteCommands has 'atoll %s', which there is not", name)
	}
}

// TestCommandsWorkRemotely runs every command against a node that is known by its address alone, with TLS and a login.
func TestCommandsWorkRemotely(t *testing.T) {
	needtest.Long(t, "runs every command several times")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	n := startSecureNode(t)
	for _, tag := range []string{"one", "two"} {
		manifest := `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[],"annotations":{"tag":"` + tag + `"}}`
		n.send(t, http.MethodPut, "/v2/app/manifests/"+tag, []byte(manifest), http.StatusCreated)
	}
	password, err := runCommand(t, "user", "add", "root", "--group", "admins", "--data", n.data)
	if err != nil {
		t.Fatal(err)
	}
	server := "https://" + n.registry
	withStdin(t, password)
	if out, err := runCommand(t, "login", server, "-u", "root", "--password-stdin", "--ca", n.authority); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	filetest.Write(t, policy, somePolicy)
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	values := []string{"{endpoint}", endpoint.URL, "{host}", n.registry, "{policy}", policy}
	for _, c := range remoteCommands() {
		args := append(strings.Fields(c.command), strings.Fields(strings.NewReplacer(values...).Replace(c.args))...)
		if c.local != "" {
			if !slices.Contains([]string{"backup", "cluster restore"}, c.command) {
				continue
			}
			c.refused = c.local // these say why
		}
		if c.refused == "" {
			tryUnknownNames(t, c, args, server)
		}
		out, err := runCommand(t, append(args, "--server", server)...)
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("atoll %s: %v, want %q\n%s", strings.Join(args, " "), err, c.refused, out)
		}
		if c.keeps != "" {
			values = append(values, "{"+c.keeps+"}", kept(t, c.keeps, out))
		}
	}
	// The keys of tokens have changed, and the session goes on.
	if _, err := runCommand(t, "status", "--server", server); err != nil {
		t.Error(err)
	}
	withStdin(t, strings.TrimSpace(password)+"\r\na new password\r\n")
	said, changed := runCommand(t, "account", "passwd", "--server", server)
	if !strings.Contains(said, "warning: the password is easy to guess") {
		t.Errorf("a weak password gets no warning: %s", said)
	}
	withStdin(t, "a new password")
	// The CA of the first login counts for the next.
	if _, err := runCommand(t, "login", server, "-u", "root", "--password-stdin"); changed != nil || err != nil {
		t.Errorf("change the password: %v; log in with it: %v", changed, err)
	}
}

// kept returns what later commands take of an output.
func kept(t *testing.T, what, out string) string {
	t.Helper()
	if what != "task" {
		return strings.TrimSpace(out)
	}
	var task tasks.Task
	if err := json.Unmarshal([]byte(out), &task); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return task.ID
}

// withStdin has the test's commands read a text.
func withStdin(t *testing.T, text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "stdin")
	filetest.Write(t, path, text)
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	before := os.Stdin
	os.Stdin = file
	t.Cleanup(func() { os.Stdin = before; file.Close() })
}
