package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

func TestPullCommands(t *testing.T) {
	const digest = "sha256:0000000000000000000000000000000000000000000000000000000000000000"
	secure, plain := api.Client{Host: "r.example", Secure: true}, api.Client{Host: "[::1]:5000"}
	for _, c := range []struct {
		client api.Client
		tag    contents.Tag
		want   string
	}{
		{secure, contents.Tag{Kind: "image", Name: "1.0"}, "docker pull r.example/team/app:1.0; podman pull r.example/team/app:1.0"},
		{plain, contents.Tag{Kind: "image", Name: "1.0"}, "docker pull [::1]:5000/team/app:1.0; podman pull [::1]:5000/team/app:1.0 --tls-verify=false"},
		{secure, contents.Tag{Kind: "chart", Name: "1.0.0_build.1"}, "helm pull oci://r.example/team/app --version 1.0.0+build.1"},
		{plain, contents.Tag{Kind: "chart", Name: "latest"}, "helm pull oci://[::1]:5000/team/app@" + digest + " --plain-http"},
		{secure, contents.Tag{Kind: "files", Titled: true}, "oras pull r.example/team/app@" + digest},
		{plain, contents.Tag{Kind: "model", Name: "q4"}, "oras copy [::1]:5000/team/app:q4 --to-oci-layout app --from-plain-http"},
		{api.Client{}, contents.Tag{Kind: "image"}, ""},
		{api.Client{Host: "$(reboot).example"}, contents.Tag{Kind: "image"}, ""},
		{api.Client{Host: "r.example;reboot"}, contents.Tag{Kind: "image"}, ""},
		{api.Client{Host: "<b>"}, contents.Tag{Kind: "image"}, ""},
	} {
		var lines []string
		r := httptest.NewRequest(http.MethodGet, "/ui/", nil)
		r = r.WithContext(api.WithCaller(r.Context(), login.Identity{}, c.client))
		c.tag.Digest = digest
		for _, command := range endpointOf(r).pullCommands("team/app", c.tag) {
			lines = append(lines, command.Line)
		}
		if got := strings.Join(lines, "; "); got != c.want {
			t.Errorf("%s %q at %q:\n%s\nwant\n%s", c.tag.Kind, c.tag.Name, c.client.Host, got, c.want)
		}
	}
}
