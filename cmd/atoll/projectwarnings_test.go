package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestProjectsWarnOfSurprises(t *testing.T) {
	s := startSite(t, 1, withLogins)
	s.apply("robots: {root: {groups: [admins], secret: {file: old}}}", "")
	s.as("root", oldSecret)
	s.push("pay/api", "v1")
	s.says("project add pay --owner=robot:root", "pay/** has images, which are private now")
	s.says("project change pay --description=x", "!has images")
	s.refused("project change pay --quota=200", "give a unit")
	s.says("project change pay --quota=1KiB", "more than its quota")
	s.says("robot add pay+ci --push=pay", "write pay/** for all")
	s.says("project change pay --visibility=public")
	s.says("cluster settings set projects.public false")
	s.refused("project change pay --visibility=public", "has forbidden public projects")

	s.http(200, "POST", "/api/v1/accounts", `{"name": "pay+cd", "kind": "robot"}`, "Content-Type", "application/json")
	s.says("robot enable pay+cd", "!is known to")
	s.says("project member add pay robot:root --role=reader --without-owner", "a former owner has seen the secrets of pay+cd:")
	s.says("robot disable root --disable-robots --force")
	s.says("robot enable pay+cd", "a secret of pay+cd is known to robot:root")
}

// says runs a command that must succeed, and looks for texts in its output and its warnings.
func (s *site) says(line string, texts ...string) {
	s.t.Helper()
	var out bytes.Buffer
	root := newRootCommand()
	root.SetArgs(append(strings.Fields(line), "--data="+s.Members[0].Config.Home()))
	root.SetOut(&out)
	root.SetErr(&out)
	if err := root.ExecuteContext(s.t.Context()); err != nil {
		s.t.Fatalf("atoll %s: %v", line, err)
	}
	s.has("atoll "+line, out.String(), texts...)
}
