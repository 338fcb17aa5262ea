package main

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestMirrorKeepsATagThatWasPushedToItsTarget(t *testing.T) {
	east := startSite(t, 1)
	west := east.another()
	west.push("app", "latest")
	west.atoll("mirror add push --repositories app --prefix pushed --on-change --to " + east.Members[0].URL())
	east.atoll("mirror add pull --repositories app --prefix pulled --on-change --from " + west.Members[0].URL())
	for name, at := range map[string]*site{"push": west, "pull": east} {
		target := name + "ed/app"
		at.atoll("mirror run " + name)
		east.awaitImage(target, "latest", west.push("app", "latest"))
		hotfix := east.push(target, "latest")
		newer := west.push("app", "latest")
		at.awaitOutput("mirror show "+name, "was not set by a mirror") // The event has asked for a run.
		east.awaitImage(target, name, west.push("app", name))
		id := at.held(name, "somebody else has set 1 of the target's tags")
		east.has("the tag", east.http(200, "HEAD", "/v2/"+target+"/manifests/latest", ""), hotfix)
		at.atoll("mirror run "+name+" --confirm "+id, "moved from "+hotfix, "!stays")
		east.has("the tag", east.http(200, "HEAD", "/v2/"+target+"/manifests/latest", ""), newer)
		east.awaitImage(target, "latest", west.push("app", "latest"))
	}
}

// Another registry does not tell who has set a tag, or when.
func TestMirrorsOfAnotherRegistryHoldTheirMoves(t *testing.T) {
	s := startSite(t, 1)
	other := registrytest.New(t, registrytest.Options{Profile: "GHCR"})
	old, newer := other.Image("app", "", []byte("old")), other.Image("app", "", []byte("newer"))
	tagAll := func(image registrytest.Image, count int) {
		for i := range count {
			other.Tag("app", fmt.Sprint("v", i), image.Digest)
		}
	}
	tagAll(old, 4)
	s.atoll("mirror add in --repositories app --from " + other.URL)
	s.atoll("mirror run in")
	tagAll(newer, 4)
	s.atoll("mirror run in", "4 copied")
	tagAll(old, 1)
	s.atoll("mirror run in", "1 copied", "moved from")
	tagAll(old, 4)
	id := s.held("in", "earlier images for 3 of the target's 4 tags")
	s.has("the tag", s.http(200, "HEAD", "/v2/app/manifests/v3", ""), newer.Digest.String())
	s.atoll("mirror run in --confirm "+id, "3 copied")

	s.push("own", "latest")
	s.atoll("mirror add out --repositories own --to " + other.URL)
	s.atoll("mirror run out")
	s.push("own", "latest")
	s.atoll("mirror run out", "1 copied")
	other.Image("own", "latest", []byte("hotfix"))
	s.atoll("mirror run out --confirm "+s.held("out", "somebody else has set 1"), "1 copied")
}
