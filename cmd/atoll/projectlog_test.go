package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// The log says what has changed. Owners see that for their own project, but not for an earlier one of its name.
func TestLogTellsWhatChanged(t *testing.T) {
	n := startSecureNode(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	run := func(stdin, line string) (string, error) {
		var out, errs bytes.Buffer
		root := newRootCommand()
		root.SetArgs(strings.Fields(line))
		root.SetIn(strings.NewReader(stdin))
		root.SetOut(&out)
		root.SetErr(&errs)
		err := root.ExecuteContext(t.Context())
		return out.String(), err
	}
	must := func(stdin, line string) string {
		t.Helper()
		out, err := run(stdin, line)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		return out
	}
	operator, lea, policy := " --data="+n.data, " --server=https://"+n.registry, filepath.Join(t.TempDir(), "policy.yaml")
	filetest.Write(t, policy, `rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}]`)
	must("", "policy set "+policy+operator)
	password := must("", "user add lea --group=leads"+operator)
	must("", "project add pay --owner=user:former"+operator)
	must("", "project remove pay"+operator)
	must("", "project add pay --owner=user:lea"+operator)
	must("", "project add secret --owner=user:other"+operator)
	must(password, "login https://"+n.registry+" --username=lea --password-stdin --ca="+n.authority)
	must("", "project member add pay group:qa --role=reader"+lea)
	must(`immutable: [{tags: ["v*"]}]`, "project rules pay -"+lea)
	secret := must("", "robot add pay+ci --push=pay/**"+lea)
	must("", "robot disable pay+ci"+lea)
	must("", "robot remove pay+ci"+lea)

	owners := []string{"+ user:lea as owner", "+ group:qa as reader", "+ tags v* are immutable in pay/**", "created as robot:pay+ci; + may push in pay/**; + secret ", "disabled", "account_deleted"}
	operators := []string{"- authenticated, group:developers may pull in **", "created as user:lea; new password; + group leads", "user:former", "user:other"}
	all, own, filtered := must("", "log"+operator), must("", "log"+lea), must("", "log --project=pay"+lea)
	for _, line := range owners {
		if !strings.Contains(all, line) || !strings.Contains(filtered, line) {
			t.Errorf("the operator or the owner misses %q:\n%s\n%s", line, all, filtered)
		}
	}
	for _, line := range operators {
		if !strings.Contains(all, line) || strings.Contains(own, line) {
			t.Errorf("the operator misses %q, or the owner sees it:\n%s\n%s", line, all, own)
		}
	}
	if own != filtered || strings.Contains(all, strings.TrimSpace(secret)) || strings.Contains(all, strings.TrimSpace(password)) {
		t.Errorf("the owner's log has more than the project's, or a log has a secret:\n%s\n%s", own, all)
	}
	for _, name := range []string{"account", "secret", "absent"} {
		if _, err := run("", "log --project="+name+lea); err == nil || !strings.Contains(err.Error(), "there is no project "+name) {
			t.Errorf("the log of project %s: %v", name, err)
		}
	}
}
