package main

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestTeamRobotByCommand has a user who administers a team's repositories, and nothing else, manage the team's robots from another machine.
func TestTeamRobotByCommand(t *testing.T) {
	n := startSecureNode(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	command := func(stdin string, args ...string) (stdout, stderr string) {
		t.Helper()
		var out, errs bytes.Buffer
		root := newRootCommand()
		root.SetArgs(args)
		root.SetIn(strings.NewReader(stdin))
		root.SetOut(&out)
		root.SetErr(&errs)
		if err := root.ExecuteContext(t.Context()); err != nil {
			return out.String(), err.Error()
		}
		return out.String(), errs.String()
	}
	policy, server := filepath.Join(t.TempDir(), "policy.yaml"), "https://"+n.registry
	filetest.Write(t, policy, `rules: [{repositories: ["team/**"], subjects: ["user:lea"], rights: [admin]}]`)
	command("", "policy", "set", policy, "--data="+n.data)
	command("", "robot", "add", "mirror", "--data="+n.data)
	password, _ := command("", "user", "add", "lea", "--data="+n.data)
	if out, errs := command(password, "login", server, "--username=lea", "--password-stdin", "--ca="+n.authority); !strings.Contains(out, "logged in") {
		t.Fatalf("login: %s", errs)
	}

	secret, said := command("", "robot", "add", "ci", "--push=team/app", "--pull=team/*,team/tools/**", "--ttl=90d", "--server="+server)
	if !strings.HasPrefix(secret, "atoll_") || !strings.Contains(said, "may pull in team/*, team/tools/**; push in team/app, with a secret valid until") {
		t.Fatalf("add: %s", said)
	}
	for _, step := range []struct {
		args, want string
	}{
		{"robot list", "pull in team/*, team/tools/**; push in team/app"},
		{"robot rotate ci --keep=1h", " works until 20"},
		{"robot rotate ci --keep=0", "no old secret works any more"},
		{"account secret add --ttl=400d", "at most 366d"},
		{"account secret add --ttl=1d --days=1", "can't be used together"},
		{"account secret add --ttl=12h", "atoll_"},
		{"robot rights ci --delete=team/app", "robot ci may delete in team/app"},
		{"robot rights ci", "say what the robot may do"},
		{"robot rights ci --pull=live/app", "you can't grant permissions in live/app"},
		{"robot disable ci", "is disabled"},
		{"robot remove mirror", `there is no robot "mirror"`},
		{"robot add cd --group=admins --push=team/app", "only operators change the groups"},
		{"user list", "may manage robots only"},
		{"policy show", "may not operate the cluster"},
		{"robot remove ci", "was removed"},
	} {
		out, errs := command("", append(strings.Fields(step.args), "--server="+server)...)
		if !strings.Contains(out+errs, step.want) {
			t.Errorf("%s: %s%s, want %q", step.args, out, errs, step.want)
		}
		if strings.Contains(out, "mirror") {
			t.Errorf("%s tells of an operator's robot: %s", step.args, out)
		}
	}
	var secrets []struct{ Created, Expires time.Time }
	listed, _ := command("", "account", "secret", "list", "--json", "--server="+server)
	if err := json.Unmarshal([]byte(listed), &secrets); err != nil || len(secrets) != 1 || secrets[0].Expires.Sub(secrets[0].Created) != 12*time.Hour {
		t.Errorf("the secret for 12 hours: %s, %v", listed, err)
	}
}
