package main

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
)

// move is a small Harbor and a cluster with logins. The test's working directory has its files.
type move struct {
	t      *testing.T
	harbor *harbortest.Server
	node   *secureNode
	from   string
}

const (
	moveSecret = "q7Zk2LwP9xTb4VnR8cHy3JdM6sFg5AeU"
	moveRobot  = `{id: 3, name: robot$payments+ci, expires_at: -1, permissions: [{kind: project, namespace: payments, access: [{resource: repository, action: pull}]}]}`
	moveRules  = `{algorithm: or, trigger: {settings: {cron: "0 0 0 * * *"}}, rules: [{action: retain, template: nDaysSinceLastPull, params: {nDaysSinceLastPull: 30},
  tag_selectors: [{kind: doublestar, decoration: matches, pattern: "**"}], scope_selectors: {repository: [{kind: doublestar, decoration: repoMatches, pattern: api}]}}]}`
)

// startMove returns a move whose sites agree.
func startMove(t *testing.T) *move {
	m := &move{t: t, harbor: harbortest.New(t), node: startSecureNode(t)}
	t.Chdir(t.TempDir())
	m.from = "image import " + harborLogin(t, m.harbor, ".")
	for _, route := range []string{"/robots", "/replication/policies", "/projects/payments/webhook/policies", "/projects/payments/immutabletagrules"} {
		m.harbor.Set(route, "[]")
	}
	m.harbor.Set("/systeminfo", "{auth_mode: db_auth}")
	m.setMetadata("")
	m.harbor.Set("/projects/payments/members", "[{id: 2, entity_id: 3, entity_name: lea, entity_type: u, role_id: 1}]")
	m.harbor.Set("/retentions/1", moveRules)
	m.harbor.Set("/robots 2", "["+moveRobot+"]")
	m.harbor.SetSecret("robot$payments+ci", moveSecret)
	m.write("secrets/robot-payments-ci", moveSecret)
	m.harbor.Artifact("payments/api", time.Now().AddDate(-1, 0, 0), time.Time{}, "first")
	m.atoll("retention pause")
	m.mend("project payments: atoll lacks it", "payments/api:first: atoll lacks it")
	return m
}

func (m *move) setMetadata(more string) {
	m.harbor.Set("/projects", `[{project_id: 2, name: payments, metadata: {retention_id: "1", `+more+`}}]`)
}

func (m *move) write(name, content string) {
	m.t.Helper()
	filetest.Write(m.t, name, content)
}

func (m *move) run(succeeds bool, line string, says ...string) (stdout string) {
	m.t.Helper()
	var out, errs bytes.Buffer
	err := run(m.t.Context(), append(strings.Fields(line), "--data="+m.node.data), &out, &errs)
	if (err == nil) != succeeds {
		m.t.Fatalf("atoll %s: %v\n%s%s", line, err, &out, &errs)
	}
	(&site{t: m.t}).has("atoll "+line, strings.Join(strings.Fields(fmt.Sprintln(&out, &errs, err)), " "), says...)
	return out.String()
}

func (m *move) atoll(line string, says ...string) string {
	m.t.Helper()
	return m.run(true, line, says...)
}

func (m *move) differs(says ...string) {
	m.t.Helper()
	m.run(false, m.from+" --compare", append(says, "remedy")...)
}

func (m *move) apply() {
	m.t.Helper()
	m.write("harbor.yaml", m.atoll(m.from))
	m.atoll("cluster apply --sync --stop-images -f harbor.yaml")
}

// mend wants the comparison to fail, and to pass after the manual's steps.
func (m *move) mend(says ...string) {
	m.t.Helper()
	m.differs(says...)
	m.apply()
	m.atoll(m.from + " --images --sync")
	m.atoll(m.from+" --compare", "the sites agree")
}

func (m *move) wantPull(status int, path, secret string) {
	m.t.Helper()
	request, _ := http.NewRequestWithContext(m.t.Context(), http.MethodHead, "https://"+m.node.registry+"/v2/payments/"+path, nil)
	request.SetBasicAuth("robot$payments+ci", secret)
	response, err := m.node.client.Do(request)
	if err != nil {
		m.t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != status {
		m.t.Errorf("%s gets %d, want %d", path, response.StatusCode, status)
	}
}

func TestHarborsAccessIsFollowed(t *testing.T) {
	m := startMove(t)
	m.write("own.yaml", "{users: {max: {}}, projects: {payments: {members: {user:max: reader}}}}")
	m.atoll("cluster apply -f own.yaml")

	m.harbor.Set("/users", "[{user_id: 3, username: lea}, {user_id: 4, username: omar}]")
	m.mend("user omar", "admins", "user kim: Harbor no longer has it")
	m.atoll("policy check user:omar payments/api", "!admin")
	m.harbor.Set("/projects/payments/members", "[]")
	m.mend("user:lea")

	m.harbor.SetSecret("robot$payments+ci", "new"+moveSecret)
	m.differs("Harbor refuses the secret in secrets/robot-payments-ci")
	m.write("secrets/robot-payments-ci", "new"+moveSecret)
	m.mend("robot$payments+ci", "!"+moveSecret)
	m.wantPull(401, "api/manifests/first", moveSecret)
	m.wantPull(200, "api/manifests/first", "new"+moveSecret)
	m.harbor.Set("/robots 2", "[]")
	m.mend("robot$payments+ci: Harbor no longer has it")
	m.wantPull(401, "api/manifests/first", "new"+moveSecret)

	m.setMetadata(`public: "true"`)
	m.mend("public")
	m.wantPull(200, "api/manifests/first", moveSecret)
	m.atoll(m.from+" --compare --json", `"agree": true`, "member user:max", "made in atoll")
	m.run(false, m.from+" --compare --json --user lea", `"kind": "unread"`)
	m.harbor.Set("/systeminfo", "{auth_mode: ldap_auth, registry_url: old.example.net}")
	m.differs("nobody can log in to atoll with the prefix ldap:", "--former-source")
}

func TestHarborsRulesAreFollowed(t *testing.T) {
	m := startMove(t)
	idle := m.harbor.Artifact("payments/api", time.Now().AddDate(0, -3, 0), time.Time{}, "idle")
	m.mend("idle")
	m.harbor.Pull("payments/api", idle.Digest.String(), time.Now().Add(-time.Hour))
	m.mend("payments/api:idle: retention would delete it")
	m.harbor.Set("/retentions/1", strings.Replace(moveRules, "30", "10", 1))
	m.atoll(m.from+" --compare", "retention keeps more")
	m.harbor.Set("/retentions/1", strings.Replace(moveRules, "action:", "disabled: true, action:", 1))
	m.mend("retention may delete what Harbor keeps, in payments/api")
	m.atoll("retention plan", "!first")
	m.atoll("cluster settings set collect.untagged 7d")
	m.mend("collect.untagged")

	m.setMetadata(`enable_content_trust_cosign: "true"`)
	m.differs("cosign-payments")
	m.apply()
	m.differs("there is no signer cosign-payments")
	m.wantPull(403, "api/manifests/first", moveSecret)
	m.write("cosign.pub", signtest.NewKey().PEM)
	m.atoll("security signer add cosign-payments --key cosign.pub")
	m.differs("gate payments/api:idle: Harbor serves it, and atoll does not")
	m.harbor.Block(t, "payments/api", idle.Descriptor)
	m.atoll(m.from+" --compare", "note payments/api:first: Harbor serves it")
}

func TestHarborsImagesAreFollowed(t *testing.T) {
	m := startMove(t)
	h, now := m.harbor, time.Now()
	index := h.Index("payments/api", now, now, "multi")
	image := h.Artifact("payments/api", now, now, "signed")
	signature := h.Registry.Referrer("payments/api", image.Descriptor, "application/x-signature", []byte("beside")).Digest.String()
	detached := h.Registry.Referrer("payments/tools/lint", image.Descriptor, "application/x-signature", []byte("apart")).Digest.String()
	m.mend("api:multi", index[1], "attachment payments/api@"+signature, detached)
	m.wantPull(200, "tools/lint/manifests/"+detached, moveSecret)

	sbom := h.Registry.Referrer("payments/api", image.Descriptor, "application/spdx+json", []byte("{}"))
	h.Block(t, "payments/api", sbom.Descriptor)
	m.run(false, m.from+" --images", "refused by Harbor's check", "--storage")
	m.atoll(m.from+" --images --sync --storage "+h.Storage, "1 manifest", "!removed")

	m.atoll("image copy payments/api:first payments/api:mine")
	for _, digest := range append(index, signature) {
		h.Delete("payments/api", digest)
	}
	m.atoll(m.from+" --images", "withdrawn payments/api:multi", "!mine")
	m.atoll(m.from+" --images --sync --dry-run", "withdrawn payments/api@"+signature)
	m.run(false, m.from+" --images --sync --user lea", "nothing was removed")
	h.Hook(func(w http.ResponseWriter, q *http.Request) bool {
		failing := strings.HasSuffix(q.URL.Path, "lint/artifacts")
		if failing {
			harbortest.Refuse(w, http.StatusForbidden, "as it happens")
		}
		return failing
	})
	m.run(false, m.from+" --images --sync", "nothing was removed")
	h.Hook(nil)
	m.atoll("cluster settings set retention.history 0")
	m.run(false, m.from+" --images --sync", "keeps no history")
	m.atoll("cluster settings set retention.history 7d")
	m.wantPull(200, "api/manifests/multi", moveSecret)
	m.mend("payments/api:multi: Harbor has deleted it")
	for reference, status := range map[string]int{"multi": 404, index[1]: 404, signature: 404, "mine": 200, sbom.Digest.String(): 200} {
		m.wantPull(status, "api/manifests/"+reference, moveSecret)
	}
	m.atoll("tag restore payments/api:multi")
	m.wantPull(200, "api/manifests/"+index[1], moveSecret)
}

func TestHarborsDescriptionsAndProjectsAreFollowed(t *testing.T) {
	m := startMove(t)
	m.atoll("repository list --json", "The API")
	m.harbor.Set("/projects/payments/repositories", `[{id: 1, name: payments/api, description: "# Title\n\nThe new API\nMore."}]`)
	m.atoll(m.from + " --images")
	m.atoll("repository list --json", `"The new API"`)
	m.atoll("repository describe payments/api Ours")
	m.harbor.Set("/projects/payments/repositories", `[{id: 1, name: payments/api, description: Theirs}]`)
	m.atoll(m.from+" --images --sync", "was written here, and stays")

	m.setMetadata(`prevent_vul: "true"`)
	m.apply()
	m.harbor.Set("/projects", "[{project_id: 1, name: library, metadata: {}}]")
	m.mend("payments/api:first: Harbor has deleted it", "robot$payments+ci: Harbor no longer has it")
	m.atoll("project show payments", "private", "!lea")
	m.atoll("gate list", "project payments")
}

func TestHarborOpensNoProjectOfTheCluster(t *testing.T) {
	m := startMove(t)
	m.atoll("project add library")
	m.atoll("image copy payments/api:first library/secret:1")
	for _, public := range []string{"true", "false"} {
		m.harbor.Set("/projects", `[{project_id: 1, name: library, metadata: {public: "`+public+`"}}]`)
		m.differs("would refuse it: project library: a project of this name was made here")
	}
	cut, _, _ := strings.Cut(m.atoll(m.from), "\nusers:")
	m.write("cut.yaml", cut)
	m.run(false, "cluster apply --sync -f cut.yaml", "see that the file is whole")
}

func TestHarborsSignaturesAreFollowed(t *testing.T) {
	const api = "payments/api"
	m := startMove(t)
	h, now := m.harbor, time.Now()
	image := h.Artifact(api, now, now)
	inner := h.Registry.Index(api, "", image.For("linux/amd64"))
	h.AddIndex(api, inner, now, now, nil, image.Descriptor)
	h.AddIndex(api, h.Registry.Index(api, "", inner), now, now, []string{"nested"}, inner)
	deep := h.Registry.Referrer(api, image.Descriptor, "application/x-signature", []byte("deep")).Digest.String()
	tag := "sha256-" + image.Digest.Encoded() + ".sig"
	first := h.Artifact(api, now.Add(-time.Hour), now, tag)
	m.mend(deep, tag)
	h.Delete(api, deep)
	h.Delete(api, first.Digest.String())
	h.Artifact(api, now.Add(-2*time.Hour), now, tag)
	m.mend(deep+": Harbor has deleted it", tag+": it is")
	m.atoll(m.from+" --compare", "!and more")

	m.atoll("tag delete " + api + ":" + tag)
	m.atoll("image copy payments/api:first " + api + ":" + tag)
	m.differs("--overwrite")
	m.atoll(m.from + " --images --overwrite")
	m.atoll(m.from + " --images --sync")
	m.atoll(m.from+" --compare", "atoll has Harbor's signatures, and more")
}

func TestHarborsFaultAtOneImageSparesTheOthers(t *testing.T) {
	m := startMove(t)
	now := time.Now()
	broken := m.harbor.Artifact("payments/api", now.Add(-time.Hour), now, "broken").Digest.String()
	m.harbor.Artifact("payments/api", now, now, "sound")
	m.harbor.Hook(func(w http.ResponseWriter, q *http.Request) bool {
		failing := q.URL.Path == "/v2/payments/api/referrers/"+broken
		if failing {
			harbortest.Refuse(w, http.StatusConflict, "as it happens")
		}
		return failing
	})
	m.run(false, m.from+" --images --sync", "failed payments/api@"+broken, "nothing was removed")
	m.wantPull(200, "api/manifests/sound", moveSecret)
	m.run(false, m.from+" --compare", "the comparison has stopped")
}

func TestHarborsProjectIsMadeAgain(t *testing.T) {
	m := startMove(t)
	makeAgain := func() {
		m.harbor.Set("/projects", `[{project_id: 9, name: payments, metadata: {public: "true"}}]`)
		m.write("harbor.yaml", m.atoll(m.from))
		m.run(false, "cluster apply --sync -f harbor.yaml", "project payments: the source has deleted it")
		m.run(false, m.from+" --images", "nothing was imported")
	}
	makeAgain()
	m.harbor.Set("/projects", "[]")
	m.apply()
	makeAgain()
	m.atoll("delete payments/api --forever")
	m.atoll("project remove payments")
	m.atoll("cluster tombstone lift payments/** --kind image")
	m.mend("project payments: atoll lacks it")
}

func TestHarborLosesManyImages(t *testing.T) {
	m := startMove(t)
	image := m.harbor.Artifact("payments/api", time.Now(), time.Time{}, strings.Fields("a b c d e f g h i")...)
	m.atoll(m.from + " --images")
	m.harbor.Delete("payments/api", image.Digest.String())
	m.run(false, m.from+" --images --sync", "10 of the 12", "--remove-many")
	m.wantPull(200, "api/manifests/a", moveSecret)
	m.atoll(m.from + " --images --sync --remove-many")
	m.wantPull(404, "api/manifests/a", moveSecret)
}
