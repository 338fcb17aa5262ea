package upstream

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// These tests check decisions, and connect to nothing.

func TestNames(t *testing.T) {
	all := []string{"**"}
	names := Names{
		{Name: "corp", Url: "https://corp.example.net:5000/path", Repositories: []string{"base/*"}},
		{Name: "docker.io", Url: "https://hub.example.net", Repositories: all, Default: true},
		{Name: "quay.io", Url: "https://quay.example.net", Repositories: all},
	}
	for _, c := range []struct{ name, ns, want string }{
		{"docker.io/library/nginx", "", "docker.io/library/nginx"},
		{"docker.io/nginx", "", "docker.io/library/nginx"},
		{"quay.io/app", "docker.io", "quay.io/app"},
		{"team/app", "", "docker.io/team/app"},
		{"corporate/app", "", "docker.io/corporate/app"},
		{"team/app", "quay.io", "quay.io/team/app"},
		{"team/app", "other.example.net", ""},
		{"base/os", "corp.example.net:5000", "corp/base/os"},
		{"team/app", "corp.example.net:5000", ""},
		{"a/" + strings.Repeat("b", 250), "", ""},
	} {
		if got := cmp.Or(names.Prefixed(c.name), names.Short(c.name, c.ns)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestCheck(t *testing.T) {
	const url = "https://hub.example.net"
	guard := &outbound.Guard{Cluster: func() []string { return []string{"registry.example.net:443"} }}
	for want, upstream := range map[string]*proto.Upstream{
		"<nil>":                 {Name: "docker.io", Url: url, User: "ann", Password: "s3cret"},
		"invalid upstream name": {Name: "a/b", Url: url},
		"URL is not":            {Name: "hub", Url: "hub.example.net"},
		"has a login":           {Name: "hub", Url: "https://ann:s3cret@hub.example.net"},
		"give both":             {Name: "hub", Url: url, Password: "s3cret"},
		"no certificate":        {Name: "hub", Url: url, Ca: "s3cret"},
		"link-local":            {Name: "hub", Url: "http://169.254.1.1"},
		"this cluster":          {Name: "hub", Url: "https://registry.example.net/"},
		"without the prefix":    {Name: "docker.io", Url: url, Repositories: []string{"docker.io/library/*"}},
		"KiB":                   {Name: "hub", Url: url, User: "ann", Password: strings.Repeat("s3cret", maxRecordBytes)},
	} {
		if got := fmt.Sprint(Check(upstream, guard)); !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
