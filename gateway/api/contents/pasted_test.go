package contents

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

func TestSearched(t *testing.T) {
	const digest = "sha256:0000000000000000000000000000000000000000000000000000000000000000"
	for text, want := range map[string]string{
		"team/app":                             "team/app",
		" team/app:1. ":                        "team/app:1.",
		"charts/web:1.0.0-rc.1+up2":            "charts/web:1.0.0-rc.1_up2",
		"c++":                                  "c++",
		"two words":                            "two words",
		digest:                                 digest,
		"r.example/team/app:1.0":               "team/app:1.0",
		"https://r.example/team/app":           "team/app",
		"other.example:5000/team/app":          "team/app",
		"localhost/team/app":                   "team/app",
		"docker.io/library/alpine":             "docker.io/library/alpine", // may well be a repository here
		"docker pull r.example/team/app:1.0":   "team/app:1.0",
		"docker pull alpine":                   "alpine",
		"docker pull r.example/app@" + digest:  "app@" + digest,
		"podman run --rm -v /a:/b app:1":       "app:1",
		"docker run 'r.example/app:1' /bin/sh": "app:1",
		"docker pull --platform linux/arm64 r.example/team/app":      "team/app",
		"FROM r.example/team/app:1.0 AS build":                       "team/app:1.0",
		"from golang as build":                                       "golang",
		"image: \"r.example/team/app:1.0\"":                          "team/app:1.0",
		"helm pull oci://r.example/charts/web --version 1.0.0+build": "charts/web:1.0.0_build",
		"helm pull --version 1.0 oci://r.example/charts/web":         "charts/web:1.0",
		"docker":  "docker",
		"":        "",
		"--":      "--",
		"://":     "://",
		"helm ' ": "",
	} {
		registry := reference.Registry{Hosts: []string{"r.example", "localhost"}}
		if got, _, _ := registry.Resolve(searched(text), reference.ToLook); got != want {
			t.Errorf("%q looks for %q, want %q", text, got, want)
		}
	}
}
