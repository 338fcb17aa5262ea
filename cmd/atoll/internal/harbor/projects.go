package harbor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func (p project) about() string { return "project " + p.Name }

// route names the project by its ID, since Harbor takes a name of digits for one.
func (p project) route(rest string) string { return fmt.Sprintf("/projects/%d/%s", p.ID, rest) }

func (t *translation) addProjects() {
	quotas := map[int]quota{}
	for _, q := range t.all[quota]("Harbor", "its quotas", "/quotas?reference=project") {
		quotas[q.Ref.ID] = q
	}
	if t.err != nil {
		return
	}
	projects, err := t.client.projects(t.ctx)
	t.succeeded("Harbor", "its projects", err)
	for _, p := range projects {
		if err := policy.CheckProjectName(p.Name); err != nil {
			t.lose(p.about(), "copy its images to another project in Harbor, and delete it", "left out with all that it has: %v", err)
			continue
		}
		made := configfile.Project{Visibility: "private", Quota: t.quota(p, quotas[p.ID]), Members: t.members(p), Rules: t.rules(p)}
		made.SourceID = strconv.Itoa(p.ID)
		made.Exceptions = t.exceptions(p)
		if p.isPublic() {
			made.Visibility = "public"
		}
		put(&t.file.Projects, p.Name, made)
		for _, r := range t.all[robot](p.about(), "its robots", "/robots?q="+url.QueryEscape(fmt.Sprint("Level=project,ProjectID=", p.ID))) {
			t.addRobot(r, p.Name)
		}
		for _, hook := range t.all[webhook](p.about(), "its webhooks", p.route("webhook/policies")) {
			t.addWebhook(p, hook)
		}
		if p.Registry != 0 {
			t.addUpstream(p)
		}
		t.noteExtras(p)
	}
}

func (t *translation) quota(p project, q quota) string {
	switch limit := q.Hard.Storage; {
	case limit <= 0:
		return ""
	case t.setting("quota_per_project_enable") == "false":
		t.note(p.about(), "its quota of %s is left out, since Harbor enforces no quotas", policy.FormatBytes(uint64(limit)))
		return ""
	case q.Used.Storage > limit-limit/100: // The same images can count a little more here.
		t.note(p.about(), "it uses %s, which fills its quota: raise that in Harbor, or the import of its images may fail", policy.FormatBytes(uint64(q.Used.Storage)))
	}
	return policy.ExactBytes(uint64(q.Hard.Storage))
}

// rules returns a project's immutable tags, gates and retention rules. It is never empty, so that it replaces earlier ones.
func (t *translation) rules(p project) configfile.Rules {
	r := &ruleSet{project: p.Name, note: func(format string, args ...any) { t.note(p.about(), format, args...) }}
	for _, repository := range t.all[named](p.about(), "its repositories", repositoriesOf(p.Name)) {
		r.repositories = append(r.repositories, strings.TrimPrefix(repository.Name, p.Name+"/"))
	}
	unread := t.unread
	rules := &proto.Policy{Immutable: r.immutable(t.all[rule](p.about(), "its immutability rules", p.route("immutabletagrules")))}
	knowsImmutable := t.unread == unread
	for _, protection := range r.protections {
		if !protection.translated && (!protection.where.known || len(protection.where.patterns) > 0) {
			put(&t.unprotected, p.Name, protection.rule)
		}
	}
	rules.Gates = t.gates(p)
	if retention, ok := t.readRetention(p); ok {
		earlier := len(t.notes)
		rules.Retention = t.retention(p, r, retention)
		err := r.check(rules)
		if !knowsImmutable {
			err = errors.New("it is not known which tags are immutable")
		}
		if err != nil { // All must go: without one of them, the others would delete what it keeps.
			rules.Retention, t.notes = nil, t.notes[:earlier]
			r.note("its retention rules are left out, so everything stays: %v", err)
		}
	}
	return cmp.Or(configfile.Rules(policy.FormatProjectRules(rules)), configfile.NoRules)
}

// readRetention reports whether a project has a retention policy, and Harbor has shown it.
func (t *translation) readRetention(p project) (retention retentionPolicy, ok bool) {
	id := p.Metadata["retention_id"]
	if id == "" || t.err != nil {
		return retention, false
	}
	ok = t.read(p.about(), "its retention rules", "/retentions/"+url.PathEscape(id), &retention)
	if outbound.Status(t.err) == http.StatusInternalServerError && t.client.info.isBefore(sinceRetentionIsForgotten) {
		t.err = fmt.Errorf("%w: if Harbor's log says that there is no such policy, have project %s forget it by DELETE %s",
			t.err, p.Name, apiPath+p.route("metadatas/retention_id"))
	}
	return retention, ok
}

// translatedMetadata are the settings of a project that have an equal, or only go with another.
var translatedMetadata = []string{
	"public", "retention_id", "prevent_vul", "severity", "reuse_sys_cve_allowlist", "proxy_cache_filter_pattern", "proxy_cache_filter_kind",
}

// noteExtras lists what else a project has, including settings of later releases.
func (t *translation) noteExtras(p project) {
	for _, key := range slices.Sorted(maps.Keys(p.Metadata)) {
		switch value := p.Metadata[key]; {
		case slices.Contains(translatedMetadata, key), inside(signatureChecks)(key), slices.Contains([]string{"", "false", "0", "-1"}, value):
		default:
			t.note(p.about(), "the setting %s=%s has no equal", key, value)
		}
	}
	if p.Charts > 0 {
		t.note(p.about(), "its charts in ChartMuseum (%d) are not imported: push them with 'helm push' as OCI artifacts", p.Charts)
	}
	t.noteAll(p.about(), "its labels", fmt.Sprint("/labels?scope=p&project_id=", p.ID))
	t.noteAll(p.about(), "its preheat policies", "/projects/"+p.Name+"/preheat/policies")
}

// noteAll names the objects of a kind that atoll lacks.
func (t *translation) noteAll(about, what, route string) {
	unread := t.unread
	var names []string
	for _, object := range t.all[named](about, what, route) {
		names = append(names, strconv.Quote(object.Name))
	}
	t.unread = unread // The file would have none of them anyway.
	if len(names) > 0 {
		t.note(about, "%s have no equal: %s", what, strings.Join(names, ", "))
	}
}

func (t *translation) addSettings() {
	t.note("settings", "collect.untagged is 0, so untagged images stay unless a retention rule takes them; "+
		"if Harbor's garbage collection deletes them, add a rule with untagged-after once you have moved")
	t.note("settings", "auth.stale-as-anonymous is on, since Harbor serves public images to a wrong or expired login; 'atoll status' shows who relies on that")
	if t.setting("project_creation_restriction") != "everyone" {
		return
	}
	t.file.Settings["projects.self-service"] = "true"
	if limit, _ := strconv.ParseUint(t.setting("storage_per_project"), 10, 64); limit > 0 { // -1 is none
		t.file.Settings["projects.default-quota"] = policy.ExactBytes(limit)
	}
}

func (t *translation) noteTheRest() {
	t.noteAll("Harbor", "its labels", "/labels?scope=g")
	t.noteAll("Harbor", "its scanners", "/scanners")
	if t.setting("audit_log_forward_endpoint") != "" {
		t.note("Harbor", "it forwards its audit log: set up that of each node instead")
	}
	if t.client.info.Notary {
		t.note("Harbor", "its Notary v1 server and its signatures stay behind, so clients with DOCKER_CONTENT_TRUST can't pull after the move")
	}
	t.note("Harbor", "its API at /api/v2.0 ends with the move: change the scripts and health checks that call it")
	t.note("Harbor", "its logs, scan results, pull counts, schedules of its own jobs and settings of its web UI stay behind")
}

func (p project) isPublic() bool { return p.isOn("public") }

func (p project) isOn(setting string) bool {
	value := strings.ToLower(p.Metadata[setting])
	return value == "true" || value == "1"
}
