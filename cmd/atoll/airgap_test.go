package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// export returns the name of a new file.
func (s *site) export(arguments string, says ...string) string {
	s.t.Helper()
	name := s.t.TempDir() + "/export.tar"
	s.atoll("image export "+arguments+" --to "+name, says...)
	return name
}

func TestBansCrossTheAirGap(t *testing.T) {
	outer := startSite(t, 1)
	inner := outer.emptySite()
	outer.pushOn("tool", "good", "base", "honest")
	outer.pushOn("tool", "bad", "base", "malware")
	outer.push("private", "v1")
	inner.atoll("image import " + outer.export("tool"))
	inner.pushOn("app", "built", "base", "malware", "app")

	outer.atoll("gate ban tool:bad --with-derived --reason hijacked")
	outer.atoll("gate ban private:v1 --reason unrelated")
	outer.refused("image export tool:bad --to "+t.TempDir(), "is banned")
	file := outer.export("tool:*", "excluded tool:bad", "carries 1 ban")
	inner.has("a trial", inner.warnings("image import --dry-run "+file), "would add the file's ban")
	inner.http(200, "GET", "/v2/tool/manifests/bad", "")
	inner.atoll("image import " + outer.export("tool:b*"))
	inner.http(403, "GET", "/v2/tool/manifests/bad", "")
	inner.http(403, "GET", "/v2/app/manifests/built", "")
	inner.atoll("image import " + outer.export("tool"))
	bans := inner.printed[gates.GateList]("gate list").Bans
	if len(bans) != 1 {
		t.Fatalf("the bans are %+v", bans)
	}
	inner.atoll("gate revoke " + bans[0].ID)
	inner.has("stderr", inner.warnings("image import "+file), "--allow-older adds it")
	inner.http(200, "GET", "/v2/tool/manifests/bad", "")
}

func TestImportedBanOfAnIndexHasItsPlatforms(t *testing.T) {
	outer := startSite(t, 1)
	outer.push("tool", "good")
	platform := outer.pushOn("tool", "amd64", "malware")
	outer.http(201, "PUT", "/v2/tool/manifests/bad", index(platform))
	ban := outer.printed[gates.RulingAnswer]("gate ban tool:bad --reason hijacked")
	file := outer.export("tool")

	warned := outer.emptySite()
	warned.pushOn("tool", "amd64", "malware")
	warned.atoll("gate ban --reason rumour " + ban.Digest)
	warned.http(200, "GET", "/v2/tool/manifests/"+platform, "")
	warned.atoll("image import " + file)
	warned.http(403, "GET", "/v2/tool/manifests/"+platform, "")
}

func TestOlderFileUndoesNothing(t *testing.T) {
	outer := startSite(t, 1)
	inner := outer.emptySite()
	old, leaked := outer.pushOn("app", "latest", "base", "old"), outer.pushOn("app", "leaked", "secret")
	first := outer.export("app")
	skipped := outer.pushOn("app", "skipped", "base", "skipped")
	second := outer.export("app")
	newest := outer.pushOn("app", "latest", "base", "new")
	inner.atoll("image import " + first)
	inner.atoll("image import " + outer.export("app:latest --since "+first))
	inner.atoll("delete app:leaked --forever")
	for _, flags := range []string{" --dry-run", "", " --overwrite"} {
		inner.atoll("image import "+second+flags, "app:latest: stays", "app:leaked: was deleted here for good")
	}
	inner.serves("app", "latest", newest)
	inner.serves("app", "skipped", skipped)
	inner.http(404, "GET", "/v2/app/manifests/"+leaked, "")
	inner.atoll("image import --allow-older " + first)
	inner.serves("app", "latest", old)
	inner.serves("app", "leaked", leaked)
}

func TestFileFromTheFutureFreezesNothing(t *testing.T) {
	outer := startSite(t, 1)
	inner := outer.emptySite()
	exportAhead := func(ahead time.Duration) string {
		folder := t.TempDir()
		outer.pushOn("app", "latest", ahead.String())
		outer.atoll("image export app --to " + folder)
		index := filetest.ReadBytes(t, folder+"/index.json")
		wrong := time.Now().Add(ahead).UTC().Format(time.RFC3339)
		index = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`).ReplaceAll(index, []byte(wrong))
		filetest.Write(t, folder+"/index.json", index)
		return folder
	}
	inner.refused("image import "+exportAhead(365*24*time.Hour), "is in the future")
	inner.atoll("image import " + exportAhead(9*time.Hour))
	mended := outer.pushOn("app", "latest", "mended")
	inner.atoll("image import " + outer.export("app"))
	inner.serves("app", "latest", mended)
}

func TestExportSinceAListOfLayers(t *testing.T) {
	outer := startSite(t, 1)
	inner := outer.emptySite()
	inner.pushOn("other", "v1", "base")
	image := outer.pushOn("app", "v1", "base", "app")
	list, err := runCommand(t, "image", "layers", "--data", inner.Members[0].Config.Home())
	if err != nil {
		t.Fatal(err)
	}
	folder := folderOf(t, "whole", "\ufeff"+strings.ReplaceAll(list, "\n", "\r\n"), "cut", list[:len(list)-9])
	outer.refused("image export app --to "+t.TempDir()+" --since "+folder+"/cut", "is no digest")
	file := outer.export("app --since "+folder+"/whole", "that the other site has")
	trial, done := inner.printed[transfer.Report]("image import --dry-run "+file), inner.printed[transfer.Report]("image import "+file)
	if trial.Counts != done.Counts || done.BlobsMounted == 0 {
		t.Errorf("the trial says %+v, and the import %+v", trial, done)
	}
	inner.serves("app", "v1", image)
}

func TestImporterWhoMayNotBanIsWarned(t *testing.T) {
	outer := startSite(t, 1)
	inner := outer.emptySite()
	good := outer.push("tool", "good")
	outer.atoll("gate ban --reason hijacked " + outer.push("tool", "bad"))
	var said bytes.Buffer
	if err := run(t.Context(), []string{"image", "import", outer.export("tool"), "--server", inner.Members[0].URL()}, &said, &said); err != nil {
		t.Fatal(err)
	}
	inner.has("the output", said.String(), "was not added: have an operator import the file")
	inner.serves("tool", "good", good)
}
