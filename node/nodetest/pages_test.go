package nodetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// hostile is a text that must stay one: markup, the end of an attribute and of a script, and a mark that turns what follows around.
const hostile = "\"'></code></script><script>document.title='taken'</script><img src=x onerror=\"document.title='taken'\">{{.}}\u202egnp.exe"

// pushDescribed pushes an image that says a text about itself wherever it can.
func (c *Cluster) pushDescribed(t *testing.T, repository, tag, text string) {
	t.Helper()
	on := c.Members
	layer := Bytes(1, 1<<10)
	layerDigest, err := c.PushBlob(repository, layer, on...)
	if err != nil {
		t.Fatal(err)
	}
	labels := map[string]string{text: text, "long": strings.Repeat("long ", 20<<10)}
	config, err := json.Marshal(map[string]any{
		"architecture": "amd64", "os": "linux", "created": "2026-01-02T03:04:05Z",
		"config":  map[string]any{"Labels": labels, "Env": []string{"A=" + text}, "Cmd": []string{text}, "Entrypoint": []string{text}, "User": text, "WorkingDir": text},
		"history": []map[string]any{{"created_by": text}},
		"rootfs":  map[string]any{"type": "layers", "diff_ids": []string{layerDigest}},
	})
	if err != nil {
		t.Fatal(err)
	}
	configDigest, err := c.PushBlob(repository, config, on...)
	if err != nil {
		t.Fatal(err)
	}
	manifest, err := json.Marshal(map[string]any{
		"schemaVersion": 2, "mediaType": manifestType, "annotations": labels,
		"config": map[string]any{"mediaType": configType, "digest": configDigest, "size": len(config)},
		"layers": []map[string]any{{"mediaType": layerType, "digest": layerDigest, "size": len(layer)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	on[0].wantStatus(http.StatusCreated, http.MethodPut, "/v2/"+repository+"/manifests/"+tag, manifest, http.Header{"Content-Type": {manifestType}})
}

// TestPages looks at the pages below /ui/ with a real browser, behind a balancer: every request may meet another node.
func TestPages(t *testing.T) {
	needtest.Slow(t, "takes a browser and a cluster")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := StartWithTokens(t, 3, func(m *Member) { m.Config.Auth.Enabled, m.User = true, url.UserPassword("root", "password of root") })
	c.addUser("root", "password of root", "admins")
	c.addUser("dora", "password of dora", "developers")
	for _, tag := range []string{"1.0", "1.1"} {
		if _, err := c.PushImage("team/app", tag, [][]byte{Bytes(1, 300<<10), bytes.Repeat([]byte(tag), 100<<10)}, c.Members...); err != nil {
			t.Fatal(err)
		}
	}
	c.pushDescribed(t, "team/odd", "1", hostile)
	var mu sync.Mutex // guards up
	up := slices.Clone(c.Members)
	base := fmt.Sprintf("http://127.0.0.1:%d", startRelay(t, func() (addresses []string) {
		mu.Lock()
		defer mu.Unlock()
		for _, m := range up {
			addresses = append(addresses, m.Config.Registry.Listen)
		}
		return addresses
	}))

	t.Run("nobody", func(t *testing.T) { testNobody(newVisitor(t, browser, base)) })
	t.Run("developer", func(t *testing.T) { testDeveloper(newVisitor(t, browser, base)) })
	t.Run("operator", func(t *testing.T) { testOperator(newVisitor(t, browser, base)) })
	t.Run("tasks", func(t *testing.T) { testTaskPages(newVisitor(t, browser, base)) })
	t.Run("hostile text", func(t *testing.T) { testHostileText(newVisitor(t, browser, base)) })
	t.Run("keyboard", func(t *testing.T) { testKeyboard(newVisitor(t, browser, base)) })
	t.Run("live", func(t *testing.T) { testLive(newVisitor(t, browser, base), c) })
	t.Run("no scripts", func(t *testing.T) { testNoScripts(newVisitor(t, browser, base)) })
	t.Run("storage", func(t *testing.T) { testStorage(newVisitor(t, browser, base), c) })
	t.Run("node dies", func(t *testing.T) {
		v := newVisitor(t, browser, base)
		v.logIn("root")
		v.open("cluster")
		answered := v.evaluate[string](`[...document.querySelectorAll("dt")].find((e) => e.textContent === "Answered by").nextElementSibling.textContent`)
		crash := func(choose func(*Member) bool) {
			mu.Lock()
			i := slices.IndexFunc(up, choose)
			m := up[i]
			up = slices.Delete(up, i, i+1)
			mu.Unlock()
			m.Crash()
		}
		crash(func(m *Member) bool { return m.Config.Name == answered })
		v.want(200, v.follow(chromedp.Reload()), "Log out", "Nodes")
		// The page itself finds out that the node is gone.
		v.do(chromedp.WaitVisible(chromedp.CSS(".badge.unreachable, .badge.down")))
		v.inspect("cluster-degraded")
		crash(func(*Member) bool { return true })
		testWithoutQuorum(v)
	})
}

func testNobody(v *visitor) {
	v.want(200, v.open(""), "There are no public images", "Log in")
	v.inspect("nobody")
	for _, page := range []string{"cluster", "upgrade", "garbage", "tokens", "accounts", "robots", "policy", "check?subject=a&image=b", "me", "repository?name=team/app", "image?repository=team/app&reference=1.0"} {
		v.want(401, v.open(page), "Password")
	}
	v.want(404, v.open("nothing"), "Not found")
	v.inspect("not-found")

	// After the login it goes on to the page that was asked for, and a wrong password costs nobody their name.
	v.open("repository?name=team/app&order=name")
	v.fill("[name=name]", "dora", "[name=password]", "wrong")
	v.want(401, v.press("main button"), "Log in")
	v.inspect("login")
	if name := v.evaluate[string](`document.querySelector("[name=name]").value`); name != "dora" {
		v.t.Errorf("the name is %q after a wrong password", name)
	}
	v.fill("[name=password]", "password of dora")
	v.want(200, v.press("main button"), "team/app", "1.1", "dora")
	v.want(200, v.press(".who button"), "Password")
	v.want(401, v.open("me"), "Password")
}

func testDeveloper(v *visitor) {
	v.logIn("dora")
	v.want(200, v.open(""), "team/app", "team/odd")
	if strings.Contains(v.text(), "Cluster") {
		v.t.Error("a developer is shown the way to the cluster's pages")
	}
	for _, page := range []string{"cluster", "upgrade", "garbage", "tokens", "accounts", "robots", "policy", "check?subject=dora&image=team/app"} {
		v.want(403, v.open(page))
	}
	v.inspect("not-allowed")

	v.open("")
	v.do(chromedp.SendKeys(chromedp.CSS("[type=search]"), "team/app:1."), chromedp.WaitVisible(chromedp.CSS(".found"))) // while one types
	v.want(200, v.follow(chromedp.SendKeys(chromedp.CSS("[type=search]"), kb.Enter)), "team/app:1.0", "team/app:1.1")
	v.want(200, v.press(".found a"), "docker pull 127.0.0.1:", "linux/amd64")
	v.fill("[name=from]", "1.1")
	v.want(200, v.press("[action=compare] button"), "1 unchanged", "1 added", "1 removed")
	v.inspect("compare")
	v.want(404, v.open("compare?repository=team/app&from=1.0&to=2.0"), "2.0")
	v.want(200, v.open("?search=nothing-like-it"), "Nothing found")

	// Secrets, the password, and sessions.
	v.open("me")
	v.fill("[name=description]", "laptop")
	v.want(200, v.press("[value=create-secret]"), "shown only once", "laptop", "in 90 days")
	v.inspect("me")
	v.want(200, v.press("[value=revoke-secret]"), "Secret revoked")
	v.fill("[name=present]", "wrong", "[name=password]", "another password")
	v.want(401, v.press("[value=password]"), "Current password")
	if !v.evaluate[bool](`document.querySelector(".fault + dialog [value=password]")?.checkVisibility() ?? false`) {
		v.t.Error("the form does not stand below what is wrong with the password")
	}
	v.fill("[name=present]", "password of dora", "[name=password]", "another password")
	v.want(200, v.press("[value=password]"), "Password changed")
	v.fill("[name=name]", "dora", "[name=password]", "another password")
	v.want(200, v.press("main button"), "dora")
}

func testOperator(v *visitor) {
	v.logIn("root")
	for _, page := range []struct{ name, address, text string }{
		{"images", "", "Healthy"}, {"repository", "repository?name=team/app", "Your permissions"}, {"image", "image?repository=team/app&reference=1.1", "docker pull"},
		{"cluster", "cluster", "leader"}, {"upgrade", "upgrade", "the newest"}, {"garbage", "garbage", "Collect now"}, {"tokens", "tokens", "used up"}, {"accounts", "accounts", "dora"}, {"robots", "robots", "No robots"},
		{"policy", "policy", "Preview changes"}, {"check", "check?subject=dora&image=team/app", "pull"},
	} {
		v.want(200, v.open(page.address), page.text)
		v.inspect(page.name)
	}

	v.open("cluster")
	v.want(409, v.press("[value=remove]"), "drain") // before a drain, which may empty the node at once
	v.want(200, v.press("[value=drain]"), "Drain started")
	v.want(200, v.press("[value=undrain]"), "Drain cancelled")
	v.want(200, v.press("[value=scrub]"), "Scrub started")
	v.open("upgrade")
	v.want(200, v.press("[value=hold]"), "Upgrade held")
	v.want(200, v.press("[value=resume]"), "Upgrade resumed")
	v.open("garbage")
	v.want(200, v.press("main form button"), "Garbage collected")
	v.open("tokens")
	v.fill("[name=description]", "rack 7")
	v.want(200, v.press("[value=create]"), "shown only once", "rack 7")
	v.want(200, v.press("[name=revoke]"), "Join token revoked")

	// A name that can't be is refused, and nothing else has to be typed again.
	v.open("robots")
	v.fill("[name=name]", "no:name", "[name=groups]", "testers", "[name=description]", "builds images")
	v.want(409, v.press("[value=create]"), "no:name")
	v.inspect("robots-refused")
	v.fill("[name=name]", "builder")
	v.want(200, v.press("[value=create]"), "Secret of builder", "shown only once", "builds images", "testers")
	v.want(200, v.inRow("builder", "groups", "add", "developers", "drop", "testers"), "Robot builder changed", "developers")
	v.want(200, v.inRow("builder", "remove"), "Account removed")
	v.open("accounts")
	v.fill("[name=name]", "eve")
	v.want(200, v.press("[value=create]"), "Password of eve", "shown only once")

	// A policy with a mistake comes back as it was typed; a good one is shown first, also when it was edited after that.
	v.open("policy")
	text := v.evaluate[string](`document.querySelector("textarea").value`)
	v.fill("textarea", "rules: nothing")
	v.want(409, v.press("[value=check]"), "rules is a single value")
	if typed := v.evaluate[string](`document.querySelector("textarea").value`); typed != "rules: nothing" {
		v.t.Errorf("after a mistake the text is %q", typed)
	}
	v.fill("textarea", text+"\n# one\n")
	v.want(200, v.press("[value=check]"), "No permissions change")
	v.fill("textarea", text+"\n# two\n")
	v.want(200, v.press("[value=set]"), "Preview")
	v.want(200, v.press("[value=set]"), "Policy applied")
	if now := v.evaluate[string](`document.querySelector("textarea").value`); now != text+"\n# two\n" {
		v.t.Errorf("the policy is\n%s", now)
	}

	v.open("repository?name=team/app")
	v.want(200, v.press("dialog:has([name=tag][value='1.0']) .danger"), "Tag deleted")
	for _, fault := range v.TakeFaults() {
		v.t.Error(fault)
	}
}

// testHostileText has others write all that they can.
func testHostileText(v *visitor) {
	v.logIn("root")
	check := func(name string) {
		v.t.Helper()
		v.do(chromedp.Evaluate[chromedp.Void](`for (const e of document.querySelectorAll("details:not(.menu)")) e.open = true; undefined`))
		if !v.evaluate[bool](fmt.Sprintf(`document.querySelector("main").textContent.includes(%s)`, quoted(hostile))) {
			v.t.Errorf("%s does not show the text as it is:\n%.2000s", name, v.text())
		}
		if v.evaluate[bool](`document.title.includes("taken") || Boolean(document.querySelector("main script, main img"))`) {
			v.t.Errorf("%s takes a text for markup", name)
		}
		v.inspect(name)
	}
	v.open("image?repository=team/odd&reference=1")
	check("hostile-image")
	v.open("compare?repository=team/odd&from=1&to=1")
	v.open("me")
	v.fill("[name=description]", hostile)
	v.press("[value=create-secret]")
	check("hostile-secret")
	v.open("history")
	v.inspect("history")
	v.open("tokens")
	v.fill("[name=description]", hostile)
	v.press("[value=create]")
	check("hostile-token")
	v.open("accounts")
	v.fill("[name=name]", hostile, "[name=description]", hostile)
	v.want(409, v.press("[value=create]"))
	v.fill("[name=name]", "odd")
	v.press("[value=create]")
	check("hostile-account")
	v.open("?search=" + "%22%3E%3Cscript%3Edocument.title=%27taken%27%3C/script%3E")
	if v.evaluate[bool](`document.title.includes("taken")`) {
		v.t.Error("a search takes a text for markup")
	}
	// The watch would see it if a script got through.
	v.TakeFaults()
	v.do(chromedp.Evaluate[chromedp.Void](`{const e = document.createElement("script"); e.textContent = "document.title = 'taken'"; document.body.append(e)}`))
	if faults := v.TakeFaults(); len(faults) == 0 || v.evaluate[bool](`document.title === "taken"`) {
		v.t.Error("a script of a page's own text runs, or is not noticed")
	}
}

func quoted(text string) string {
	content, _ := json.Marshal(text) // a string can always be encoded
	return string(content)
}

// testKeyboard uses nothing but the keyboard.
func testKeyboard(v *visitor) {
	v.open("login")
	v.do(chromedp.WaitVisible(chromedp.CSS("[name=name]:focus")))                                  // A busy browser sets it after the page has loaded.
	v.want(200, v.follow(chromedp.KeyEvent("root"+kb.Tab+"password of root"+kb.Enter)), "Log out") // the first field has the focus
	v.open("repository?name=team/app")
	var order []string
	for range 14 {
		v.do(chromedp.KeyEvent(kb.Tab))
		order = append(order, v.evaluate[string](`(document.activeElement.textContent || document.activeElement.name).trim()`))
		if !v.evaluate[bool](`getComputedStyle(document.activeElement).outlineStyle === "solid" && document.activeElement.getBoundingClientRect().left >= 0`) {
			v.t.Errorf("nothing shows that %q has the focus", order[len(order)-1])
		}
	}
	if want := []string{"Skip to content", "atoll", "Home", "Projects", "Activity", "Storage", "Security", "Cluster", "Access", "Registries", "search", "Help", "root", "Log out"}; !slices.Equal(order, want) {
		v.t.Errorf("the order is %q, want %q", order, want)
	}
	v.open("repository?name=team/app")
	v.do(chromedp.KeyEvent(kb.Tab+kb.Enter), chromedp.KeyEvent(kb.Tab))
	if at := v.evaluate[string](`document.activeElement.closest("main") ? "main" : document.activeElement.outerHTML`); at != "main" {
		v.t.Errorf("past the skip link comes %s", at)
	}
}

// testNoScripts does without scripts what others do with them.
func testNoScripts(v *visitor) {
	if _, err := chromedp.Call[emulation.SetScriptExecutionDisabledParams, cdp.Empty](v.Context,
		emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true}); err != nil {
		v.t.Fatal(err)
	}
	v.logIn("root")
	v.open("")
	v.want(200, v.follow(chromedp.SendKeys(chromedp.CSS("[type=search]"), "team/odd"+kb.Enter)), "team/odd")
	v.want(200, v.press("tbody a"), "Your permissions")
	v.want(200, v.press("#delete [value=delete]"), "Repository deleted")
	if strings.Contains(v.text(), "team/odd:") {
		v.t.Error("the repository is still there")
	}
}
