package main

import (
	"testing"

	"github.com/atollregistry/atoll/node/settings"
)

func TestMirrorStripsNames(t *testing.T) {
	withForms := func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true }
	for _, direction := range []string{"from", "to"} {
		t.Run(direction, func(t *testing.T) {
			source := startSite(t, 1, withForms)
			target := source.another(withForms)
			owner, other := target, source
			if direction == "to" {
				owner, other = source, target
			}
			first := source.push("a/app", "v1")
			source.push("a/tools/lint", "v1")
			unrelated := target.push("lib/own", "v1")
			owner.atoll("mirror add m --repositories ** --prefix lib --strip 1 --delete --on-change --"+direction+" "+other.Members[0].URL(), "without the first element")
			owner.atoll("mirror run m")
			target.awaitImage("lib/tools/lint", "v2", source.push("a/tools/lint", "v2"))
			source.atoll("tag delete a/tools/lint:v1")
			id := owner.held("m", "lacks 1 of the target's 3 tags")
			owner.atoll("mirror show m", "lib/tools/lint:v1")
			owner.atoll("mirror run m --confirm " + id)
			target.http(404, "GET", "/v2/lib/tools/lint/manifests/v1", "")

			second := source.push("a/app", "v2")
			target.awaitImage("lib/app", "v2", second)
			source.push("b/app", "v1")
			source.push("short", "v1")
			owner.awaitOutput("mirror show m", "a/app, b/app would share the name lib/app")
			owner.awaitOutput("mirror show m", "short is not copied")
			owner.atoll("mirror list", "failing")
			target.serves("lib/app", "v1", first)
			target.serves("lib/app", "v2", second)
			target.serves("lib/own", "v1", unrelated)

			owner.refused("mirror change m --strip -1", "give a number")
			owner.atoll("mirror change m --repositories a/**", "without the first element")
			owner.apply("mirrors: {m: {strip: 2}}", "", "strip")
			owner.apply("mirrors: {m: {strip: all}}", "", "strip")
			owner.has("dump", owner.dump(), "strip: all")
			owner.atoll("mirror run m")
			target.http(200, "GET", "/v2/lib/lint/manifests/v2", "")
			owner.submit(200, "mirrors", "name=web&repositories=none/x/y&strip=2&url="+other.Members[0].URL())
			owner.atoll("mirror show web", "without the first 2 elements")
		})
	}
}
