package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/node/settings"
)

const podAudience = "registry.invalid"

// startShop has a private project for the pods of prod's namespace shop, and an internal one.
func startShop(t *testing.T, nodes int, configure ...func(*settings.Config)) *site {
	s := startCheckedSite(t, nodes, configure...).site
	s.policy(`rules: [{repositories: ["**"], subjects: ["robot:root"], rights: [admin]}, {repositories: ["**"], subjects: [authenticated], rights: [pull]}]`)
	s.atoll("project add shop")
	s.atoll("project add base --visibility internal")
	s.atoll("project member add shop group:prod:shop --role reader")
	s.push("shop/app", "v1")
	s.push("base/app", "v1")
	return s
}

func (s *site) addCluster(name, source string) {
	s.t.Helper()
	s.atoll("issuer add "+name+" --kubernetes --audience "+podAudience+" "+source, "saved with 1 key")
}

func fetchedFrom(c *issuertest.Cluster) string {
	return "--url " + c.URL + " --ca " + c.CAFile + " --token-file " + c.TokenFile
}

func shopPod(c *issuertest.Cluster) string { return c.PodToken("shop", "web", podAudience) }

func (s *site) pullWith(token string, status int, project string) string {
	s.t.Helper()
	return s.http(status, "GET", "/v2/"+project+"/app/manifests/v1", "", "Authorization", "Bearer "+token)
}

func (s *site) checkToken(token string, says ...string) {
	s.t.Helper()
	out, err := s.try("policy check shop/app --token " + folderOf(s.t, "token", token+"\n") + "/token")
	s.has("policy check", fmt.Sprint(out, err), says...)
}

func TestPodsGetOnlyWhatNamesThem(t *testing.T) {
	s := startShop(t, 1)
	prod, lab := issuertest.NewCluster(t), issuertest.NewCluster(t)
	s.addCluster("prod", "--keys "+prod.KeysFile)
	s.addCluster("lab", "--keys "+lab.KeysFile)
	s.refused("issuer add twin --kubernetes --audience "+podAudience+" --keys "+prod.KeysFile, "can't be told apart")
	s.pullWith(shopPod(prod), 200, "shop")
	s.pullWith(shopPod(prod), 403, "base")
	s.pullWith(shopPod(lab), 403, "shop")
	s.pullWith(prod.PodToken("blog", "web", podAudience), 403, "shop")
	s.has("another audience", s.askToken(401, "_oidc", prod.PodToken("shop", "web", "api"), ""), "ask for a token for")
	s.atoll("cluster settings set projects.self-service true")
	s.callAs("Bearer "+shopPod(prod), 403, "POST", "/projects", `{"name": "mine"}`)

	s.checkToken(shopPod(prod), "user:prod:shop:web", "project:reader")
	s.checkToken(shopPod(lab), "make group:lab:shop a member")
	s.checkToken("text", "no JSON Web Token")
	s.atoll("policy check group:prod:shop base/app", "nothing")
	s.atoll("policy check user:prod:shop:web base/app", "nothing")
	s.atoll("policy check user:prod:shop:web shop/app", "project:reader")
	s.refused("user logout prod:shop", "NAMESPACE:SERVICEACCOUNT")
	s.has("a member", s.warnings("project member add shop group:prod:system:serviceaccounts:shop --role reader"), "names no pod")
	s.has("another name", s.askToken(401, "oidc", shopPod(prod), ""), "_oidc")
	s.atoll("policy group list", "prod:shop", "!nobody")
	s.atoll("project member add base group:lab:system:serviceaccounts --role reader")
	s.pullWith(shopPod(lab), 200, "base")

	ending := prod.Sign(map[string]any{"sub": "system:serviceaccount:shop:web", "aud": podAudience, "exp": time.Now().Add(5 * time.Minute).Unix()})
	s.atoll("user logout prod:shop:old")
	s.checkToken(prod.Sign(map[string]any{"sub": "system:serviceaccount:shop:old", "aud": podAudience, "iat": 1}), "has ended the logins")
	s.has("a late login", s.askToken(200, "_oidc", ending, ""), `"expires_in":600`)
}

func TestLoginsEndWithTheirKey(t *testing.T) {
	s := startShop(t, 3)
	prod := issuertest.NewCluster(t)
	s.addCluster("prod", "--keys "+prod.KeysFile)
	first := s.bearerOf("_oidc", shopPod(prod))
	prod.Rotate()
	s.pullWith(shopPod(prod), 401, "shop")
	s.awaitOutput("status", "give issuer prod its new keys") // Another node has refused it.
	s.http(200, "GET", "/v2/", "", first...)

	s.refused("issuer change prod --url "+prod.URL, "unknown CA")
	s.refused("issuer change prod --url "+prod.URL+" --ca "+prod.CAFile, "answers 403")
	s.atoll("issuer change prod " + fetchedFrom(prod))
	s.http(401, "GET", "/v2/", "", first...)
	s.await("the note is gone", func() bool { return !strings.Contains(s.atoll("status"), "unknown key") })

	withdrawn := shopPod(prod)
	second := s.bearerOf("_oidc", withdrawn)
	prod.Rotate()
	s.await("the new key is fetched", func() bool {
		_, err := s.try("policy check shop/app --token " + folderOf(t, "token", shopPod(prod)) + "/token")
		return err == nil
	})
	s.http(401, "GET", "/v2/", "", second...)
	prod.Close()
	s.pullWith(withdrawn, 401, "shop")
	s.awaitOutput("status", "its last ones still count")
	s.atoll("issuer change prod --require kubernetes.io.namespace=shop")
	third := s.bearerOf("_oidc", shopPod(prod))
	s.refused("issuer change prod --require=", "--require is empty")
	s.atoll("issuer change prod --require none --json", "!require")
	s.http(401, "GET", "/v2/", "", third...)

	last := s.bearerOf("_oidc", shopPod(prod))
	s.has("the page", s.submit(200, "issuers", "do=remove&name=prod"), "No issuers")
	s.http(401, "GET", "/v2/", "", last...)
}

func TestIssuersInFiles(t *testing.T) {
	s := startShop(t, 1)
	prod, lab := issuertest.NewCluster(t), issuertest.NewCluster(t)
	file := fmt.Sprintf(`issuers:
  prod: {kind: kubernetes, audience: %s, url: %q, ca: {file: %s}, token: {file: %s}}
  lab: {kind: kubernetes, audience: %[1]s, keys: {file: %[5]s}, login-life: 120m}`, podAudience, prod.URL, prod.CAFile, prod.TokenFile, lab.KeysFile)
	s.apply(file, "", "2 changes made")
	s.awaitOutput("issuer list", "1 "+prod.URL)
	s.apply(file, "", "nothing to change")
	s.has("the dump", s.dump(), "token: (hidden)")
	s.apply(s.dump(), "--prune", "nothing to change")
	s.pullWith(shopPod(prod), 200, "shop")
	s.atoll("cluster keys list", "issuer prod")

	s.apply("issuers: {prod: {keys: {file: "+lab.KeysFile+"}}}", "--dry-run", "can't be told apart")
	s.apply("issuers: {prod: {url: '"+lab.URL+"', token: (hidden)}}", "", "no such secret to keep")
	s.apply("issuers: {prod: {url: '"+lab.URL+"'}}", "", "token none")
	s.awaitOutput("issuer list", "its last ones still count")
	s.pullWith(shopPod(prod), 200, "shop")
	s.apply("issuers: {prod: {keys: {file: "+prod.KeysFile+"}}}", "", "url none")
	s.pullWith(shopPod(prod), 200, "shop")
}

func TestPodsPullAfterADisaster(t *testing.T) {
	s := startSite(t, 1, withLogins)
	restored, standby := s.another(withLogins), s.another(withLogins)
	prod := issuertest.NewCluster(t)
	s.addCluster("prod", fetchedFrom(prod))
	prod.Close()
	s.beRobot("root", "--group admins")
	s.atoll("project add shop --owner group:prod:shop")
	s.push("shop/app", "v1")
	folder := folderOf(t, "token", s.atoll("standby token --name second"))
	s.atoll("backup --blobs --to " + folder + "/backup")
	restored.atoll("cluster restore --from " + folder + "/backup")
	restored.pullWith(shopPod(prod), 200, "shop")

	standby.atoll("standby follow --token-file " + folder + "/token " + s.Members[0].URL())
	standby.atoll("standby status --wait 1m")
	standby.pullWith(shopPod(prod), 200, "shop")
	s.atoll("issuer remove prod")
	standby.atoll("standby status --wait 1m")
	standby.pullWith(shopPod(prod), 401, "shop")
}

func TestAnIssuerOfTheSettingsBesideItsRecord(t *testing.T) {
	gitlab := issuertest.Start(t)
	s := startShop(t, 1, func(cfg *settings.Config) {
		cfg.Auth.Issuers = []settings.IssuerConfig{{Issuer: gitlab.URL, Audience: podAudience, Prefix: "old:"}}
	})
	job := func(project string) string {
		return gitlab.Sign(map[string]any{"iss": gitlab.URL, "aud": podAudience, "sub": "job", "project_path": project, "exp": time.Now().Add(time.Hour).Unix()})
	}
	flags := " --gitlab --require project_path=shop/web --audience " + podAudience + " --url " + gitlab.URL
	s.refused("issuer add old"+flags, "another name")
	s.has("the warning", s.warnings("issuer add prod"+flags), "has the same audience")
	s.pullWith(job("shop/web"), 200, "shop")
	s.pullWith(job("shop/web"), 403, "base")
	s.pullWith(job("shop/other"), 200, "base")
	s.checkToken(job("shop/other"), "user:old:job")
}
