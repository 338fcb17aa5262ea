package main

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// harborLogin returns the flags for reading a Harbor, with their files in a folder.
func harborLogin(t *testing.T, h *harbortest.Server, folder string) string {
	t.Helper()
	for name, content := range map[string]string{"password": harbortest.Password, "ca": h.CA} {
		filetest.Write(t, filepath.Join(folder, name), content)
	}
	return "--harbor " + h.URL + " --user admin --password-file " + folder + "/password --ca " + folder + "/ca"
}

// TestMoveFromHarbor takes the steps of docs/harbor.md.
func TestMoveFromHarbor(t *testing.T) {
	const secret = "q7Zk2LwP9xTb4VnR8cHy3JdM6sFg5AeU"
	n, h, folder, s := startSecureNode(t), harbortest.New(t), t.TempDir(), &site{t: t}
	atoll := func(line string, says ...string) (stdout string) {
		t.Helper()
		var out, errs bytes.Buffer
		if err := run(t.Context(), append(strings.Fields(line), "--data="+n.data), &out, &errs); err != nil {
			t.Fatalf("atoll %s: %v\n%s%s", line, err, &out, &errs)
		}
		s.has("atoll "+line, strings.Join(strings.Fields(out.String()+" "+errs.String()), " "), append(says, "!s3cret")...)
		return out.String()
	}
	from := harborLogin(t, h, folder)
	file := atoll("image import --login-prefix sso: "+from,
		"supply secrets/robot-payments-ci: the secret of robot$payments+ci", "6 secrets to supply")
	files := map[string]string{"harbor.yaml": file}
	for _, name := range regexp.MustCompile(`secrets/[\w-]+`).FindAllString(file, -1) {
		if files[name] = secret; strings.HasSuffix(name, "-url") {
			files[name] = "https://127.0.0.1:1/hook"
		}
	}
	files["secrets/robot-backup"] = "B" + secret
	files["first.yaml"] = atoll("image import --login-prefix sso: --no-webhooks " + from)
	for name, content := range files {
		_ = os.Mkdir(filepath.Join(folder, "secrets"), 0o700)
		filetest.Write(t, filepath.Join(folder, name), content)
	}
	atoll("retention pause")
	atoll("cluster apply -f " + folder + "/first.yaml")
	if list := atoll("mirror list"); strings.Count(list, "paused") != 3 {
		t.Errorf("the mirrors run: %s", list)
	}

	// The rules keep the two newest images of api, what was pushed within 14 days, and what was pulled within 30.
	ago, never := func(days int) time.Time { return time.Now().AddDate(0, 0, -days) }, time.Time{}
	h.Artifact("payments/api", ago(40), never, "newest", "its-twin", "another-twin")
	signature := h.Accessory("payments/api", h.Artifact("payments/api", ago(50), never, "second"))
	h.Artifact("payments/api", ago(60), ago(31), "abandoned")
	h.Artifact("payments/api", ago(70), ago(29), "in-use")
	revived := h.Artifact("payments/api", ago(80), never, "revived").Digest.String()
	h.Artifact("payments/api", ago(90), never, "v1", "beside-immutable")
	untagged := h.Artifact("payments/api", ago(100), ago(3))
	pinned, ofUntagged := untagged.Digest.String(), h.Accessory("payments/api", untagged)
	forgotten := h.Artifact("payments/api", ago(110), ago(40)).Digest.String()
	h.Artifact("payments/tools/lint", ago(13), never, "fresh")
	h.Artifact("payments/tools/lint", ago(15), never, "stale")
	atoll("image import --images "+from, "imported 11 tags and 12 manifests into 2 repositories",
		"hub is a proxy cache")
	plan := []string{"abandoned", "stale", forgotten[7:19], "!newest", "!twin", "!second", "!in-use", "!beside", "!fresh", "!" + pinned[7:19]}
	atoll("retention plan", append(plan, "revived")...)

	h.Pull("payments/api", revived, ago(1))
	atoll("image import --images "+from, "11 tags here already")
	atoll("image import --images "+from, "imported nothing")
	status := func(method, path string) int {
		request, _ := http.NewRequestWithContext(t.Context(), method, "https://"+n.registry+"/v2/"+path, nil)
		request.SetBasicAuth("robot$payments+ci", secret)
		response, err := n.client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.StatusCode
	}
	if got := status("GET", "payments/tools/lint/manifests/fresh"); got != 403 {
		t.Errorf("an image that was never examined gets %d", got)
	}
	atoll("gate list", "CVE-2024-3094")
	atoll("gate except payments/** --ttl 1h --reason unscanned")
	for request, want := range map[string]int{
		"GET payments/api/manifests/" + signature: 200, "GET payments/tools/lint/manifests/fresh": 200, "POST payments/new/blobs/uploads/": 202,
		"GET payments/api/manifests/" + ofUntagged: 200, "DELETE payments/api/manifests/second": 403,
		"POST library/new/blobs/uploads/": 403, "GET 2/other/tags/list": 403,
	} {
		if method, path, _ := strings.Cut(request, " "); status(method, path) != want {
			t.Errorf("the robot's %s gets %d, want %d", request, status(method, path), want)
		}
	}
	atoll("retention plan", append(plan, "!revived")...)
	atoll("cluster apply -f "+folder+"/harbor.yaml", "payments+deploy-to-staging", "!robot$", "!mirror")
	atoll("policy check user:sso:kim payments/api", "pull", "!push")
	atoll("policy check user:somebody payments/api --group developers", "!pull")
}

func TestHarborFlags(t *testing.T) {
	h := harbortest.New(t)
	from := harborLogin(t, h, t.TempDir())
	for line, want := range map[string]string{
		"--images https://127.0.0.1:1":                       "--images requires Harbor's address",
		from + " /var/lib/registry":                          "--harbor names the source",
		from + " --repositories a/**":                        "--repositories is about images",
		from + " --images --no-webhooks":                     "--no-webhooks is about the printed file",
		from + " --images --wait=false":                      "leave out --wait=false",
		from + " --login-prefix ldap":                        "with its colon",
		"--harbor " + h.URL:                                  "without a login, Harbor shows only what is public",
		from + " --user nobody":                              "refuses the login of nobody",
		strings.Split(from, " --ca")[0]:                      "(--ca FILE)",
		from + " --harbor " + h.Registry.URL:                 "no Harbor 2 answers",
		from + " --harbor " + h.URL + "/harbor/projects":     "give the address of its web UI",
		from + " --harbor https://admin:s3cret@127.0.0.1:1/": "the URL has a login in it",
	} {
		out, err := runCommand(t, strings.Fields("image import "+line)...)
		if err == nil || out != "" || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %q, %v, want %q", line, out, err, want)
		}
	}
}

func TestPlainImportPointsToHarborFlag(t *testing.T) {
	h, errs := harbortest.New(t), &bytes.Buffer{}
	h.Hook(func(w http.ResponseWriter, q *http.Request) bool {
		if q.URL.Path == "/service/token" {
			harbortest.Refuse(w, http.StatusUnauthorized, "unauthorized")
		}
		return q.URL.Path == "/service/token"
	})
	err := run(t.Context(),
		strings.Fields(strings.Replace(harborLogin(t, h, t.TempDir()), "--harbor", "image import",
			1)), &bytes.Buffer{}, errs)
	if !strings.Contains(errs.String(), "'atoll image import --harbor "+h.URL+" --images' also brings") {
		t.Errorf("%v: %s", err, errs)
	}
}
