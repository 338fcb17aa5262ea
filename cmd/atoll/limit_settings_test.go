package main

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestLimitAndWatchAreSettings(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.beRobot("root", "--group admins")
	hub := registrytest.New(t, registrytest.Options{})
	s.atoll("upstream add hub --limit 50MiB --no-watch "+hub.URL, "at most 50MiB a second", "not watched")
	s.atoll("mirror add west --repositories app --limit 2MiB --from "+hub.URL, "at most 2MiB a second")
	s.refused("upstream change hub --limit fast", "a size of at least 10KiB")
	s.refused("upstream change hub --min-age 3d", "needs the watch")
	s.has("the dump", s.dump(), "limit: 50MiB", "limit: 2MiB", "no-watch: true")
	s.has("the form", s.http(200, "GET", "/ui/upstreams", ""), `name="limit" value="50MiB"`, `name="no-watch" checked`)
	s.has("the form", s.http(200, "GET", "/ui/mirror?name=west", ""), `name="limit" value="2MiB"`)
	s.apply("upstreams: {hub: {limit: 1GiB, no-watch: false}}", "")
	s.atoll("mirror change west --limit 0", "!at most")
	s.has("the dump", s.dump(), "limit: 1GiB", "!limit: 2MiB", "!no-watch")
}
