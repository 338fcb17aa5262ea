package main

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/projects"
)

func TestRuleFormsWithPreviews(t *testing.T) {
	s, _ := startReadingSite(t, 1, enableLogins)
	s.atoll("project add team")
	s.beRobot("ci", "--push team/**")
	for _, tag := range []string{"v1", "build-1", "build-2"} {
		s.pushLayers("team/app", tag, []byte(tag))
	}
	s.beRobot("lea", "--pull team/**")
	s.atoll("project member add team robot:lea --role owner")
	pull := func(status int) { s.http(status, "GET", "/v2/team/app/manifests/v1", "") }
	project := func() projects.Project { return s.printed[projects.Project]("project show team") }
	send := func(status int, form string, wants ...string) {
		t.Helper()
		s.has(form, s.http(status, "POST", "/ui/project?name=team", form, "Content-Type", "application/x-www-form-urlencoded"), wants...)
	}
	pull(200)
	s.http(200, "PATCH", "/api/v1/projects/team", `{"rules": "# Ask lea.\nimmutable:\n  - tags: [v*]\n"}`, "Content-Type", "application/json")
	before := project()

	const gate = "gate-save&signers=release&severity=high&fixed=on&gaps=on&statements-by=audit"
	send(200, "preview=immutable-add&tags=*-2", "2 tags: <code>build-2</code>, <code>v1</code>", `value="*-2"`)
	send(200, "preview=retention-add&newest=1", `"Deleted">1 tag: <code>build-1</code>`, "!the retention plan shows what")
	send(200, "gate=0&revision=0&mode=report&preview="+gate, "If it enforced", "team/app:v1", `"high" selected`, `"report" selected`)
	send(400, "do=immutable-add&tags=regex:v1,v2", "and a comma")
	send(400, "preview=gate-save", "Say what the gate requires")
	send(400, "do=gate-save&signers=release&gaps=on", "Choose a limit")
	send(400, "preview=project-remove", "This form is unknown")
	send(409, "gate=0&revision=0&do="+gate, "<li>team/app:v1", "</ul><div>Get them admitted", `name="stop-images"`, "also stops Helm charts")
	if after := project(); after.Revision != before.Revision {
		t.Fatalf("a preview or a refused form has saved:\n%s", after.Rules)
	}

	send(200, "gate=0&revision=0&mode=report&do="+gate, "Gate saved",
		"high or worse or unrated and has a fix, unless audit rules it out; no parts that are not scanned")
	pull(200)
	first := fmt.Sprint("gate=1&revision=", project().Revision)
	send(200, first+"&mode=enforce&stop-images=on&do="+gate, "Gate saved", "!Change gate 2")
	send(200, fmt.Sprint("mode=report&preview="+gate+"&gate=1&revision=", project().Revision), "not saved", "!If it enforced")
	pull(403)
	send(409, first+"&do=rule-remove", "Somebody has changed")
	send(200, fmt.Sprint("do=rule-remove&gate=1&revision=", project().Revision), "Rule removed")
	pull(200)
	if after := project(); after.Rules != before.Rules {
		t.Errorf("the other rules have changed:\n%s", after.Rules)
	}
}
