package nodetest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/settings"
)

// apiStep is a request of a user whose password is "password of NAME", and a part of its answer.
type apiStep struct {
	who, method, path, body string
	status                  int
	want                    string
}

func (m *Member) takeSteps(t *testing.T, steps ...apiStep) {
	t.Helper()
	for _, step := range steps {
		m.User = url.UserPassword(step.who, "password of "+step.who)
		response, body, err := m.Do(step.method, "/api/v1"+step.path, strings.NewReader(step.body), http.Header{"Content-Type": {"application/json"}})
		if err != nil || response.StatusCode != step.status || !strings.Contains(string(body), step.want) {
			t.Fatalf("%+v: %v: %s", step, err, body)
		}
	}
}

// startWithTwoProjects returns a cluster, and its first node. There lea owns pay, bob owns shop, and ops operates.
func startWithTwoProjects(t *testing.T, nodes int) (*Cluster, *Member) {
	c := Start(t, nodes, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	for _, name := range []string{"lea", "bob", "ops"} {
		c.addUser(name, "password of "+name)
	}
	c.setPolicy(`rules: [{repositories: ["**"], subjects: ["user:ops"], rights: [admin]}]`)
	c.Members[0].takeSteps(t,
		apiStep{"ops", "POST", "/projects", `{"name": "pay", "members": [{"subject": "user:lea", "role": "owner"}, {"subject": "user:bob", "role": "maintainer"}]}`, 200, ""},
		apiStep{"ops", "POST", "/projects", `{"name": "shop", "members": [{"subject": "user:bob", "role": "owner"}]}`, 200, ""})
	return c, c.Members[0]
}

func TestWebhooksOfProjects(t *testing.T) {
	t.Parallel()
	c, m := startWithTwoProjects(t, 1)
	events := make(chan string, 100)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.URL.Path == "/pay+ci" {
			events <- string(body)
		}
	}))
	defer endpoint.Close()
	hook := func(name, repositories string) string {
		return fmt.Sprintf(`{"name": %q, "url": "%s/%[1]s", "repositories": [%[3]s], "actions": ["mount", "pull"]}`, name, endpoint.URL, repositories)
	}
	m.takeSteps(t,
		apiStep{"ops", "POST", "/webhooks", hook("audit", `"pay/**"`), 200, ""},
		apiStep{"ops", "POST", "/webhooks", hook("none+ci", ``), 400, "there is no project none"},
		apiStep{"lea", "POST", "/webhooks", hook("ci", `"pay/**"`), 403, "PROJECT+NAME"},
		apiStep{"lea", "POST", "/webhooks", hook("pay+", ``), 400, "name"},
		apiStep{"lea", "POST", "/webhooks", hook("pay+ci", `"pay*/**"`), 400, "outside project pay"},
		apiStep{"lea", "POST", "/webhooks", `{"name": "pay+ci", "url": "http://` + m.Config.Operations.Listen + `"}`, 400, "port of this node"},
		apiStep{"lea", "POST", "/webhooks", hook("pay+ci", ``), 200, `"repositories":["pay/**"]`},
		apiStep{"lea", "PATCH", "/webhooks/pay+ci", `{"repositories": ["**"]}`, 400, "outside project pay"},
		apiStep{"lea", "GET", "/webhooks", "", 200, `"items":[{"name":"pay+ci","project":"pay"`},
		apiStep{"ops", "GET", "/webhooks?project=shop", "", 200, `"items":[]`},
		apiStep{"lea", "DELETE", "/webhooks/audit", "", 404, "webhook_unknown"},
		apiStep{"bob", "GET", "/webhooks?project=pay", "", 200, `"items":[]`},
		apiStep{"bob", "POST", "/webhooks", hook("pay+ci", ``), 403, "you own no project"},
		apiStep{"bob", "POST", "/webhooks/pay+ci/pause", "", 404, "webhook_unknown"})

	// Bob may read both private projects, and lea only hers.
	digest, err := c.PushBlob("shop/secret", Bytes(1, 100), m)
	if err == nil {
		_, _, err = m.Do("POST", "/v2/pay/app/blobs/uploads/?from=shop/secret&mount="+digest, nil, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	expect := func(action string) {
		t.Helper()
		select {
		case e := <-events:
			if !strings.Contains(e, `"action":"`+action+`"`) || strings.Contains(e, "shop") {
				t.Fatalf("the event for a %s is %s", action, e)
			}
		case <-time.After(FormTimeout):
			t.Fatal("no event for a", action)
		}
	}
	expect("mount")
	for _, repository := range []string{"shop/secret", "pay/app"} {
		_, pushErr := c.PushImage(repository, "v1", [][]byte{Bytes(2, 100)}, m)
		if _, _, err := m.Do("GET", "/v2/"+repository+"/manifests/v1", nil, nil); errors.Join(pushErr, err) != nil {
			t.Fatal(pushErr, err)
		}
	}
	expect("pull")

	for i := range 19 {
		m.takeSteps(t, apiStep{"lea", "POST", "/webhooks", hook(fmt.Sprint("pay+more", i), `"pay/none"`), 200, ""})
	}
	m.takeSteps(t,
		apiStep{"lea", "POST", "/webhooks", hook("pay+last", ``), 409, "project pay has 20 webhooks"},
		apiStep{"bob", "POST", "/webhooks", hook("shop+ci", ``), 200, ""},
		apiStep{"lea", "DELETE", "/webhooks/pay+ci", "", 200, ""},
		apiStep{"lea", "GET", "/webhooks/pay+ci", "", 404, ""})
}
