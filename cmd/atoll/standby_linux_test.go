package main

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/remote"
)

const awaitStandby = "standby status --wait 2m"

func TestStandbyTakesOverAndGivesBack(t *testing.T) {
	first := startEdgeSite(t, 1)
	second := first.another(withLogins)
	a, b := first.Members[0], second.Members[0]
	issueCertificate(a, registryHost(a), registryHost(b))
	issueCertificate(b, registryHost(b))
	ca := first.trustedCA()
	first.leadEdgesTo(a, ca)
	edge := first.newEdge("one").start()
	good, bad := first.image("team/app", "good"), first.image("team/app", "bad")

	first.refused(awaitStandby, "no standby follows")
	follow := "standby follow " + a.URL() + " --token-file " + first.write("standby.token", first.atoll("standby token --name second"))
	second.refused(follow, "certificate")
	second.refused(follow+" --ca "+first.write("empty", ""), "is empty")
	second.atoll(follow+" --limit 50MiB --ca "+ca, "follows "+a.URL())
	second.atoll(awaitStandby, "standby of "+a.URL(), "at most 50", "following")
	second.as("other", first.secrets["other"])
	second.http(403, "GET", "/v2/"+good.tag, "")

	first.atoll("gate ban team/app:bad --reason malware")
	first.atoll("robot rotate other --keep 0")
	first.atoll(awaitStandby, "with 1 standby", "second "+b.URL())
	second.http(401, "GET", "/v2/"+good.tag, "")
	b.User = a.User
	second.has("a banned image", second.http(403, "GET", "/v2/"+bad.tag, ""), "malware")
	second.has("a push", second.http(403, "POST", "/v2/team/app/blobs/uploads/", ""), a.URL())
	second.refused("robot add late", a.URL())
	second.atoll("cluster keys list", "standby second")
	second.has("the page", second.http(200, "GET", "/ui/standbys", ""), "standby of "+a.URL(), "following", "!New token")

	second.atoll("standby promote", "nothing was lost")
	first.refused("robot add late", b.URL())
	first.leadEdgesTo(b, ca)
	edge.pulls("kubelet", good)
	later := second.push("team/app", "later")
	edge.get("kubelet", "team/app/manifests/later", "status 200", later)

	first.atoll(awaitStandby, "standby of "+b.URL())
	first.has("the way back", first.submit(200, "standbys", "do=promote"), "is the primary now")
	first.leadEdgesTo(a, ca)
	edge.get("kubelet", "team/app/manifests/later", "status 200", later)
	edge.pulls("kubelet", first.image("team/app", "back"))
	first.has("a removal", first.submit(200, "standbys", "do=remove&name=second"), "No standbys")
	second.refused(awaitStandby, "does not know the standby token")
}

func TestOldPrimaryListsWhatOnlyItHas(t *testing.T) {
	first := startEdgeSite(t, 1)
	second := first.another(withLogins)
	a, b := first.Members[0], second.Members[0]
	token := regexp.MustCompile(`atoll_standby_\w+`).FindString(first.submit(200, "standbys", "do=token&name=second"))
	follow := "standby follow --token-file " + first.write("standby.token", token) + " "
	first.push("app", "shared")
	second.atoll(follow + a.URL())
	first.atoll(awaitStandby)

	b.User = a.User
	b.Stop()
	first.push("app", "stranded")
	first.refused("standby status --wait 1s", "not everything has arrived")
	a.Stop()
	b.Start()
	b.WaitReady()
	second.refused("standby promote", "--force")
	second.atoll("standby promote --force --dry-run", "behind", "nothing has changed", "!still answers")
	second.has("the check", second.submit(200, "standbys", "do=check"), "If you promote", "is a standby")
	second.atoll("standby promote --force", "behind", "retention is paused")
	second.atoll("standby status", "may still take pushes")
	second.has("the page", second.http(200, "GET", "/ui/standbys", ""), "Forget it")

	a.Start()
	a.WaitReady()
	first.awaitOutput("standby status", "fenced")
	first.has("the page", first.http(200, "GET", "/ui/standbys", ""), "is fenced")
	first.awaitOutput("standby status", "app:stranded")
	first.atoll(follow+b.URL()+" --dry-run", "app:stranded", "!app:shared", "would be refused")
	first.refused(follow+b.URL(), "atoll standby rescue")
	first.atoll(follow+b.URL()+" --force", "app:stranded")
	first.atoll(awaitStandby)
	first.has("the page", first.http(200, "GET", "/ui/standbys", ""), "app:stranded")
	first.atoll("standby rescue --dry-run", "rescued tag app:stranded")
	second.http(404, "GET", "/v2/app/manifests/stranded", "")
	first.has("the rescue", first.submit(200, "standbys", "do=rescue"), "rescued", "!Only at this site")
	second.http(200, "GET", "/v2/app/manifests/stranded", "")
}

func TestStandbyOutlastsNewCAs(t *testing.T) {
	first := startEdgeSite(t, 1)
	second := first.another(withLogins)
	a, b := first.Members[0], second.Members[0]
	issueCertificate(a, registryHost(a), registryHost(b))
	issueCertificate(b, registryHost(b))
	second.atoll("standby follow " + a.URL() + " --ca " + first.trustedCA() + " --token-file " + first.write("token", first.atoll("standby token")))
	for range 2 {
		second.atoll(awaitStandby)
		first.atoll("cluster ca registry --replace")
	}
	a.Stop() // This ends the connections.
	a.Start()
	a.WaitReady()
	first.atoll(awaitStandby, "following")
}

// issueCertificate restarts a node with a certificate from its cluster.
func issueCertificate(m *nodetest.Member, names ...string) {
	m.Stop()
	m.Config.Registry.PlainHTTP = false
	m.Config.Registry.TLS.Issue = names
	m.Start()
	m.WaitReady()
}

// trustedCA returns the file that 'atoll trust' installs.
func (s *edgeSite) trustedCA() string {
	host, ca := s.Members[0].Config.Registry.Listen, s.site.printed[cluster.RegistryCA]("cluster ca registry")
	if _, err := runCommand(s.t, "trust", host, "--fingerprint", ca.Fingerprint, "--root", s.dir); err != nil {
		s.t.Fatal(err)
	}
	return remote.TrustFile(filepath.Join(s.dir, "etc"), "docker", host)
}

// leadEdgesTo has the balancer send all requests to a node, which needs a certificate of the CA in a file.
func (s *edgeSite) leadEdgesTo(m *nodetest.Member, caFile string) {
	roots := x509.NewCertPool()
	if ca, err := os.ReadFile(caFile); err != nil || !roots.AppendCertsFromPEM(ca) {
		s.t.Fatalf("%s has no CA: %v", caFile, err)
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: m.Config.Registry.Listen})
	proxy.Transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
	s.fault.Store(new(func(w http.ResponseWriter, r *http.Request) bool {
		proxy.ServeHTTP(w, r)
		return true
	}))
}
