package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestProjectsWarnOfSurprises(t *testing.T) {
	s := startSite(t, 1, withLogins)
	warns := func(line string, says ...string) {
		t.Helper()
		var warnings bytes.Buffer
		root := newRootCommand()
		root.SetArgs(append(strings.Fields(line), "--data="+s.Members[0].Config.Home()))
		root.SetOut(&warnings)
		root.SetErr(&warnings)
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatalf("atoll %s: %v", line, err)
		}
		s.has("atoll "+line, warnings.String(), says...)
	}
	s.apply("robots: {root: {groups: [admins], secret: {file: old}}}", "")
	s.as("root", oldSecret)
	s.push("pay/api", "v1")
	warns("project add pay --owner=robot:root", "pay/** has images, which are private now")
	warns("project change pay --description=x", "!has images")
	s.refused("project change pay --quota=200", "give a unit")
	warns("project change pay --quota=1KiB", "more than its quota")
	warns("robot add pay+ci --push=pay", "write pay/** for all")
	warns("project change pay --visibility=public")
	warns("cluster settings set projects.public false")
	s.refused("project change pay --visibility=public", "has forbidden public projects")

	s.http(200, "POST", "/api/v1/accounts", `{"name": "pay+cd", "kind": "robot"}`, "Content-Type", "application/json")
	warns("robot enable pay+cd", "!is known to")
	warns("project member add pay robot:root --role=reader --without-owner", "a former owner has seen the secrets of pay+cd:")
	warns("robot disable root --disable-robots --force")
	warns("robot enable pay+cd", "a secret of pay+cd is known to robot:root")
}
