package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

const checkPolicy = `
rules:
  - {repositories: ["**"], subjects: ["group:admins"], rights: [admin]}
  - {repositories: ["team/*"], subjects: ["robot:ci"], rights: [push]}
immutable: [{repositories: ["**"], tags: ["*"]}]
`

// checkedSite has TLS, logins and redirects. The robot root may do everything, and ci may push but not delete.
type checkedSite struct {
	*site
	// registry and ca are what the check is given.
	registry, ca string
	secrets      string
}

func startCheckedSite(t *testing.T, nodes int, configure ...func(*settings.Config)) *checkedSite {
	s, dir := &checkedSite{}, t.TempDir()
	s.site = startSite(t, nodes, append(configure, withLogins, func(cfg *settings.Config) {
		host, _, _ := strings.Cut(cfg.Registry.Listen, ":")
		files, err := identity.MakeRegistryCertificate(dir, []string{host})
		if err != nil {
			t.Fatal(err)
		}
		cfg.Registry.PlainHTTP, cfg.Registry.URL = false, "https://"+cfg.Registry.Listen
		cfg.Registry.TLS.Cert, cfg.Registry.TLS.Key, s.ca = files.Cert, files.Key, files.CA
	})...)
	root := s.atoll("robot add root --group admins")
	s.secrets = folderOf(t, "root", root, "ci", s.atoll("robot add ci"), "nobody", "wrong")
	s.policy(checkPolicy)
	for _, m := range s.Members {
		m.User = url.UserPassword("root", root)
	}
	s.registry = s.Members[0].Config.Registry.Listen
	return s
}

// checkUntil returns the output with single spaces, and then "error:" with the command's.
func (s *checkedSite) checkUntil(ctx context.Context, user, args string) string {
	login := "--anonymous"
	if user != "" {
		login = "--user " + user + " --password-file " + s.secrets + "/" + user
	}
	var out bytes.Buffer
	if err := run(ctx, strings.Fields(fmt.Sprintln("check --engines none --ca", s.ca, login, s.registry, args)), &out, &out); err != nil {
		fmt.Fprintln(&out, "error:", err)
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

func (s *checkedSite) check(user, args string, says ...string) string {
	s.t.Helper()
	out := s.checkUntil(s.t.Context(), user, args)
	s.has("check "+args, out, says...)
	return out
}

// behindProxy has later checks go through a proxy, whose requests a function gets first.
func (s *checkedSite) behindProxy(handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: s.Members[0].Config.Registry.Listen})
	proxy.Transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, proxy) }))
	s.t.Cleanup(server.Close)
	s.registry = server.URL
	s.ca = folderOf(s.t, "ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))) + "/ca"
}

func TestCheckSaysOnlyWhatItHasTried(t *testing.T) {
	s := startCheckedSite(t, 1)
	s.check("", "", "TLS ok", "login not checked", "image not checked", "redirect not checked", "!error:")
	s.check("nobody", "", "login FAILED", "wrong name or password", "!image", "error:")
	s.check("", "--push team/app", "push FAILED", "atoll login")
	s.check("ci", "--push other/app", "push FAILED", "ask for that permission")
	s.check("ci", "--push team/app", "upload ok", "push not checked", "read-back not checked", "removal ok cancelled", "!error:")
	s.check("root", "--push team/app", "read-back ok", "removal ok deleted the temporary repository", "!error:")
	s.has("the catalog", s.http(200, "GET", "/v2/_catalog", ""), `"repositories":[]`)

	s.push("team/aaa", "banned")
	s.atoll("gate ban team/aaa:banned --reason malware")
	digest := s.push("team/app", "v1")
	s.check("ci", "--push team/app", "chose team/app:v1", "blob ok", "lacks the permission to delete", "removal ok cancelled", "!error:")
	s.check("root", "team/app@"+digest+" --push team/app", "read-back ok", "removal ok deleted the blob", "redirect not checked", "!error:")
	s.check("ci", "team/app:v1 --json", `"ok": true`, digest, `"name": "redirect", "result": "not checked"`)
	s.check("ci", "team/app:v2 --json", `"ok": false`, `"remedy": "check the image's name`, "error:")
	s.check("ci", "team/aaa:banned", "manifest FAILED", "malware", "atoll gate check")
	s.check("", "team/app:v1", "manifest FAILED", "atoll login")
	s.registry = "http://" + s.registry
	s.check("", "", "registry FAILED", "https://")
}

func TestCheckRemovesAnInterruptedPush(t *testing.T) {
	s := startCheckedSite(t, 1)
	s.push("team/app", "v1")
	for _, method := range []string{"PATCH", "PUT"} {
		ctx, interrupt := context.WithCancel(t.Context())
		var pushed atomic.Value
		s.behindProxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if node.ServeHTTP(w, r); r.Method == method { // The answer is not flushed yet.
				pushed.Store(w.Header().Get("Location"))
				interrupt()
			}
		})
		s.has(method, s.checkUntil(ctx, "root", "--push team/app"), "removal ok", "error: the check was interrupted", "!FAILED")
		s.has(method, s.http(404, "GET", pushed.Load().(string), ""), "BLOB_")
		interrupt()
	}
}

func TestCheckFindsWhatProxiesRefuse(t *testing.T) {
	s := startCheckedSite(t, 1)
	s.push("team/app", "v1")
	refuse := func(method string, status int) {
		s.behindProxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.Method != method {
				node.ServeHTTP(w, r)
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(status)
		})
	}
	refuse("PATCH", 413)
	s.check("root", "--push team/app", "push FAILED 413", "client_max_body_size", "removal ok")
	refuse("DELETE", 405)
	s.check("root", "--push team/app", "removal FAILED the push may remain in team/app", "error:")
	refuse("GET", 403)
	s.check("", "", "FAILED 403", "a proxy may have answered")
	refuse("GET", 502)
	s.check("", "", "registry FAILED 502", "that the proxy reaches the nodes")
}

func TestCheckFollowsRedirects(t *testing.T) {
	s := startCheckedSite(t, 3)
	s.push("team/aaa", "small")
	if _, err := s.PushImage("team/app", "large", [][]byte{nodetest.Bytes(0, 2<<20)}, s.Members...); err != nil {
		t.Fatal(err)
	}
	await := func(user, args, line string) (out string) {
		s.Eventually(nodetest.FormTimeout, line, func() error {
			if out = s.check(user, args); !strings.Contains(out, line) {
				return fmt.Errorf("the check says %s", out)
			}
			return nil
		})
		return out
	}
	s.check("ci", "", "chose team/app:large", "!node ok", "!error:")
	const push = "team/aaa:small --push team/app" // Each push has its home on a random node.
	s.has("a redirected push", await("root", push, "redirect ok"), "node ok n1", "node ok n2", "node ok n3", "!error:")

	last := s.Members[2]
	last.Stop()
	last.Config.Registry.URL = "https://" + last.Config.Operations.Listen // That port has no TLS.
	last.Config.Registry.Unchecked = true                                 // Otherwise the nodes may stop redirecting there before a push has its home there.
	last.Start()
	last.WaitReady()
	s.has("a wrong target", await("root", push, "read-back FAILED"), "to which it redirects", "registry.url", "removal ok", "node FAILED n3")
}

func TestCheckWithoutQuorum(t *testing.T) {
	for reads, step := range map[string]string{settings.ReadsConsistent: "image", settings.ReadsAvailable: "quorum"} {
		t.Run(reads, func(t *testing.T) {
			s := startCheckedSite(t, 3, func(cfg *settings.Config) { cfg.Reads = reads })
			s.check("ci", "", "!error:")
			s.Eventually(nodetest.FormTimeout, "all nodes vote", func() error {
				if out := s.atoll("status --json"); strings.Count(out, `"voter": true`) != 3 {
					return fmt.Errorf("the status is %s", out)
				}
				return nil
			})
			s.Isolate(s.Members[0])
			s.check("ci", "", "login ok", step+" FAILED", "no quorum", "atoll status")
			if reads == settings.ReadsConsistent { // Otherwise only a client that may read something is warned.
				s.check("", "", "image FAILED", "no quorum")
				s.check("ci", "team/app:v1", "manifest FAILED 503", "quorum")
			}
		})
	}
}

func TestCheckAtStandby(t *testing.T) {
	s := startCheckedSite(t, 1)
	standby, primary := s.another(withLogins), s.Members[0].URL()
	s.push("team/app", "v1")
	token := folderOf(t, "token", s.atoll("standby token --name second")) + "/token"
	standby.atoll("standby follow " + primary + " --token-file " + token + " --ca " + s.ca)
	s.atoll(awaitStandby)
	s.registry = standby.Members[0].URL()
	s.check("ci", "", "blob ok", "TLS not checked plain HTTP", "!error:")
	s.check("ci", "--push team/app", "push FAILED", primary, "!removal")
}
