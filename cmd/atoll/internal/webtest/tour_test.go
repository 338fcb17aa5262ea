package webtest

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/internal/demo"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/web"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/socket"
)

var (
	pictures = flag.String("pictures", "", "a folder for a picture of each page in each width and colour scheme")
	only     = flag.String("only", "", "have the browser look only at the addresses that match this regular expression")
)

// password is that of all users.
const password = "a password for all"

// long begins every name that is as long as names get, and has no place to break a line.
const long = "wwwlongwww"

func longName(length int) string { return long + strings.Repeat("m", length-len(long)) }

// operatorName has a name that is longer than the menu has room for.
var operatorName = "operator-" + strings.Repeat("m", 40)

// unlinked are the pages to which only a form, or a link from elsewhere, leads.
var unlinked = []string{
	"invitation", "login", "sso", "callback", "history", "history.csv", "log", "find?package=openssl",
	"help?words=x509+certificate", "help?page=configuration", "help?page=monitoring",
	"check?subject=ann", "check?subject=ann&image=shop/web", "me?repository=shop/web", "departure?kind=user&name=ben&do=remove",
	"compare?repository=shop/web&from=2.4.0&to=2.4.1", "?search=web", "?search=nothing-like-it", "projects?search=nothing-like-it", "no-such-page",
}

// kinds has an artifact of each kind, since a crawl would reach maxAlike with images alone. The first links to what is attached to it.
var kinds = []string{
	"image?repository=shop/web&reference=2.4.1", "image?repository=shop/charts/shop&reference=1.4.0", "image?repository=ml/support-assistant&reference=q4",
	"image?repository=shop/sboms/till&reference=5.1.0", "image?repository=tools/shopctl&reference=1.8.0",
}

// readLayerCommand is the first argument of the process that reads a layer.
const readLayerCommand = "read-layer"

// TestEveryPage follows all links, and has the browser look at each page that shows something in a way that none before it has.
func TestEveryPage(t *testing.T) {
	needtest.Slow(t, "takes a browser")
	c := nodetest.StartWithTokens(t, 1, func(m *nodetest.Member) {
		m.Config.Auth.Enabled = true
		m.Options = append(m.Options, node.WithLayerReader("/proc/self/exe", readLayerCommand))
	})
	m := c.Members[0]
	admin := access.NewAccount{Name: operatorName, Kind: access.KindUser, Groups: []string{"admins"}, Password: password}
	if _, err := m.Call(t.Context(), access.CreateAccount, api.WithBody(admin)); err != nil {
		t.Fatal(err)
	}
	m.User = url.UserPassword(operatorName, password)
	s, b := newSite(t, m), startBrowser(t, m)
	look := func(name, user string, more ...string) {
		t.Run(name, func(t *testing.T) {
			s.t, b.t = t, t
			b.logIn(user)
			for _, address := range s.crawl(user, more) {
				b.inspect(name, address)
			}
		})
		s.t, b.t = t, t
	}

	s.post("settings", "do", "inventory", "value", "false") // until the last stage, so that pages are seen with and without packages
	look("empty", operatorName)
	s.post("projects", "do", "create", "name", "empty", "visibility", "private")
	look("empty-project", operatorName)

	fillDemo(t, s)
	look("demo", operatorName, slices.Concat(kinds, unlinked)...)
	look("member", "ann")
	look("visitor", "", "login")

	fillLongNames(t, c, s)
	look("long", operatorName, "?search="+long, "check?subject="+longName(64), "departure?kind=user&do=remove&name="+longName(64))

	fillTroubles(t, c, s)
	fillEdges(t, c, s)
	look("troubles", operatorName, "edges", edgeGroupPage, vulnerableImage, bannedImage, deletedRepository, "packages?repository=payments/ledger&reference=3.2.0", "find?package=curl")

	for _, route := range web.New(nil).Routes() {
		page, isPage := strings.CutPrefix(strings.TrimSuffix(route, "{$}"), "GET "+web.Prefix)
		if isPage && page != "static/" && !s.reached[page] {
			t.Errorf("no link leads to %s: give the cluster something that links there, or list the page as unlinked", route)
		}
	}
}

// fillDemo adds the demo, and what it lacks since it talks to no other server.
func fillDemo(t *testing.T, s *site) {
	cluster := demo.Cluster{Host: s.m.Config.Registry.Listen, PlainHTTP: true, Client: s.client, Operator: socket.Node(s.m.Config.Home()), Password: password}
	if _, err := demo.Fill(t.Context(), cluster); err != nil {
		t.Fatal(err)
	}
	if _, page := s.ask(operatorName, http.MethodGet, "repository?name=ml/support-assistant", nil); !strings.Contains(page, "Drafts answers to customers") {
		t.Error("a repository lacks the description that its model has in an annotation")
	}
	connect(t, s, "west", "shop+deploy", "Our other site")
	s.post("project?name=shop", "do", "member-add", "kind", "user", "who", "anne", "role", "reader")
	s.post("accounts", "do", "create", "name", "erik", "invite", "true")
	s.post("robots", "do", "secret", "name", "shop+ci", "keep", "24")
	s.post("tasks", "do", "verify")
}

// connect adds a mirror, an upstream, an import, a webhook, a join token, an issuer, a standby token and a secret.
func connect(t *testing.T, s *site, name, webhook, description string) {
	other := registrytest.New(t, registrytest.Options{})
	other.Image("app", "v1", []byte("layer"))
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(endpoint.Close)
	s.post("mirrors", "do", "save", "name", name, "url", other.URL, "repositories", "app", "prefix", "from-"+name)
	s.post("upstreams", "do", "add", "name", name, "url", other.URL, "repositories", "**", "ttl", "1h")
	s.post("import", "do", "save", "url", other.URL, "prefix", "old-"+name)
	s.post("webhooks", "do", "save", "name", webhook, "url", endpoint.URL+"/"+name, "format", "docker")
	s.post("webhook?name="+url.QueryEscape(webhook), "do", "test")
	s.post("tokens", "do", "create", "ttl", "24h", "uses", "1", "description", description[:min(len(description), 200)])
	s.post("issuers", "do", "add", "name", name, "kind", "kubernetes", "audience", name, "keys", issuertest.NewCluster(t).Keys())
	s.post("standbys", "do", "token", "name", name)
	s.post("me", "do", "create-secret", "days", "30", "description", description)
}

func fillLongNames(t *testing.T, c *nodetest.Cluster, s *site) {
	name, text := longName(64), longName(200)+strings.Repeat(" and more words", 20)
	project, repository := "project?name="+name, name+"/"+longName(150)
	s.post("accounts", "do", "create", "name", name, "groups", name, "description", text)
	s.post("projects", "do", "create", "name", name, "kind", "user", "who", name, "visibility", "public", "quota", "5G", "description", text)
	s.post(project, "do", "robot-add", "name", long, "role", "maintainer", "shared", "true", "ttl", "720", "description", text)
	s.post(project, "do", "immutable-add", "tags", name+"*")
	s.post(project, "do", "retention-add", "newest", "1", "repositories", repository)
	connect(t, s, longName(40), name+"+"+long, text)
	for i, tag := range []string{"a" + longName(127), "b" + longName(127), longName(128)} {
		if _, err := c.PushImage(repository, tag, [][]byte{slices.Repeat([]byte{byte(i)}, 1000)}, s.m); err != nil {
			t.Fatal(err)
		}
	}
	readme := strings.ReplaceAll("# X\n\n[X](https://example.com) `X`\n\n| X | X |\n|-|-|\n| X | X |\n\n```\nX\n```\n", "X", longName(150))
	s.post("repository?name="+repository, "do", "describe", "description", text[:250], "readme", readme)
}
