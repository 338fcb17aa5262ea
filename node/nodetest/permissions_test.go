package nodetest

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// TestAccessListsOutsidersAndOutlets asks the API and the pages about a project whose members have no accounts.
func TestAccessListsOutsidersAndOutlets(t *testing.T) {
	t.Parallel()
	x := startRoles(t, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	store := x.node.running().Metadata()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, login := range [][3]string{{"ann", "b", "sso:old"}, {"ann", "a", "sso:payers"}, {"bob", "a", "sso:payers"}, {"bob", "b", "sso:other"}} {
		must(store.PutLogin(t.Context(), &atoll.LoginRecord{
			Subject: "user:sso:" + login[0], Name: "sso:" + login[0], Id: login[1], Groups: login[2:], ExpiresUnixMs: time.Now().Add(time.Hour).UnixMilli(),
		}))
	}
	for name, pattern := range map[string]string{"west": "pay/api", "east": "other/**"} {
		must(store.PutMirror(t.Context(), &atoll.PutMirror{Mirror: &atoll.Mirror{
			Name: name, Url: "https://127.0.0.1:1", Pushes: true, Repositories: []string{"secret/**", pattern}, Tags: []string{"*"}, Paused: true,
		}}))
	}
	x.node.fetchAs(t, "root", http.MethodPost, "/api/v1/projects",
		`{"name": "pay", "members": [{"subject": "user:idle", "role": "owner"}, {"subject": "group:sso:payers", "role": "reader"}]}`)
	for name, project := range map[string]string{"all": "", "pay+own": "pay"} {
		hook := &atoll.Webhook{Name: name, Url: "https://127.0.0.1:1/token", Repositories: []string{"pay/**"}, Project: project, Paused: true}
		must(store.PutWebhook(t.Context(), &atoll.PutWebhook{Webhook: hook}))
	}

	var holders []string
	for after, more := "", true; more; {
		var page permissions.Access
		must(json.Unmarshal([]byte(x.node.fetchAs(t, "idle", http.MethodGet, "/api/v1/access?repository=pay&limit=3&after="+url.QueryEscape(after), "")), &page))
		for _, holder := range page.Holders {
			holders = append(holders, holder.Subject+": "+holder.May())
		}
		after, more = page.Next, page.Next != ""
	}
	want := []string{"user:idle: pull, push, delete, admin", "user:operator: operate", "user:root: pull, push, delete, admin; operate", "user:sso:ann: pull"}
	if !slices.Equal(holders, want) {
		t.Errorf("holders are %q, want %q", holders, want)
	}
	for _, page := range []struct{ who, path, says string }{
		{"root", "access-to?repository=pay/api", "Mirror west sends images to https://127.0.0.1:1 (paused), for pay/api|Webhook all sends events|!east|!/token"},
		{"idle", "access-to?repository=pay", "user:sso:ann|role reader as group:sso:payers|A mirror that somebody else|A webhook that somebody else|Webhook pay&#43;own sends|!west|!secret/"},
		{"root", "groups", "sso:payers|sso:other|!sso:old"},
		{"root", "check?subject=idle", ">owner</td>"},
		{"root", "check?subject=idle&image=pay/api", "role owner"},
		{"idle", "me?repository=pay/api", "logged in with a password|>owner</td>|role owner"},
		{"lead", "repository?name=team/app", "access-to?repository=team"},
		{"pusher", "repository?name=team/app", "!access-to"},
	} {
		text := x.node.fetchAs(t, page.who, http.MethodGet, "/ui/"+page.path, "")
		for part := range strings.SplitSeq(page.says, "|") {
			if plain, not := strings.CutPrefix(part, "!"); strings.Contains(text, plain) == not {
				t.Errorf("%s for %s: want %q in\n%s", page.path, page.who, part, text)
			}
		}
	}
}

// fetchAs sends a request as one of the users of startRoles, and returns the body of its answer.
func (m *Member) fetchAs(t *testing.T, name, method, path, body string) string {
	t.Helper()
	header := http.Header{"Authorization": {basicAuth(name, "password of "+name)}, "Content-Type": {"application/json"}}
	response, content, err := m.Do(method, path, strings.NewReader(body), header)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s as %s: %v %s", method, path, name, err, content)
	}
	return string(content)
}
