package nodetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/node/settings"
)

// An operator invites somebody in a browser, who sets a password, makes a robot, and leaves.
func TestInvitationAndDeparturePages(t *testing.T) {
	needtest.Slow(t, "takes a browser")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	c.addUser("root", "password of root", "admins")
	base := fmt.Sprintf("http://127.0.0.1:%d", startRelay(t, func() []string { return []string{c.Members[0].Config.Registry.Listen} }))

	operator := newVisitor(t, browser, base)
	operator.logIn("root")
	operator.open("accounts")
	operator.fill("#new [name=name]", "lea", "[name=groups]", "admins")
	operator.evaluate[bool](`document.querySelector("[name=invite]").checked = true`)
	operator.want(200, operator.press("[value=create]"), "Send this link to lea", "invited")
	operator.inspect("invited")
	page, found := strings.CutPrefix(operator.evaluate[string](`document.querySelector("#made").textContent`), base+"/ui/")
	if !found {
		t.Fatalf("the link is %s", page)
	}

	lea := newVisitor(t, browser, base)
	lea.want(200, lea.open(page), "Set your password")
	lea.inspect("invitation")
	lea.fill("[name=password]", "password of lea", "[name=again]", "password of lea")
	lea.want(200, lea.press("[value=accept]"), "Your password is set")
	lea.logIn("lea")
	lea.open("robots")
	lea.fill("#new [name=name]", "deploy")
	lea.want(200, lea.press("[value=create]"), "by lea", "never")

	operator.open("accounts")
	operator.want(200, operator.inRow("lea", "remove"), "Remove lea?", "deploy")
	operator.inspect("departure")
	operator.want(200, operator.press("[value=remove]"), "Account removed", "deploy")
	operator.want(200, operator.press("[value=remove]"), "no user lea any more", "deploy disabled")
}
