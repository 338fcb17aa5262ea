package reference

import (
	"strings"
	"testing"
)

func TestParseReference(t *testing.T) {
	digest := DigestOf(SHA256, nil)
	for text, want := range map[string]Reference{
		"team/app":                          {Repository: "team/app"},
		"app:1.2":                           {Repository: "app", Tag: "1.2"},
		"team/app:1.2":                      {Repository: "team/app", Tag: "1.2"},
		"registry.example.net/team/app:1.2": {Repository: "team/app", Tag: "1.2"},
		"registry.example.net/team/app@" + digest:     {Repository: "team/app", Digest: digest},
		"registry.example.net/team/app:1.2@" + digest: {Repository: "team/app", Tag: "1.2", Digest: digest},
		"localhost:5000/app":                          {Repository: "app"},
		"localhost/app:v1":                            {Repository: "app", Tag: "v1"},
		"[::1]:5000/app:v1":                           {Repository: "app", Tag: "v1"},
		"docker://registry/team/app:1":                {Repository: "team/app", Tag: "1"},
		"docker://localhost:5000/app@" + digest:       {Repository: "app", Digest: digest},
		"https://registry.example.net/team/app":       {Repository: "team/app"},
		"docker.io/library/nginx":                     {Repository: "docker.io/library/nginx"}, // of a mirror
		"registry.example.net/docker.io/nginx:1":      {Repository: "docker.io/nginx", Tag: "1"},
	} {
		if got, err := ParseReference(text); err != nil || got != want {
			t.Errorf("%s is %+v, %v, want %+v", text, got, err, want)
		}
	}
	for text, says := range map[string]string{
		"": "not a repository name", "Team/app": "not a repository name", "team//app": "not a repository name", "team/app/": "not a repository name",
		"https://registry.example.net/": "not a repository name", "app:": "not a tag", "app:-1": "not a tag", "app:a b": "not a tag",
		"app@sha256:12": "not a sha256", "app@": "not a sha256", "**": "not a repository name",
	} {
		if got, err := ParseReference(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q is %+v, %v, want an error with %q", text, got, err, says)
		}
	}
}
