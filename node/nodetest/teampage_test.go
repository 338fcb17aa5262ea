package nodetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/settings"
)

// setPolicy puts another policy in force.
func (c *Cluster) setPolicy(text string) {
	c.t.Helper()
	next, err := policy.Parse([]byte(text))
	if err == nil {
		store := c.Members[0].running().Metadata()
		err = store.PutPolicy(c.t.Context(), store.LocalPolicy().Revision(), next)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// TestPageOfRobots has the admin of a team manage its robots with a browser.
func TestPageOfRobots(t *testing.T) {
	needtest.Slow(t, "takes a browser")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	c.addUser("lea", "password of lea")
	c.setPolicy(`rules: [{repositories: ["team/**"], subjects: ["user:lea"], rights: [admin]}]`)

	relay := startRelay(t, func() []string { return []string{c.Members[0].Config.Registry.Listen} }) // the browser reaches 127.0.0.1 alone
	v := newVisitor(t, browser, fmt.Sprintf("http://127.0.0.1:%d", relay))
	v.logIn("lea")
	v.want(200, v.press("header nav a[href=robots]"), "No robots")
	if text := v.text(); strings.Contains(text, "Groups") || strings.Contains(text, "Policy") {
		t.Errorf("the team's admin is shown what operators have:\n%s", text)
	}
	v.fill("[name=name]", "ci", "[name=repositories]", "live/app", "[name=description]", "builds images")
	v.want(403, v.press("[value=create]"), "live/app")
	v.fill("[name=repositories]", "team/app, team/tools-*")
	v.want(200, v.press("[value=create]"), "Secret of ci", "shown only once", "pull in team/app, team/tools-*", "expires in 90 days", "builds images")
	v.inspect("robots-of-a-team")
	v.want(200, v.inRow("ci", "secret"), "Secret of ci", "the old one expires in 1 day")
	v.reveal("[name=revoke]")
	v.want(200, 200, "made by lea")
	v.want(200, v.press("[name=revoke]"), "Robot ci changed")
	v.want(200, v.inRow("ci", "disable"), "disabled")
	v.want(200, v.inRow("ci", "enable"), "Robot ci changed")
	v.want(200, v.inRow("ci", "rights", "right", "pull", "repositories", "team/**"), "pull in team/**")
	v.fill("td label:last-of-type [name=repositories]", "team/app", "td label:nth-last-of-type(2) [name=right]", "push")
	v.want(200, v.inRow("ci", "rights"), "pull in team/**", "push in team/app") // what was there stays
	v.want(200, v.inRow("ci", "remove"), "Account removed", "No robots")
}
