package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// audited is a registry with an audit log.
type audited struct {
	*authServer
	log  *audit.AuditLog
	file string
}

func startAudited(t *testing.T, configure ...func(*Config)) *audited {
	t.Helper()
	a := &audited{file: filepath.Join(t.TempDir(), "audit.log")}
	var err error
	if a.log, err = audit.Open(a.file, "n1", zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.log.Close() })
	a.authServer = startAuth(t, append(configure, func(cfg *Config) { cfg.Audit = a.log })...)
	return a
}

// records returns the records of a file.
func (a *audited) records(file string) (records []audit.AuditRecord) { return recordsOf(a.t, file) }

// next makes a request and returns its record, which is written after the response.
func (a *audited) next(request func()) audit.AuditRecord {
	a.t.Helper()
	before := len(a.records(a.file))
	request()
	gatewaytest.Eventually(a.t.(*testing.T), gatewaytest.Patience, func() bool { return len(a.records(a.file)) > before })
	all := a.records(a.file)
	if len(all) != before+1 {
		a.t.Fatalf("%d records of one request: %+v", len(all)-before, all[before:])
	}
	return all[before]
}

// TestAudit makes every kind of request that is logged.
func TestAudit(t *testing.T) {
	a := startAudited(t)
	digest := reference.DigestOf(reference.SHA256, []byte("blob"))
	index := reference.DigestOf(reference.SHA256, []byte(emptyIndex))
	manifest := withHeader("Content-Type", indexType)
	root := basic("root", "password of root")
	stranger, _ := metadata.NewRobotSecret(time.Now(), 0)
	var token string
	for _, c := range []struct {
		name    string
		request func()
		want    audit.AuditRecord
	}{
		{"login", func() { a.want(200, "GET", "/v2/", "", root) },
			audit.AuditRecord{Event: audit.EventLogin, Result: audit.ResultOK, Subject: "user:root", Method: "password", Request: "GET", Status: 200}},
		{"token", func() { token = a.token(user("alice"), "repository:a/app:pull,push,delete") },
			audit.AuditRecord{Event: audit.EventLogin, Result: audit.ResultOK, Subject: "user:alice", Method: "password", Token: "*", Scope: "repository:a/app:pull,push", Request: "GET", Status: 200}},
		{"wrong password", func() { a.want(401, "GET", "/token", "", basic("alice", "hunter2")) },
			audit.AuditRecord{Event: audit.EventLogin, Result: audit.ResultDenied, Login: "alice", Request: "GET", Status: 401, Code: errcode.Unauthorized}},
		{"wrong password on a route", func() { a.want(401, "GET", "/v2/a/app/tags/list", "", basic("al\nice", "hunter2")) },
			audit.AuditRecord{Event: audit.EventLogin, Result: audit.ResultDenied, Repository: "a/app", Request: "GET", Status: 401, Code: errcode.Unauthorized}},
		{"robot that is gone", func() { a.want(401, "GET", "/token", "", basic("gone", stranger)) },
			audit.AuditRecord{Event: audit.EventLogin, Result: audit.ResultDenied, Login: "gone", Request: "GET", Status: 401, Code: errcode.Unauthorized}},
		{"rubbish token", func() { a.want(401, "GET", "/v2/a/app/tags/list", "", bearer("rubbish")) },
			audit.AuditRecord{Event: audit.EventDenied, Result: audit.ResultDenied, Repository: "a/app", Request: "GET", Status: 401, Code: errcode.Unauthorized}},
		{"push", func() { a.push(bearer(token), "a/app", "blob") },
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultOK, Subject: "user:alice", Method: "password", Token: "*", Repository: "a/app", Digest: digest, Request: "POST", Status: 201}},
		{"upload", func() { a.want(202, "POST", "/v2/a/app/blobs/uploads/", "", basic("ci", a.robot)) },
			audit.AuditRecord{Event: audit.EventUpload, Result: audit.ResultOK, Subject: "robot:ci", Method: "robot", Repository: "a/app", Upload: "upload-1", Request: "POST", Status: 202}},
		{"bytes", func() { a.want(202, "PATCH", "/v2/a/app/blobs/uploads/upload-1", "blob", basic("ci", a.robot)) },
			audit.AuditRecord{Event: audit.EventUpload, Result: audit.ResultOK, Subject: "robot:ci", Method: "robot", Repository: "a/app", Upload: "upload-1", Request: "PATCH", Status: 202}},
		{"end of an upload", func() {
			a.want(201, "PUT", "/v2/a/app/blobs/uploads/upload-1?digest="+digest, "", basic("ci", a.robot))
		},
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultOK, Subject: "robot:ci", Method: "robot", Repository: "a/app", Upload: "upload-1", Digest: digest, Request: "PUT", Status: 201}},
		{"mount", func() { a.want(201, "POST", "/v2/b/app/blobs/uploads/?from=a%2Fapp&mount="+digest, "", root) },
			audit.AuditRecord{Event: audit.EventMount, Result: audit.ResultOK, Subject: "user:root", Method: "password", Repository: "b/app", Digest: digest, From: "a/app", Request: "POST", Status: 201}},
		{"manifest", func() { a.want(201, "PUT", "/v2/a/app/manifests/v1", emptyIndex, root, manifest) },
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultOK, Subject: "user:root", Method: "password", Repository: "a/app", Tags: []string{"v1"}, Digest: index, Request: "PUT", Status: 201}},
		{"manifest with tags", func() { a.want(201, "PUT", "/v2/a/app/manifests/"+index+"?tag=x&tag=y", emptyIndex, root, manifest) },
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultOK, Subject: "user:root", Method: "password", Repository: "a/app", Tags: []string{"x", "y"}, Digest: index, Request: "PUT", Status: 201}},
		{"denied push", func() { a.want(403, "PUT", "/v2/b/app/manifests/v1", emptyIndex, bearer(token), manifest) },
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultDenied, Subject: "user:alice", Method: "password", Token: "*", Repository: "b/app", Tags: []string{"v1"}, Request: "PUT", Status: 403, Code: errcode.Denied}},
		{"failed push", func() { a.want(400, "PUT", "/v2/a/app/manifests/v1", "{", root, manifest) },
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultFailed, Subject: "user:root", Method: "password", Repository: "a/app", Tags: []string{"v1"}, Request: "PUT", Status: 400, Code: errcode.ManifestInvalid}},
		{"denied pull", func() { a.want(403, "GET", "/v2/b/app/manifests/v1", "", bearer(token)) },
			audit.AuditRecord{Event: audit.EventDenied, Result: audit.ResultDenied, Subject: "user:alice", Method: "password", Token: "*", Repository: "b/app", Tags: []string{"v1"}, Request: "GET", Status: 403, Code: errcode.Denied}},
		{"delete", func() { a.want(202, "DELETE", "/v2/a/app/manifests/v1", "", root) },
			audit.AuditRecord{Event: audit.EventDelete, Result: audit.ResultOK, Subject: "user:root", Method: "password", Repository: "a/app", Tags: []string{"v1"}, Request: "DELETE", Status: 202}},
		{"delete of a blob", func() { a.want(202, "DELETE", "/v2/b/app/blobs/"+digest, "", root) },
			audit.AuditRecord{Event: audit.EventDelete, Result: audit.ResultOK, Subject: "user:root", Method: "password", Repository: "b/app", Digest: digest, Request: "DELETE", Status: 202}},
		{"no name", func() { a.want(400, "PUT", "/v2/%1b[2J%0a/manifests/v1", emptyIndex, root, manifest) },
			audit.AuditRecord{Event: audit.EventPush, Result: audit.ResultFailed, Repository: "\x1b[2J\n", Tags: []string{"v1"}, Request: "PUT", Status: 400, Code: errcode.NameInvalid}},
	} {
		got := a.next(c.request)
		if got.Client != "127.0.0.1" || got.RequestID == "" || got.Node != "n1" || time.Since(got.Time) > time.Minute || (got.Reason == "") != (got.Status < 400) {
			t.Errorf("%s: %+v", c.name, got)
		}
		c.want.UserAgent = "Go-http-client/1.1"
		if c.want.Token == "*" && got.Token != "" {
			c.want.Token = got.Token
		}
		got.Client, got.RequestID, got.Node, got.Time, got.Reason = "", "", "", time.Time{}, ""
		if fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", c.want) {
			t.Errorf("%s:\n%+v, want\n%+v", c.name, got, c.want)
		}
	}
	content, err := os.ReadFile(a.file)
	if err != nil || strings.ContainsAny(string(content), "\x1b\x00\r") {
		t.Errorf("the log has control characters, or %v", err)
	}
}

// TestAuditLeavesOut makes requests that are not logged, or only if pulls are.
func TestAuditLeavesOut(t *testing.T) {
	for _, pulls := range []bool{false, true} {
		a := startAudited(t, func(cfg *Config) { cfg.AuditPulls = pulls })
		digest := a.push(user("root"), "public/app", "blob")
		token := a.token(anonymously, "repository:public/app:pull")
		a.want(401, "GET", "/v2/", "")
		a.want(401, "POST", "/v2/a/app/blobs/uploads/", "")
		a.want(200, "GET", "/v2/", "", bearer(token))
		a.want(401, "GET", "/v2/_catalog", "", bearer(token))
		a.want(404, "GET", "/v2/public/app/manifests/v1", "", bearer(token))
		a.want(200, "GET", "/v2/public/app/blobs/"+digest, "", bearer(token))
		a.want(200, "HEAD", "/v2/public/app/blobs/"+digest, "", bearer(token))
		a.want(404, "GET", "/nothing", "")
		a.want(405, "PATCH", "/v2/", "")
		a.push(user("root"), "public/app", "the end")
		want := []string{audit.EventPush, audit.EventPush}
		if pulls {
			want = []string{audit.EventPush, audit.EventPull, audit.EventPull, audit.EventPush}
		}
		gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return len(a.records(a.file)) >= len(want) })
		var got []string
		for _, record := range a.records(a.file) {
			got = append(got, record.Event)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with pulls %t: %q", pulls, got)
		}
	}
}

// TestAuditOfCertificates: logins by certificate are logged, right or wrong, but not with each request.
func TestAuditOfCertificates(t *testing.T) {
	a := startAudited(t)
	ask := func(name, from string) func() {
		return func() {
			for range 3 {
				a.askCertified(name, from, "/v2/")
			}
		}
	}
	for _, c := range []struct {
		name, from string
		want       audit.AuditRecord
	}{
		{"alice", "192.0.2.1:1", audit.AuditRecord{Result: audit.ResultOK, Subject: "user:alice", Method: "certificate", Client: "192.0.2.1"}},
		{"alice", "192.0.2.2:1", audit.AuditRecord{Result: audit.ResultOK, Subject: "user:alice", Method: "certificate", Client: "192.0.2.2"}},
		{"stranger", "192.0.2.1:1", audit.AuditRecord{Result: audit.ResultDenied, Login: "stranger", Client: "192.0.2.1"}},
	} {
		got := a.next(ask(c.name, c.from))
		if got.Event != audit.EventLogin || got.Result != c.want.Result || got.Subject != c.want.Subject || got.Method != c.want.Method || got.Login != c.want.Login || got.Client != c.want.Client {
			t.Errorf("%s from %s: %+v", c.name, c.from, got)
		}
	}
	a.pass(login.ProvenFor)
	a.next(ask("alice", "192.0.2.1:1"))
	if got := a.next(func() { a.askCertified("stranger", "192.0.2.1:1", "/token") }); got.Login != "stranger" {
		t.Errorf("refused a token: %+v", got)
	}
}

// TestNoSecretIsLogged logs in by every method, right and wrong, and looks for the secrets in all logs and responses.
func TestNoSecretIsLogged(t *testing.T) {
	var log filetest.Log
	a := startAudited(t, func(cfg *Config) { cfg.Logger, cfg.AuditPulls = zerolog.New(&log), true })
	a.metadata.keys = []*proto.SigningKey{{Id: 1, Secret: []byte("a signing key")}}
	stranger, _ := metadata.NewRobotSecret(time.Now(), 0)
	reply := a.tokens(user("alice"), url.Values{"scope": {"repository:a/app:pull,push"}, "offline_token": {"true"}})
	digest := a.push(bearer(reply.Token), "a/app", "blob")
	signature := redirect.SignBlob(a.metadata.keys[0], "a/app", digest, time.Now().Add(time.Hour))
	wrong := "wrong-password-5f2c"
	secrets := []string{"password of alice", wrong, a.robot, stranger, reply.Token, reply.RefreshToken, "Basic ", "Bearer ", "atoll-signature", "cGFzc3dvcmQ"}
	for _, request := range []func() answer{
		func() answer { return a.do("GET", "/v2/", "", user("alice")) },
		func() answer { return a.do("GET", "/v2/", "", basic("alice", wrong)) },
		func() answer { return a.do("GET", "/v2/", "", basic(wrong, "alice")) },
		func() answer { return a.do("GET", "/v2/", "", basic(wrong, "")) },
		func() answer { return a.do("GET", "/token", "", basic(stranger, stranger)) },
		func() answer { return a.do("GET", "/v2/a/app/tags/list", "", basic("ci", a.robot)) },
		func() answer { return a.do("GET", "/v2/a/app/tags/list", "", basic("ci", stranger)) },
		func() answer { return a.do("PUT", "/v2/a/app/manifests/v1", "{", bearer(reply.RefreshToken)) },
		func() answer { return a.do("PUT", "/v2/a/app/manifests/v1", "{", bearer(reply.Token+"x")) },
		func() answer { return a.do("GET", "/v2/a/app/blobs/"+digest+"?"+signature, "") },
		func() answer { return a.do("GET", "/v2/a/app/blobs/"+digest+"?"+signature+"0", "") },
		func() answer { return a.do("GET", "/v2/a/app/tags/list?token="+reply.Token, "", user("alice")) },
		func() answer {
			return a.postForm(url.Values{"grant_type": {"password"}, "username": {"alice"}, "password": {wrong}})
		},
		func() answer {
			return a.postForm(url.Values{"grant_type": {"refresh_token"}, "refresh_token": {reply.RefreshToken + "x"}})
		},
		func() answer { return a.do("POST", "/token?password="+wrong, "password="+wrong) },
	} {
		got := request()
		for _, secret := range secrets[:7] {
			if strings.Contains(got.body, secret) {
				t.Errorf("%s is in the reply %s", secret, got.body)
			}
		}
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return strings.Count(log.String(), "\n") >= 17 })
	content := filetest.Read(t, a.file)
	for name, text := range map[string]string{"audit log": content, "access log": log.String()} {
		if !strings.Contains(text, "a/app") {
			t.Errorf("the %s is empty", name)
		}
		for _, secret := range secrets {
			if strings.Contains(text, secret) {
				t.Errorf("%q is in the %s", secret, name)
			}
		}
	}
}

// TestAuditTellsWhoseTokenEnded uses tokens that were valid once.
func TestAuditTellsWhoseTokenEnded(t *testing.T) {
	a := startAudited(t)
	var reply tokenReply
	made := a.next(func() {
		reply = a.tokens(user("alice"), url.Values{"scope": {"repository:a/app:pull"}, "offline_token": {"true"}})
	})
	check := func(what string, got audit.AuditRecord, event, reason string) {
		t.Helper()
		if got.Event != event || got.Result != audit.ResultDenied || got.Subject != "user:alice" || got.Method != "password" || got.Token == "" || !strings.Contains(got.Reason, reason) {
			t.Errorf("%s: %+v", what, got)
		}
	}
	a.pass(time.Hour)
	expired := a.next(func() { a.want(401, "GET", "/v2/a/app/tags/list", "", bearer(reply.Token)) })
	if check("expired", expired, audit.EventDenied, "expired"); expired.Token != made.Token {
		t.Errorf("it is token %s, and not %s, which was given out", expired.Token, made.Token)
	}
	a.pass(-time.Hour)
	a.accounts.change("alice", func(account *proto.Account) { account.Generation++ })
	check("revoked", a.next(func() { a.want(401, "GET", "/v2/", "", bearer(reply.Token)) }), audit.EventDenied, "has changed")
	check("revoked refresh token", a.next(func() {
		a.postForm(url.Values{"grant_type": {"refresh_token"}, "refresh_token": {reply.RefreshToken}})
	}), audit.EventLogin, "has changed")
}

// fullDisk fails to write while full is set.
type fullDisk struct {
	filetest.Log
	full atomic.Bool
}

func (d *fullDisk) Write(p []byte) (int, error) {
	if d.full.Load() {
		return 0, errors.New("no space left on device")
	}
	return d.Log.Write(p)
}

// TestNothingIsWrittenUnrecorded: when the audit log fails, the line goes to the node's log, and everything that must
// be logged is refused until the log recovers.
func TestNothingIsWrittenUnrecorded(t *testing.T) {
	var log filetest.Log
	disk := &fullDisk{}
	s := startAuth(t, func(cfg *Config) { cfg.Audit = audit.New(disk, "n1", zerolog.New(&log)) })
	digest := s.push(user("alice"), "a/app", "blob")
	token := bearer(s.token(user("alice"), "repository:a/app:pull,push"))
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return strings.Count(disk.String(), "\n") == 2 })
	disk.full.Store(true)
	s.push(token, "a/app", "the last")
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return strings.Contains(log.String(), `"audit":{`) })
	uploads := s.metadata.count("NewUpload")
	for range 3 {
		a := s.want(http.StatusServiceUnavailable, http.MethodPost, "/v2/a/app/blobs/uploads/", "", token)
		if a.code() != errcode.Unavailable || a.Header.Get("Retry-After") == "" {
			t.Errorf("%v %s", a.Header, a.body)
		}
	}
	if got := s.metadata.count("NewUpload"); got != uploads {
		t.Error("an upload was begun")
	}
	s.want(http.StatusOK, http.MethodGet, "/token", "", user("alice"))
	s.want(http.StatusOK, http.MethodGet, "/v2/a/app/blobs/"+digest, "", token)
	disk.full.Store(false)
	s.want(http.StatusAccepted, http.MethodPost, "/v2/a/app/blobs/uploads/", "", token)
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return strings.Contains(disk.String(), `"event":"upload"`) })
	if !strings.Contains(disk.String(), `"event":"audit log"`) {
		t.Errorf("it is not said that it goes on: %s", disk.String())
	}
}

func TestNothingIsPulledUnrecordedWithAuditPulls(t *testing.T) {
	disk := &fullDisk{}
	s := startAuth(t, func(cfg *Config) { cfg.Audit, cfg.AuditPulls = audit.New(disk, "n1", zerolog.Nop()), true })
	blob := "/v2/a/app/blobs/" + s.push(user("alice"), "a/app", "blob")
	token := bearer(s.token(user("alice"), "repository:a/app:pull"))
	disk.full.Store(true)
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return s.do(http.MethodGet, blob, "", token).StatusCode == http.StatusServiceUnavailable })
	s.want(http.StatusServiceUnavailable, http.MethodGet, "/token", "", user("alice"))
	disk.full.Store(false)
	s.want(http.StatusOK, http.MethodGet, blob, "", token)
}

// TestAuditTellsWhatWasMounted: clients claim a wrong source of a blob.
func TestAuditTellsWhatWasMounted(t *testing.T) {
	a := startAudited(t)
	own := a.push(user("alice"), "a/app", "of team a")
	evil := reference.DigestOf(reference.SHA256, []byte("evil"))
	a.push(user("root"), "public/base", "of all")
	public := reference.DigestOf(reference.SHA256, []byte("of all"))
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return len(a.records(a.file)) == 2 })
	uploads := "/v2/a/app/blobs/uploads/?"
	for _, c := range []struct {
		name, query, body string
		event, from       string
		digest            string
	}{
		{"from where it was not", "mount=" + own + "&from=b/secret", "", audit.EventMount, "", own},
		{"from nowhere that can be named", "mount=" + own + "&from=" + strings.Repeat("x", 9999), "", audit.EventMount, "", own},
		{"from anywhere", "mount=" + public, "", audit.EventMount, "public/base", public},
		{"a push that looks like a mount", "mount=" + someDigest + "&from=public/base&digest=" + evil, "evil", audit.EventPush, "", evil},
	} {
		got := a.next(func() { a.want(http.StatusCreated, http.MethodPost, uploads+c.query, c.body, user("alice")) })
		if got.Event != c.event || got.From != c.from || got.Digest != c.digest {
			t.Errorf("%s: %s of %s from %q, want %s of %s from %q", c.name, got.Event, got.Digest, got.From, c.event, c.digest, c.from)
		}
	}
}

// goneWriter is the connection of a client that has gone.
type goneWriter struct{ *httptest.ResponseRecorder }

func (goneWriter) Write([]byte) (int, error) { return 0, errors.New("connection reset") }

// TestAuditOfTheGone: clients disconnect before the response, so that their successful requests look failed.
func TestAuditOfTheGone(t *testing.T) {
	a := startAudited(t)
	a.metadata.fail["PutManifest"] = fmt.Errorf("%w: %w", metadata.ErrOutcomeUnknown, context.Canceled)
	for status, gone := range map[int]bool{http.StatusServiceUnavailable: false, statusClientGone: true} {
		got := a.next(func() {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if gone {
				cancel()
			}
			r := httptest.NewRequestWithContext(ctx, http.MethodPut, "/v2/a/app/manifests/v1", strings.NewReader(emptyIndex))
			r.Header.Set("Content-Type", indexType)
			r.SetBasicAuth("ci", a.robot)
			defer func() { _ = recover() }() // the connection is cut
			a.gateway.ServeHTTP(httptest.NewRecorder(), r)
		})
		if got.Result != audit.ResultUnknown || got.Status != status || got.Event != audit.EventPush {
			t.Errorf("a push that may have been carried out: %+v", got)
		}
	}
	got := a.next(func() {
		r := httptest.NewRequest(http.MethodGet, "/token", nil)
		r.SetBasicAuth("ci", a.robot)
		a.gateway.ServeHTTP(goneWriter{httptest.NewRecorder()}, r)
	})
	if got.Result != audit.ResultOK || got.Status != statusClientGone || got.Event != audit.EventLogin {
		t.Errorf("a token that was given out: %+v", got)
	}
}

// recordsOf reads the records of an audit log.
func recordsOf(t testing.TB, file string) (records []audit.AuditRecord) {
	t.Helper()
	content := filetest.Read(t, file)
	for line := range strings.Lines(content) {
		var record audit.AuditRecord
		if line == "\n" || !strings.HasSuffix(line, "\n") { // A read can see a part of a write that is under way.
			continue
		}
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		records = append(records, record)
	}
	return records
}
