package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// level2Policy adds what release 0.1.0 does not know to releasedPolicy.
const level2Policy = `  - {repositories: ["**"], subjects: ["group:operators"], rights: [operate]}
  - {repositories: ["hub.example/**", "west/**"], subjects: ["robot:ci"], rights: [pull]}
retention:
  - {repositories: ["team/shop"], keep: {newest: 10, pushed-within: 14d, pulled-within: 30d, tags: [latest]}, untagged-after: 7d}
quotas:
  - {repositories: ["team/small"], bytes: 1GiB, tags: 1, warn: 85%}
`

const (
	// shop is the repository with a history. No client of the load touches it.
	shop = "team/shop"
	// operatorName is one that release 0.1.0 refuses.
	operatorName = "jürgen@example.com"
	// sourcePassword opens the registry behind the mirror and the upstream.
	sourcePassword = "s3cret"
)

// level2Content is something of everything that release 0.2.0 can store, and 0.1.0 can't.
type level2Content struct {
	// ci is the secret of that robot, builder that of one with rules of its own. The operator has a session and a personal secret.
	ci, builder, session, personal string
	// latest has replaced an image under that tag. deleted and retired are in the history, the latter with its whole repository.
	latest, replaced, deleted, retired libraryImage
	// source is the registry behind the mirror and the upstream, and cached what the upstream has fetched from it.
	source *registrytest.Registry
	cached registrytest.Image
	hooks  *hookEndpoint
	views  views
}

// fillLevel2 stores it, by the first node's program.
func (c *releasedCluster) fillLevel2(level1 *releasedContent) *level2Content {
	c.t.Helper()
	content := &level2Content{ci: level1.secret}
	level1.policy += level2Policy
	c.operate("policy", "set", filetest.Temp(c.t, level1.policy))
	content.fillAccounts(c)
	content.hooks = c.addHooks()
	content.fillHistory(c)
	content.hooks.pauseWithRefusals(c)
	content.fillOutside(c)
	for name, value := range map[string]string{
		"collect.events": "8d", "collect.grace": "2d", "collect.interval": "2m", "collect.untagged": "100d", "retention.history": "40d",
		"retention.notice": "2d", "retention.trail": "100d", "usage.metrics": "team/**", "usage.uncounted": "robot:builder",
	} {
		c.operate("cluster", "settings", "set", name, value)
	}
	c.operate("retention", "pause")
	c.operate("upgrade", "hold")
	content.views = c.takeViews()
	return content
}

// client returns a client of the first node, which is closed with the test.
func (c *releasedCluster) client(name, secret string) *registryClient {
	client := newRegistryClient(c.nodes[0].registry, name, secret)
	c.t.Cleanup(client.close)
	return client
}

// ask sends a request to the API, and returns the field secret of the answer, if it has one.
func (c *releasedCluster) ask(authorization, method, path, body string) (secret string) {
	c.t.Helper()
	header := http.Header{"Authorization": {authorization}, "Content-Type": {"application/json"}}
	_, text, err := c.client("", "").do(http.StatusOK, method, "/api/v1"+path, header, []byte(body))
	must(c.t, err)
	var answer struct{ Secret string }
	must(c.t, json.Unmarshal(text, &answer))
	return answer.Secret
}

func basicLogin(name, secret string) string {
	r := &http.Request{Header: http.Header{}}
	r.SetBasicAuth(name, secret)
	return r.Header.Get("Authorization")
}

func (content *level2Content) fillAccounts(c *releasedCluster) {
	c.t.Helper()
	login := basicLogin(operatorName, c.operate("user", "add", operatorName, "--group=operators", "--description=on call"))
	content.session = c.ask(login, http.MethodPost, "/me/sessions", `{"client":"a laptop"}`)
	content.personal = c.ask(login, http.MethodPost, "/me/secrets", `{"description":"for scripts","days":30}`)
	content.builder = c.operate("robot", "create", "builder", "--push=tools/**", "--ttl=30d")
	c.operate("robot", "rotate", "builder") // The first secret counts for another day.
	c.operate("user", "add", "left")
	c.operate("user", "disable", "left")
}

func (content *level2Content) fillHistory(c *releasedCluster) {
	c.t.Helper()
	for _, image := range []*libraryImage{&content.latest, &content.replaced, &content.deleted, &content.retired} {
		*image = imageOf("", inlineBytes, mirroredBytes)
	}
	client := c.client("ci", content.ci)
	must(c.t, client.pushImage(shop, "latest", content.replaced))
	must(c.t, client.pushImage(shop, "latest", content.latest))
	must(c.t, client.pushImage(shop, "old", content.deleted))
	must(c.t, client.pushImage("team/retired", "one", content.retired))
	must(c.t, client.pushImage("team/small", "one", content.latest))
	c.operate("image", "delete", shop+"@"+digestOf(content.deleted.manifest))
	c.operate("repository", "delete", "team/retired")
	must(c.t, client.pullImage(shop, "latest", content.latest))
	c.operate("retention", "run") // It deletes nothing, but has the node record its pulls.
	proctest.Eventually(c.t, proctest.ReadyTimeout, "the pull is on record", func() bool {
		var tags []struct{ Pulls int }
		must(c.t, json.Unmarshal([]byte(c.operate("tag", "list", shop, "--json")), &tags))
		return len(tags) == 1 && tags[0].Pulls == 1
	})
}

func (content *level2Content) fillOutside(c *releasedCluster) {
	c.t.Helper()
	content.source = registrytest.New(c.t, registrytest.Options{TLS: true, User: "ann", Password: sourcePassword})
	content.cached = content.source.Image("base", "one", layerOf(mirroredBytes))
	login := []string{"--user=ann", "--password-file=" + filetest.Temp(c.t, sourcePassword), "--ca=" + filetest.Temp(c.t, content.source.CA)}
	c.operate(append([]string{"upstream", "add", "hub.example", content.source.URL, "--ttl=1d"}, login...)...)
	c.operate(append([]string{"mirror", "add", "west", "--from=" + content.source.URL, "--repositories=base", "--prefix=west", "--every=1d"}, login...)...)
	content.pullFromSource(c, "hub.example/base", "one", content.cached)
	c.operate("mirror", "run", "west")
	c.operate("mirror", "pause", "west")
}

// pullFromSource pulls an image that the cluster has, or gets, from the other registry.
func (content *level2Content) pullFromSource(c *releasedCluster, repository, tag string, image registrytest.Image) {
	c.t.Helper()
	client := c.client("ci", content.ci)
	must(c.t, client.login(repository))
	must(c.t, client.pull(repository+"/manifests/"+tag, image.Digest.String()))
	for _, blob := range append(image.Layers, image.Config) {
		must(c.t, client.pull(fmt.Sprint(repository, "/blobs/", blob.Digest), blob.Digest.String()))
	}
}

// checkUpgraded wants all of it to be shown as before, and to work. It changes the content, so it can be called once.
func (content *level2Content) checkUpgraded(c *releasedCluster) {
	c.t.Helper()
	content.views.check(c, upgradedViews)
	c.ask("Bearer "+content.session, http.MethodGet, "/status", "")
	content.hooks.checkResumed(c, content.replaced, content.latest, content.deleted)
	content.use(c)
}

// checkRestored is checkUpgraded for what a backup has.
func (content *level2Content) checkRestored(c *releasedCluster) {
	c.t.Helper()
	content.views.check(c, restoredViews)
	c.operate("webhook", "resume", "deploy")
	content.use(c)
}

// use needs the records that no command shows: secrets, passwords, and the bytes of the history.
func (content *level2Content) use(c *releasedCluster) {
	c.t.Helper()
	c.ask(basicLogin(operatorName, content.personal), http.MethodGet, "/status", "")
	image, client := imageOf("", inlineBytes), c.client("ci", content.ci)
	must(c.t, c.client("builder", content.builder).pushImage("tools/app", "one", image))
	if err := client.pushImage("team/small", "two", image); statusOf(err) != http.StatusForbidden || !strings.Contains(err.Error(), "quota") {
		c.t.Errorf("a push beyond the quota: %v", err)
	}
	must(c.t, client.pushImage(shop, "new", image))
	content.hooks.await(c.t, "deploy", digestOf(image.manifest))
	content.useHistory(c)

	// Otherwise so early a withdrawal is a problem. The mirror knows the image's age only if it was copied at level 6 or later.
	c.operate("upstream", "change", "hub.example", "--min-age-exempt=base")
	c.operate("mirror", "change", "west", "--min-age-exempt=base")
	content.source.Delete("base", "one")
	content.source.Delete("base", content.cached.Digest.String())
	fresh := content.source.Image("base", "two", randomBytes(mirroredBytes))
	c.operate("mirror", "resume", "west")
	c.operate("mirror", "run", "west")
	for _, repository := range []string{"hub.example/base", "west/base"} {
		content.pullFromSource(c, repository, "one", content.cached)
		content.pullFromSource(c, repository, "two", fresh)
	}
	c.waitShown("hub.example/base@"+content.cached.Digest.String(), "upstream withdrawn")
}

// useHistory restores all that fillHistory has replaced or deleted.
func (content *level2Content) useHistory(c *releasedCluster) {
	c.t.Helper()
	client := c.client("ci", content.ci)
	must(c.t, client.pullImage(shop, "latest", content.latest))
	c.operate("tag", "restore", shop+":latest")
	must(c.t, client.pullImage(shop, "latest", content.replaced))
	c.operate("tag", "restore", shop+":old")
	must(c.t, client.pullImage(shop, "old", content.deleted))
	c.operate("repository", "restore", "team/retired")
	must(c.t, client.pullImage("team/retired", "one", content.retired))
}
