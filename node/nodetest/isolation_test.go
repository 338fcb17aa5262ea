package nodetest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/web"
)

// The requests of this test are the rows of TestRoles, turned to a project: so a new route needs no row of its own here. In a row, the
// words "team" and "none" become the names of the project and of what it has.

// marker is in every name and text of the private project that no request has.
const marker = "hush"

// isolationRows add what the rows of TestRoles don't try, as "METHOD PATH BODY". The project "other" is the caller's own.
var isolationRows = []string{
	"GET /v2/_catalog?n=1&last=plain/app", "GET /v2/team/app/manifests/v1", "GET /v2/team/app/blobs/{layer}", "GET /v2/team/tags/list",
	"GET /token?scope=repository:team/app:pull,push,delete",
	"GET /search?text=team", "GET /search?text=hus", "GET /search?text=v1", "GET /search?text=team/app:v", "GET /search?text=app:",
	"GET /search?text={digest}", "GET /search?text={layer}", "GET /search?text=team/app@{digest}", "GET /search?text=@{layer}",
	"GET /repositories?search=team", "GET /repositories?limit=1&after=plain/app", "GET /projects?limit=1&after=other",
	"GET /usage?name=team/**", "GET /usage?name=team/app/**", "GET /usage?name=other/app", "GET /usage?name=other/**", "GET /usage/below",
	"GET /usage/untagged", "GET /usage/untagged?name=team/**",
	"GET /retention/plan?repository=team/**", "GET /events?repository=team/**", "GET /log?account=robot:team%2Bci", "GET /changes?account=robot:team%2Bci",
	"GET /difference?repository=other/app&to=v2&from-repository=team/app&from=v1", "GET /referrers?repository=other/app&reference={digest}",
	"GET /v2/other/app/referrers/{digest}", "GET /v2/other/app/manifests/{digest}", "GET /v2/other/app/blobs/{layer}",
	"GET /ui/?search=team", "GET /ui/?search={digest}", "GET /ui/", "GET /ui/usage", "GET /ui/usage?name=team/**", "GET /ui/log", "GET /ui/retention",
	"POST /image/copy?repository=other/app&reference=v2&to=team/app", "POST /image/copy?repository=other/app&reference=v2&to=team/new",
	"DELETE /repository?repository=team/app&forever=true", "DELETE /v2/team/app/manifests/v1",
	`POST /accounts {"kind": "robot", "name": "other+x", "rules": [{"repositories": ["team/app"], "rights": ["push"]}]}`,
	`POST /accounts {"kind": "robot", "name": "team+ci", "project": "other"}`,
	`POST /accounts {"kind": "robot", "name": "other+x", "project": "team"}`,
	`POST /accounts {"kind": "robot", "name": "robot$team+x", "rules": [{"repositories": ["other/app"], "rights": ["pull"]}]}`,
	`POST /webhooks {"name": "x", "url": "{endpoint}", "repositories": ["team/**"]}`,
	`POST /webhooks {"name": "other+x", "url": "{endpoint}", "repositories": ["team/**"]}`,
	`POST /webhooks {"name": "team+ci", "url": "{endpoint}"}`,
	`PATCH /projects/other {"rules": "immutable: [{repositories: [team/app], tags: [v1]}]"}`,
	"GET /log?project=team", "GET /ui/log?project=team", "DELETE /projects/team?dry_run=true", "POST /ui/project?name=team do=project-ask",
	"POST /ui/project?name=team do=member-role&who=user:olga&role=owner", "POST /ui/project?name=team do=rules-save&text=",
}

// probe is a request in which {p} stands for a project.
type probe struct {
	request, body string
	// operates says that it is for operators alone.
	operates bool
}

func (p probe) reads() bool {
	begins := func(prefix string) bool { return strings.HasPrefix(p.request, prefix) }
	return begins("GET ") || begins("HEAD ") || begins("POST /deletion/plan?") || p.request == "POST /why"
}

// readsData reports whether the probe reads from the registry or the API, and is not for operators alone.
func (p probe) readsData() bool {
	return p.reads() && !p.operates && !strings.Contains(p.request, " /ui/")
}

func (p probe) named() bool { return strings.Contains(p.request+p.body, "{p}") }

var (
	toProject = strings.NewReplacer("team/none", "{p}/app", "tag=none", "tag=v1", "{none}", "{digest}", `"ci"`, `"{p}+ci"`, "/accounts/ci", "/accounts/{p}+ci", "=ci&", "={p}%2Bci&", "team", "{p}")
	// ownRoutes change the caller's own login.
	ownRoutes = regexp.MustCompile(`^(POST|PUT|DELETE) (/me|/ui/(me|code|login|logout))\b`)
)

// probes returns the requests for all routes that the node has.
func (s *projectSite) probes() (all []probe) {
	s.t.Helper()
	add := func(request, body string, operates bool) {
		request, body = toProject.Replace(request), toProject.Replace(body)
		plus := "+"
		if strings.HasPrefix(request, "POST /ui/") {
			plus = "%2B"
		}
		for _, name := range []string{"{p}", "{p}+ci"} {
			p := probe{strings.ReplaceAll(request, "none", strings.ReplaceAll(name, "+", "%2B")), strings.ReplaceAll(body, "none", strings.ReplaceAll(name, "+", plus)), operates}
			if !slices.Contains(all, p) && !ownRoutes.MatchString(request) && (!operates || name == "{p}") {
				all = append(all, p)
			}
		}
	}
	for _, row := range slices.Concat(registryRoles, apiRoles, pageRoles) {
		s.covered[row.route] = true
		add(row.method()+" "+row.path, row.body, row.may == operators)
	}
	for _, route := range slices.Concat(s.apiRoutes(), web.New(nil).Routes()) {
		if !s.covered[route] {
			s.t.Errorf("%q has no row for TestRoles, so nothing shows that it keeps projects apart", route)
		}
	}
	for _, row := range isolationRows {
		method, rest, _ := strings.Cut(row, " ")
		path, body, _ := strings.Cut(rest, " ")
		add(method+" "+path, body, false)
	}
	return all
}

// passing is what differs between any two answers: times, tokens and places in the log.
var passing = regexp.MustCompile(`,?"\w+":"\d{4}-\d\d-\d\dT[^"]*"|<time.*?</time>|eyJ[\w.-]+|("cursor":"|"next":"|after=)[\w-]{27}`)

// isolation has a private project "vault", and people who have no right in it.
type isolation struct {
	*projectSite
	probes []probe
	// digest and layer are those of the private image.
	digest, layer, endpoint string
}

var (
	// neighbours are the owner of the project "other", and a robot that may do all that she can give it.
	neighbours = []string{"olga", "other+boss"}
	outsiders  = append([]string{"anonymous", "idle"}, neighbours...)
)

// send returns the answer to a probe, without what the request itself has brought. It fails if the answer has a private name.
func (x *isolation) send(who string, p probe, project string) (status int, answer string) {
	x.t.Helper()
	fill := strings.NewReplacer("{p}", project, "{digest}", x.digest, "{layer}", x.layer, "{endpoint}", x.endpoint)
	status, answer = x.as(who, fill.Replace(p.request), fill.Replace(p.body))
	secrets := []string{marker}
	for _, word := range []string{"{p}", "{digest}", "{layer}"} {
		value := strings.TrimPrefix(fill.Replace(word), "sha256:")
		short := value[:min(len(value), 12)] // as pages show digests
		if strings.Contains(p.request+p.body, word) {
			answer = strings.NewReplacer(value, word, short, word).Replace(answer)
		} else if word != "{p}" {
			secrets = append(secrets, short)
		}
	}
	answer = passing.ReplaceAllString(answer, "")
	for _, secret := range append(secrets, "vault") {
		if at := strings.Index(answer, secret); at >= 0 {
			x.t.Errorf("%s tells %s: %.300s", p.request, who, answer[max(0, at-100):])
		}
	}
	if status >= http.StatusInternalServerError {
		x.t.Errorf("%s %s by %s: %d %.300s", p.request, p.body, who, status, answer)
	}
	return status, answer
}

func (x *isolation) answer(who string, p probe, project string) string {
	x.t.Helper()
	status, answer := x.send(who, p, project)
	return fmt.Sprint(status, " ", answer)
}

// difference shows where two answers part.
func difference(a, b string) string {
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	return fmt.Sprintf("\n%.300s\n%.300s", a[max(0, at-100):], b[max(0, at-100):])
}

// readAll returns what outsiders get from the registry and the API. Pages show nothing else.
func (x *isolation) readAll() map[string]string {
	answers := map[string]string{}
	for _, p := range x.probes {
		for _, who := range outsiders {
			if p.readsData() {
				answers[p.request+" by "+who] = x.answer(who, p, "vault")
			}
		}
	}
	return answers
}

// compare fails unless outsiders get the same answers about the private project as about another name.
func (x *isolation) compare(other string, probes []probe, people ...string) {
	for _, p := range probes {
		for _, who := range people {
			if p.operates && !p.named() {
				continue
			}
			// A page may show the age of something else, which can grow between two requests. A leak shows every time.
			same := func() bool {
				for range 5 {
					if x.answer(who, p, "vault") == x.answer(who, p, other) {
						return true
					}
				}
				return false
			}
			if !p.named() {
				x.send(who, p, "vault")
			} else if !same() {
				x.t.Errorf("%s %s tells %s that vault is not like %s:%s", p.request, p.body, who, other, difference(x.answer(who, p, "vault"), x.answer(who, p, other)))
			}
		}
	}
}

func signatureOf(digest, artifactType string) string {
	return fmt.Sprintf(`{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [], "artifactType": %q,
		"subject": {"mediaType": %q, "digest": %q, "size": 1}}`, artifactType, manifestType, digest)
}

// fill gives the private project all that a project can have.
func (x *isolation) fill(shared []byte) {
	x.operate("PATCH /projects/vault", `{"description": "hush", "quota_bytes": 1000000, "members": [{"subject": "group:hush", "role": "owner"}],
		"rules": "# hush\nimmutable: [{tags: [hush-final]}]\nretention: [{keep: {newest: 1}}]"}`)
	x.addRobot("", "vault+hush", `"description": "hush"`)
	x.addRobot("", "vault+ci", `"description": "hush", "rules": [{"repositories": ["vault/**"], "rights": ["admin"]}]`)
	x.operate("POST /webhooks", `{"name": "vault+ci", "url": "`+x.endpoint+`/hush"}`)
	layer := []byte("the hush layer")
	x.push("vault/app", "v1", shared)
	x.push("vault/app", "hush-old", layer)
	x.digest, x.layer = x.push("vault/app", "v1", shared, layer), Digest(layer)
	x.push("vault/hush", "hush-final", layer)
	x.push("vault/hush-gone", "v1")
	x.push("vault", "hush")
	x.want(http.StatusOK, "vault+ci", "DELETE /repository?repository=vault/hush-gone", "")
	x.want(http.StatusCreated, "vault+ci", "PUT /v2/vault/app/manifests/sha256-"+x.digest[7:]+".sig", signatureOf(x.digest, "application/hush"))
	// Those who have a right do get what the others must not.
	for _, request := range []string{"/search?text=hus", "/v2/_catalog", "/log", "/events", "/retention/plan", "/projects/vault", "/accounts?kind=robot",
		"/usage/below?name=vault/**", "/v2/vault/app/referrers/" + x.digest} {
		x.want(http.StatusOK, "vault+ci", "GET "+request, "", marker)
	}
}

// changeNothing has the owner of a project and her robot try all changes elsewhere.
func (x *isolation) changeNothing() {
	state := func() string {
		return x.operate("GET /log?limit=1", "") + x.operate("GET /projects", "") + x.operate("GET /policy", "")
	}
	before := state()
	for _, p := range x.probes {
		for _, who := range neighbours {
			for _, project := range []string{"vault", "inner", "plain"} {
				if p.reads() && !p.operates || project != "vault" && (p.operates || !p.named()) {
					continue
				}
				status, answer := x.send(who, p, project)
				if (p.operates || p.named()) && status < http.StatusBadRequest {
					x.t.Errorf("%s %s by %s, for %s: %d %.300s", p.request, p.body, who, project, status, answer)
				}
			}
		}
	}
	if after := state(); after != before {
		x.t.Errorf("something has changed:%s", difference(before, after))
	}
}

// TestProjectsAreIsolated shows for all routes that outsiders learn nothing of a private project but that its name is taken, and that an
// owner changes nothing outside her own.
func TestProjectsAreIsolated(t *testing.T) {
	t.Parallel()
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(endpoint.Close)
	x := &isolation{projectSite: startProjectSite(t, "idle", "olga"), digest: Digest([]byte("a")), layer: Digest([]byte("b")), endpoint: endpoint.URL}
	x.probes = x.projectSite.probes()
	const broad = adminRule + "- {repositories: ['**'], subjects: [anonymous, authenticated, 'user:*', 'robot:*', 'group:*'], rights: [pull]}\n"
	x.cluster.setPolicy(broad)
	for _, project := range []string{`"vault"`, `"blank"`, `"inner", "visibility": "internal"`,
		`"other", "members": [{"subject": "user:olga", "role": "owner"}], "rules": "retention: [{keep: {newest: 1}}]"`} {
		x.operate("POST /projects", `{"name": `+project+`}`)
	}
	x.addRobot("olga", "other+boss", `"rules": [{"repositories": ["other/**"], "rights": ["admin"]}, {"repositories": ["**"], "rights": ["pull"]}]`)
	x.addRobot("", "inner+ci", `"description": "a robot"`)
	x.addRobot("", "plain+ci", `"description": "a robot"`)
	shared := Bytes(1, 3000)
	x.push("other/app", "old", shared)
	x.push("other/app", "v2")
	x.push("inner/app", "v1")
	x.push("plain/app", "v1")

	empty := x.readAll()
	x.fill(shared)
	for request, answer := range x.readAll() {
		if answer != empty[request] {
			t.Errorf("%s changes with what the private project has:%s", request, difference(empty[request], answer))
		}
	}
	x.compare("blank", slices.DeleteFunc(slices.Clone(x.probes), probe.readsData), outsiders...) // The others were compared above.
	x.changeNothing()

	// Where no rule is for everybody, not even the name shows.
	x.cluster.setPolicy(adminRule)
	x.compare("ghost", x.probes, "anonymous", "olga")

	x.tryOwnProject()
	x.cluster.setPolicy(adminRule + "quotas: [{repositories: ['**'], tags: 1}]")
	_, manifest := x.as("olga", "GET /v2/other/app/manifests/v2", "")
	x.want(http.StatusForbidden, "olga", "PUT /v2/other/app/manifests/v3", manifest, "the largest: ", "other/**", "!vault")
	t.Logf("%d requests", x.asked)
}

// tryOwnProject tries what is allowed in one's own project, and could tell of another or reach into it.
func (x *isolation) tryOwnProject() {
	for _, who := range neighbours {
		for _, from := range []string{"", "&from=vault/app"} {
			x.want(http.StatusAccepted, who, "POST /v2/other/app/blobs/uploads/?mount="+x.layer+from, "")
		}
		x.want(http.StatusForbidden, who, "POST /image/copy?repository=vault/app&reference=v1&to=other/copy", "")
		x.want(http.StatusForbidden, who, "PATCH /projects/other", `{"quota_tags": 5}`)
		for _, robot := range []string{"vault+ci", "vault+no"} {
			x.want(http.StatusOK, who, "PATCH /projects/other?dry_run=true",
				`{"members": [{"subject": "user:olga", "role": "owner"}, {"subject": "robot:`+robot+`", "role": "reader"}]}`, "!there is no")
		}
		x.want(http.StatusOK, who, "POST /projects/other/members", `{"subject": "user:olga", "role": "owner"}`)
	}
	x.want(http.StatusOK, "olga", "POST /projects/other/members", `{"subject": "robot:other+no", "role": "reader"}`, "there is no")

	// Somebody who may pull both mounts a private layer.
	x.want(http.StatusCreated, "root", "POST /v2/other/app/blobs/uploads/?from=vault/hush&mount="+x.layer, "")
	for _, request := range []string{"/events", "/changes", "/log"} {
		x.want(http.StatusOK, "olga", "GET "+request, "", "blob_mounted", "!vault")
	}

	// The operator's immutable tags protect signatures in all repositories, but the refusal names nothing.
	x.cluster.setPolicy(adminRule + "immutable: [{repositories: ['vault/**'], tags: [v1]}]")
	signature := signatureOf(x.digest, "application/x.signature")
	x.want(http.StatusCreated, "olga", "PUT /v2/other/signatures/manifests/"+Digest([]byte(signature)), signature)
	x.want(http.StatusConflict, "olga", "DELETE /image?repository=other/signatures&digest="+Digest([]byte(signature)), "", "in another project", "!vault", "!v1")
	x.want(http.StatusForbidden, "olga", "DELETE /v2/other/signatures/manifests/"+Digest([]byte(signature)), "", "in another project", "!vault", "!v1")

	// Her rules for all repositories are for her own.
	x.want(http.StatusOK, "olga", "PATCH /projects/other", `{"rules": "immutable: [{repositories: ['**'], tags: [v1]}]\nretention: [{repositories: ['**'], keep: {newest: 1}}]"}`)
	x.push("plain/app", "v1", Bytes(2, 10))
	x.push("plain/app", "v2")
	x.want(http.StatusOK, "root", "GET /retention/plan", "", "other/app", "!plain/app")
}
