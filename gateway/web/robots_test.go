package web

import (
	"encoding/base64"
	"html"
	"strings"
	"testing"
)

// robotAPI answers every change with a robot whose name only the API accepts.
func robotAPI() cannedAPI {
	const changed = `{"account": {"name": "Ann's Robot", "secrets": [{"expires": "2020-01-01T00:00:00Z"}, {}]}, "secret": "atoll_new"}`
	return cannedAPI{"POST /accounts": changed, "PATCH /accounts/Ann's Robot": changed, "GET /projects/shop": `{"name": "shop", "manage": true}`}
}

func TestNewSecretsComeReadyForKubernetesAndCI(t *testing.T) {
	credentials := base64.StdEncoding.EncodeToString([]byte("Ann's Robot:atoll_new"))
	dockerConfig := base64.StdEncoding.EncodeToString([]byte(`{"auths":{"registry.example.net":{"auth":"` + credentials + `"}}}`))
	for form, address := range map[string]string{
		"do=create&name=shop%2Bci":          "robots",
		"do=secret&name=Ann's+Robot":        "robots",
		"do=robot-add&name=ci":              "project?name=shop",
		"do=robot-secret&robot=Ann's+Robot": "project?name=shop",
	} {
		page := html.UnescapeString(robotAPI().page("POST", address, form))
		wantTexts(t, page, "which never expires", ".dockerconfigjson: "+dockerConfig, "imagePullSecrets:\n  - name: atoll-ann-s-robot")
		wantTexts(t, page, `username: "Ann's Robot"`, `docker login registry.example.net --username 'Ann'\''s Robot' --password-stdin`)
	}
}

func TestPullSecretNamesSuitKubernetes(t *testing.T) {
	long := strings.Repeat("a", 246)
	for robot, want := range map[string]string{"robot$shop+CI_": "atoll-robot-shop-ci", long + "+ci": "atoll-" + long} {
		if got := (robotLogin{Robot: robot}).PullSecretName(); got != want {
			t.Errorf("%s: got %s, want %s", robot, got, want)
		}
	}
}

func TestRobotFormsRefuseNamesThatNeedQuotes(t *testing.T) {
	for address, button := range map[string]string{"robots": "create", "project?name=shop": "robot-add"} {
		page := robotAPI().page("POST", address, "name=My+Robot&do="+button)
		wantTexts(t, page, "Use a name like my-robot", `value="My Robot"`, "!atoll_new")
	}
}

func TestRobotFormsDefaultToPull(t *testing.T) {
	wantTexts(t, robotAPI().page("GET", "robots", ""), `"pull" selected`, `!"push" selected`, "selected>in 90 days")
	wantTexts(t, robotAPI().page("GET", "project?name=shop&tab=robots", ""), `"reader" selected`, `!"developer" selected`, "selected>in 90 days")
}
