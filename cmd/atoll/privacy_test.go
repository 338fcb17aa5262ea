package main

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// addUser returns the login of a new user. The line may go on with flags.
func (s *site) addUser(line string) string {
	s.t.Helper()
	answer := s.printed[access.AccountAnswer]("user add " + line)
	return basicLogin(answer.Account.Name, answer.Secret)
}

// loginFlags returns the flags by which another site logs in as a new robot.
func (s *site) loginFlags(name, rights string) string {
	s.t.Helper()
	return " --user " + name + " --password-file " + folderOf(s.t, "secret", s.atoll("robot add "+name+" "+rights)) + "/secret"
}

// startWithPrivateImage returns a site with logins, the private image pay/app:1 and the public one base/go:1.
func startWithPrivateImage(t *testing.T) (s *site, private, public string) {
	s = startSite(t, 1, enableLogins)
	s.atoll("project add pay")
	s.atoll("project add base --visibility public")
	s.beRobot("pusher", "--push **")
	return s, s.push("pay/app", "1"), s.push("base/go", "1")
}

func TestFileGetsNoLayerOutOfAPrivateProject(t *testing.T) {
	s, _, _ := startWithPrivateImage(t)
	file := s.export("pay/app:1 --since " + s.export("pay/app:1"))
	s.refused("image import --publish-private --prefix base/ --dry-run "+file, "1 fault")
	s.refused("image import --publish-private --prefix base/ "+file, "1 fault")
	layer := "/blobs/" + nodetest.Digest(nodetest.Bytes(1, layerBytes))
	s.http(404, "HEAD", "/v2/base/pay/app"+layer, "")
	s.atoll("image import --prefix pay/copy/ " + file)
	s.http(200, "HEAD", "/v2/pay/copy/pay/app"+layer, "")
}

func TestLoginAtAnUpstreamFetchesOnlyPublicImages(t *testing.T) {
	hub, private, public := startWithPrivateImage(t)
	cache := hub.emptySite()
	cache.atoll("upstream add hub "+hub.Members[0].URL()+hub.loginFlags("cache", "--pull **"), "only public images")
	cache.serves("hub/base/go", "1", public)
	for _, path := range []string{"manifests/1", "manifests/" + private, "tags/list"} {
		cache.has(path, cache.http(404, "GET", "/v2/hub/pay/app/"+path, ""), "--repositories")
	}
	cache.atoll("upstream change hub --ttl 1m", "only public images")
	cache.has("the dump", cache.dump(), "public-only: true")
	cache.atoll("upstream change hub --repositories base/*,pay/*", "private images in base/*, pay/*")
	cache.serves("hub/pay/app", "1", private)

	closed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", `Basic realm="closed"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer closed.Close()
	add := "upstream add closed " + closed.URL + hub.loginFlags("other", "")
	cache.refused(add, "has nothing public")
	cache.atoll(add + " --repositories **")
}

func TestUpstreamThatRefusesEverythingIsInTheStatus(t *testing.T) {
	s, hub := startSite(t, 1), registrytest.New(t, registrytest.Options{})
	hub.Image("team/app", "1", []byte("layer"))
	s.atoll("upstream add hub " + hub.URL)
	s.atoll("upstream list --json", `"ttl": "10s"`)
	s.atoll("upstream change hub --ttl 0")
	s.http(200, "GET", "/v2/hub/team/app/manifests/1", "")
	mend := hub.On("", registrytest.Status(http.StatusGone))
	s.has("the pull", s.http(200, "GET", "/v2/hub/team/app/manifests/1", ""), "may be out of date")
	s.atoll("status", "upstream hub has refused a tag that is cached")
	mend()
	s.http(200, "GET", "/v2/hub/team/app/manifests/1", "")
	s.atoll("status", "!has refused")
}

func TestCopyOfAPrivateProjectIsPrivate(t *testing.T) {
	west, private, public := startWithPrivateImage(t)
	east, from := west.emptySite(), " --from "+west.Members[0].URL()+west.loginFlags("east", "--pull **")
	east.atoll("mirror add all --prefix all/ --repositories **" + from)
	east.atoll("mirror run all", "pay/app: is left out")
	east.serves("all/base/go", "1", public)
	east.atoll("mirror add pay --repositories pay/**" + from)
	east.refused("mirror run pay", "")
	east.atoll("mirror show pay", "make pay a private project")

	west.atoll("mirror add out --prefix out/ --repositories ** --to " + east.Members[0].URL())
	west.atoll("mirror run out")
	east.serves("out/base/go", "1", public)

	east.atoll("image import --prefix everything/ " + west.export("**"))
	file := west.export("pay/**")
	east.refused("image import "+file, "1 fault")
	east.atoll("repository list", "!pay/app")

	east.atoll("image import --publish-private --prefix shown/ " + file)
	east.serves("shown/pay/app", "1", private)
	east.atoll("project add pay")
	east.atoll("mirror run pay")
	east.serves("pay/app", "1", private)

	west.atoll("project change base --visibility private")
	west.push("base/go", "2")
	west.atoll("mirror run out")
	east.http(404, "GET", "/v2/out/base/go/manifests/2", "")
}

func TestWebhookHearsOfAPrivateProjectOnlyByItsName(t *testing.T) {
	s, _, _ := startWithPrivateImage(t)
	heard := map[string]chan string{"/all": make(chan string, 10), "/pay": make(chan string, 10)}
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A short one fails below.
		heard[r.URL.Path] <- string(body)
	}))
	defer endpoint.Close()
	s.atoll("webhook add all " + endpoint.URL + "/all --actions push")
	s.atoll("webhook add pay " + endpoint.URL + "/pay --actions push --repositories pay/**")
	s.push("pay/app", "2")
	s.push("base/go", "2")
	s.has("the first event for **", <-heard["/all"], "base/go")
	s.has("the first event for pay/**", <-heard["/pay"], "pay/app")
}

func TestDevelopersPushOnlyOutsideOfProjects(t *testing.T) {
	s, _, _ := startWithPrivateImage(t)
	sam := s.addUser("sam --group developers")
	s.http(202, "POST", "/v2/app/blobs/uploads/", "", "Authorization", sam)
	s.http(403, "POST", "/v2/base/go/blobs/uploads/", "", "Authorization", sam)
	s.atoll("status", "!developers")
	s.policy(`rules: [{repositories: ["**"], subjects: ["group:developers"], rights: [push], spare-private: true}]`)
	s.atoll("status", "outside-projects: true")
}

func TestOnlyInsidersSeeWhereAnImageRuns(t *testing.T) {
	s, _, _ := startWithPrivateImage(t)
	stranger, member := s.addUser("tom"), s.addUser("lea")
	s.atoll("project member add base user:lea --role reader")
	s.atoll(s.reportOf("HOST/base/go:1 payroll/salaries"))
	s.has("a member's list", s.callAs(member, 200, "GET", "/running", ""), "prod", "payroll/salaries")
	for _, path := range []string{"/running", "/running?limit=1", "/running?repository=base/go&reference=1"} {
		s.has(path, s.callAs(stranger, 200, "GET", path, ""), "base/go", "!prod", "!payroll")
	}
	s.has("a guess", s.callAs(stranger, 200, "GET", "/running?reporter=prod", ""), "!base/go")
}

func TestBackupInTheClearHasNoSecretsForOtherServers(t *testing.T) {
	s, folder := startSite(t, 1), t.TempDir()
	secret := folderOf(t, "secret", oldSecret) + "/secret"
	s.atoll("upstream add hub http://127.0.0.1:1 --user ann --repositories library/* --password-file " + secret)
	s.atoll("mirror add west --from http://127.0.0.1:1 --user ann --repositories team/** --password-file " + secret)
	s.atoll("webhook add chat http://127.0.0.1:1/" + oldSecret)
	s.atoll("backup --to "+folder, "leaves out 3 secrets")
	s.alone("backup check --from "+folder, "the secret of upstream hub is left out")
	saved, err := exec.CommandContext(t.Context(), "find", folder, "-type", "f", "-exec", "gzip", "-cdf", "{}", "+").Output()
	if err != nil || !bytes.Contains(saved, []byte("127.0.0.1:1")) || bytes.Contains(saved, []byte(oldSecret)) {
		t.Errorf("the backup lacks the servers' addresses, or has their secret: %v", err)
	}
	next := s.emptySite()
	next.has("the restore", next.warnings("cluster restore --from "+folder),
		"atoll upstream change hub --password-file", "atoll mirror change west --password-file", "atoll webhook change chat --url")
	next.atoll("status", "upstream hub fetches nothing")
	next.refused("mirror resume west", "not in the backup")
	next.refused("webhook resume chat", "--url")
	next.atoll("upstream change hub --password-file " + secret)
	next.atoll("cluster seal status", "mirror west", "!upstream hub")
}
