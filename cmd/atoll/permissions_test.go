package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

const permissionsPolicy = `rules:
- {repositories: ["**"], subjects: ["group:admins"], rights: [admin]}
- {repositories: ["hidden/**", "pay/api"], subjects: ["group:auditors"], rights: [pull]}
- {repositories: ["**"], subjects: [authenticated], rights: [pull]}
`

// TestWhoHasAccess has an operator set up two private projects, and then an owner and a developer ask from another machine.
func TestWhoHasAccess(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	n := startSecureNode(t)
	s, where := &site{t: t}, "--data="+n.data
	// atoll runs a command, and looks for parts in all that it says, with single spaces.
	atoll := func(line string, parts ...string) (stdout string) {
		t.Helper()
		var out, errs strings.Builder
		root := newRootCommand()
		root.SetArgs(append(strings.Fields(line), where))
		root.SetOut(&out)
		root.SetErr(&errs)
		err := root.ExecuteContext(t.Context())
		said := fmt.Sprint(out.String(), errs.String(), " error: ", err)
		if len(parts) == 0 {
			parts = []string{"error: <nil>"}
		}
		s.has("atoll "+line, strings.Join(strings.Fields(said), " "), parts...)
		return out.String()
	}
	setPolicy := func(text string, parts ...string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "policy.yaml")
		filetest.Write(t, file, text)
		atoll("policy set "+file, parts...)
	}
	setPolicy(permissionsPolicy)
	passwords := map[string]string{"lea": atoll("user add lea"), "sam": atoll("user add sam --group payers", "no rule or project names group:payers")}
	atoll("robot add audit --group auditor", "did you mean group:auditors?")
	atoll("robot groups audit --add auditors", "!warning")
	atoll("robot groups audit --add admin", "did you mean group:admins?")
	atoll("robot disable audit")
	atoll("project add pay --owner user:lea")
	atoll("project add hidden")
	atoll("project member add pay group:payers --role developer", "!warning")
	atoll("project member add hidden group:audtiors --role reader", "nobody is in group:audtiors: did you mean group:auditors?")
	atoll("robot add hidden+ci --pull=pay/**")
	atoll("robot add pay+ci --push=pay/web")
	atoll("policy group list", "payers 1 - pay -", "auditors 1 2 - -", "audtiors 0 - hidden nobody is in",
		"auditor 1 - - no rule or project names")
	setPolicy("rules: [{repositories: [a], subjects: ['group:payer'], rights: [pull]}]", "did you mean group:payers?", "!no rule grants anything")
	setPolicy(permissionsPolicy)

	atoll("whoami", "operator, on a node's socket may operate the cluster")
	atoll("policy check pay/api", "operator may do in pay/api: pull, push, delete, admin")
	atoll("policy check user:sam", "name a repository")
	atoll("policy check group:payers pay/api", "a user in the group payers may do in pay/api: pull, push", "project:developer group:payers pay/**")
	atoll("policy check user:sam hidden/app", "nothing", "rule 3 lets authenticated pull in **, but does not count here, since project hidden is private")
	atoll("user check sam", "developer of project pay, as group:payers", "does not count in private projects: hidden developer")
	atoll("repository access pay/*", "name one repository")
	atoll("repository access other/app", "other/app is in no project", "authenticated pull ** rule 3", "!user:lea")

	login := func(name string) {
		t.Helper()
		withStdin(t, passwords[name])
		if out, err := runCommand(t, "login", "https://"+n.registry, "-u", name, "--password-stdin", "--ca", n.authority); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		where = "--server=https://" + n.registry
	}
	login("lea")
	atoll("repository access pay", "pay/** is in the private project pay",
		"user:sam pull, push role developer as group:payers",
		"robot:audit (disabled) partly pull rule 2 as group:auditors in pay/api", "robot:pay+ci partly pull, push own rule in pay/web", "!hidden", "!authenticated")
	atoll("repository access pay/api --json", `"subject": "robot:audit"`, `"disabled": true`, "!pay+ci", "!hidden")
	for _, name := range []string{"hidden", "hidden/**", "absent", "absent/**"} {
		atoll("repository access "+name, "user:lea may not see who has access to "+name+": ask an operator")
	}
	atoll("project member add pay group:auditros --role reader", "nobody is in group:auditros: check the spelling")
	atoll("project member add pay group:payer --role reader", "did you mean group:payers?")

	login("sam")
	atoll("whoami", "user:sam, logged in with a password may not operate", "developer of project pay, as group:payers", "3 authenticated ** pull")
	atoll("policy check pay/api", "may do in pay/api: pull, push", "project:developer")
	atoll("policy check user:sam hidden/app", "may do in hidden/app: nothing", "!private")
	atoll("policy check user:lea pay/api", "may not operate the cluster")
	atoll("repository access pay", "administers no repository")
}
