package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/node/nodetest"
)

func TestMoving(t *testing.T) {
	cluster := startSite(t, 1)
	cluster.policy(`rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}]` + "\n" +
		`immutable: [{repositories: ["**"], tags: [fixed]}]` + "\n" + `quotas: [{repositories: [small], bytes: 1KiB}]`)
	for name, test := range map[string]func(*site){
		"traps": importTraps, "history": importHistory, "again": importAgain, "zot": importZot, "signatures": copyKeepsSignatures,
		"since": exportSince, "backup": importBackup, "mistakes": movingMistakes,
	} {
		t.Run(name, func(t *testing.T) { test(&site{Cluster: cluster.Cluster, t: t}) })
	}
	moveBesideUpstream(cluster) // which changes what all names mean
}

// What an upstream has does not count as being here.
func moveBesideUpstream(s *site) {
	r := registrytest.New(s.t, registrytest.Options{})
	r.Image("library/base", "pulled", []byte("pulled"))
	r.Image("library/signed", "sha256-"+r.Image("library/signed", "1").Digest.Encoded()+".sig", []byte("signed"))
	r.Image("library/base", "other", []byte("other"))
	s.atoll("upstream add hub.example " + r.URL + " --default")
	s.http(http.StatusOK, http.MethodGet, "/v2/hub.example/library/base/manifests/pulled", "")
	for line, says := range map[string]string{
		"image export hub.example/library/base --to " + s.t.TempDir():           "exported 1 tag ",
		"image export hub.example/library/signed:1 --to " + s.t.TempDir():       "exported 2 tags",
		"image import --prefix own/ --repositories library/base:other " + r.URL: "imported 1 tag and 1 manifest",
	} {
		out, err := runCommand(s.t, append(strings.Fields(line), "--server="+s.Members[0].URL())...)
		s.has(line, fmt.Sprint(out, err), says)
	}
}

// finds runs a command, and compares its findings with lines of "KIND NAME".
func (s *site) finds(line string, want ...string) (report transfer.Report) {
	s.t.Helper()
	out, err := s.try(line + " --json")
	if json.Unmarshal([]byte(out), &report) != nil || (err != nil) != (report.Faults > 0) {
		s.t.Fatalf("atoll %s: %v: %s", line, err, out)
	}
	var got []string
	for _, finding := range report.Findings {
		got = append(got, string(finding.Kind)+" "+finding.Name)
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		s.t.Fatalf("atoll %s: %s\nwant %q", line, out, want)
	}
	return report
}

// serves checks what a tag or digest stands for.
func (s *site) serves(repository, reference, digest string) {
	s.t.Helper()
	s.has(repository+":"+reference, s.http(http.StatusOK, http.MethodHead, "/v2/"+repository+"/manifests/"+reference, ""), digest)
}

// oldFolder is another registry's folder. Each file is newer than the one before.
type oldFolder struct {
	t     *testing.T
	dir   string
	clock int64
}

func (f *oldFolder) write(name, content string) (path string) {
	f.t.Helper()
	path, f.clock = filepath.Join(f.dir, strings.ReplaceAll(name, ":", "/")), f.clock+1
	if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(content), 0o600) != nil || os.Chtimes(path, time.Time{}, time.Unix(f.clock, 0)) != nil {
		f.t.Fatalf("can't write %s", path)
	}
	return path
}

func sum(content string) string { return nodetest.Digest([]byte(content)) }

// data stores bytes where docker-registry would have those of a blob.
func (f *oldFolder) data(blob, stored string) {
	f.write("docker/registry/v2/blobs/sha256/"+sum(blob)[7:9]+"/"+sum(blob)[7:]+"/data", stored)
}

func (f *oldFolder) link(dir, digest string) string {
	return f.write("docker/registry/v2/repositories/"+dir+"/link", digest)
}

func (f *oldFolder) manifest(repository, tag, content string) string {
	f.data(content, content)
	f.link(repository+"/_manifests/revisions/"+sum(content), sum(content))
	if tag != "" {
		f.link(repository+"/_manifests/tags/"+tag+"/index/"+sum(content), sum(content))
		f.link(repository+"/_manifests/tags/"+tag+"/current", sum(content))
	}
	return sum(content)
}

// imageOf returns a manifest without a media type, whose config is its only blob, and with more fields.
func imageOf(blob, more string) string {
	return fmt.Sprintf(`{"schemaVersion":2,"config":{"mediaType":"a/b","digest":%q,"size":%d},"layers":[]%s}`, sum(blob), len(blob), more)
}

func (f *oldFolder) image(repository, tag, blob string) string {
	f.data(blob, blob)
	f.link(repository+"/_layers/"+sum(blob), sum(blob))
	return f.manifest(repository, tag, imageOf(blob, ""))
}

func importTraps(s *site) {
	f := &oldFolder{t: s.t, dir: s.t.TempDir()}
	good, untagged, deleted := f.image("a", "good", "good"), f.image("a/b", "", "untagged"), f.image("a", "", "deleted")
	os.Remove(f.link("a/_manifests/revisions/"+deleted, ""))
	f.write("docker/registry/v2/repositories/a/_manifests/revisions/"+deleted+"/link.1234.tmp", deleted)
	f.link("a/_uploads/1234/_manifests/tags/x/current", good)
	f.link("a/_layers/"+sum("nowhere"), sum("nowhere"))
	likely := f.image("a", "emptied", "emptied")
	f.link("a/_manifests/tags/emptied/current", "")
	for tag, stored := range map[string]string{"short": "sh", "empty": "", "rotten": "ROTTEN"} {
		f.image("a", tag, tag)
		f.data(tag, stored)
	}
	f.manifest("a", "gone", imageOf("gone", ""))
	f.manifest("a", "schema1", `{"schemaVersion":1,"fsLayers":[]}`)
	f.manifest("a", "collected", index(deleted))
	partial := f.manifest("a", "partial", strings.Replace(index(good, deleted), `"mediaType":"application/vnd.oci.image.index.v1+json",`, "", 1))
	f.manifest("a", "foreign", strings.Replace(imageOf("good", ""), "[]", `[{"digest":"`+sum("untagged")+`","size":8,"urls":["http://127.0.0.1:1/"]}]`, 1))
	long := digest.SHA512.FromString("long").String()
	f.data("long", "long")
	f.link("a/_layers/"+long, sum("long"))
	f.manifest("a", "sha512", strings.Replace(imageOf("good", ""), "[]", `[{"digest":"`+long+`"}]`, 1))
	referrer := f.manifest("a", "", imageOf("good", `,"subject":{"digest":"`+good+`"}`))
	f.image("small", "big", strings.Repeat("x", 2000))

	found := []string{"damaged a:emptied", "damaged a:short", "damaged a:empty", "missing a:gone", "unsupported a:schema1", "missing a:collected", "partial a@" + partial}
	s.finds("image import --dry-run "+f.dir, found...)
	s.http(http.StatusNotFound, http.MethodGet, "/v2/a/tags/list", "")
	report := s.finds("image import "+f.dir, append(found, "damaged a:rotten", "failed small:big")...)
	s.has("findings", fmt.Sprint(report.Findings), "its history is "+likely, "quota")
	s.has("tags", s.http(http.StatusOK, http.MethodGet, "/v2/a/tags/list", ""), `["foreign","good","partial","sha512"]`)
	s.http(http.StatusNotFound, http.MethodGet, "/v2/a/blobs/"+sum("untagged"), "") // which a:foreign only names
	s.serves("a/b", untagged, untagged)
	s.http(http.StatusNotFound, http.MethodGet, "/v2/a/manifests/"+deleted, "")
	s.http(http.StatusOK, http.MethodGet, "/v2/a/blobs/"+long, "")

	s.atoll("image import "+f.dir+"/docker/registry --prefix one --repositories a:good,a:emptied@"+likely,
		"2 tags and 3 manifests into one/a; sent 0 blobs")
	s.has("referrers", s.http(http.StatusOK, http.MethodGet, "/v2/one/a/referrers/"+good, ""), referrer)
}

func importHistory(s *site) {
	f := &oldFolder{t: s.t, dir: s.t.TempDir()}
	var pushed []string
	for _, blob := range []string{"1", "2", "3", "4"} {
		pushed = append(pushed, f.image("past", "latest", blob))
		f.image("past", "fixed", blob)
	}
	order := []string{"latest", "fixed", "z", "a", "y", "b"}
	for _, tag := range order[2:] {
		f.image("past", tag, tag)
	}
	s.finds("image import " + f.dir)
	s.serves("past", "fixed", pushed[3])
	var history, events []string
	for _, change := range slices.Backward(s.printed[[]contents.TagChange]("tag history past:latest")) {
		history = append(history, change.Digest)
	}
	for word := range strings.FieldsSeq(s.atoll("repository events --repository past --action tag_moved")) {
		if tag, found := strings.CutPrefix(word, "past:"); found {
			events = append(events, tag)
		}
	}
	if !slices.Equal(history, pushed) || !slices.Equal(events, order) {
		s.t.Errorf("history %q, want %q; events %q, want %q", history, pushed, events, order)
	}
	s.atoll("tag restore past:latest")
	f.image("past", "fixed", "5")
	s.finds("image import "+f.dir, "kept past:latest", "failed past:fixed")
	s.serves("past", "latest", pushed[2])
	s.http(http.StatusBadRequest, http.MethodPut, "/v2/past/manifests/new", index(), "X-Atoll-Import", "1", "X-Atoll-Earlier", "yesterday")
}

func importAgain(s *site) {
	r := registrytest.New(s.t, registrytest.Options{TLS: true, User: "ann", Password: "open sesame"})
	f := &oldFolder{t: s.t, dir: s.t.TempDir()}
	s.refused("image import "+r.URL, "--ca FILE")
	line := "image import " + r.URL + " --ca " + f.write("ca", r.CA)
	first := r.Image("live", "follows", []byte("first"))
	s.refused(line, "give --user")
	line += " --user ann --password-file " + f.write("password", "open sesame\r\n")
	r.Tag("live", "ours", first.Digest)
	r.Index("live", "same", first.Descriptor)
	s.atoll(line, "3 tags and 2 manifests into live; sent 2 blobs")
	reads := r.Count("GET .*/(manifests|blobs)/")
	if s.atoll(line, "imported nothing", "3 tags here already"); r.Count("GET .*/(manifests|blobs)/") != reads {
		s.t.Error("an import without news reads manifests or blobs")
	}

	ours, second := s.push("live", "ours"), r.Image("live", "follows", []byte("second"))
	late := r.Referrer("live", first.Descriptor, "application/signature", []byte("late"))
	if planned, done := s.finds(line+" --dry-run", "kept live:ours", "moved live:follows"), s.finds(line, "kept live:ours", "moved live:follows"); planned.Manifests != 2 || done.Manifests != 2 {
		s.t.Errorf("planned %+v, done %+v", planned, done)
	}
	s.serves("live", "ours", ours)
	s.serves("live", "follows", second.Digest.String())
	s.serves("live", late.Digest.String(), late.Digest.String())
	s.finds(line+" --overwrite", "moved live:ours")

	r.Manifest("thief", "v1", "application/vnd.oci.image.manifest.v1+json", []byte(imageOf("first", "")))
	s.finds(line+" --repositories thief", "missing thief:v1") // though this cluster has that blob

	// Somebody pushes after the import has looked at the tag.
	for _, tag := range []string{"follows", "new"} {
		push := sync.OnceValue(func() string { return s.push("live", tag) })
		r.On(r.Image("live", tag, []byte("raced "+tag)).Layers[0].Digest.String(), registrytest.Before(func() { push() }))
		s.finds(line+" --repositories live:"+tag, "kept live:"+tag)
		s.serves("live", tag, push())
	}

	s.atoll(line+" --wait=false --prefix task/", "atoll cluster task show")
	s.Eventually(time.Minute, "the node has imported", func() error {
		_, err := s.try("image show task/live:follows")
		return err
	})
}

func copyKeepsSignatures(s *site) {
	path := "/manifests/" + strings.Replace(s.push("dev", "1"), ":", "-", 1) + ".sig"
	sign := func(repository string, signers ...string) {
		s.http(http.StatusCreated, http.MethodPost, "/v2/"+repository+"/blobs/uploads/?digest="+sum("payload"), "payload")
		for i, signer := range signers {
			signers[i] = `{"digest":"` + sum("payload") + `","size":7,"annotations":{"signature":"` + signer + `"}}`
		}
		list := strings.Replace(imageOf("payload", ""), "[]", "["+strings.Join(signers, ",")+"]", 1)
		s.http(http.StatusCreated, http.MethodPut, "/v2/"+repository+path, list, "Content-Type", "application/vnd.oci.image.manifest.v1+json")
	}
	sign("prod", "builder", "releaser")
	for _, signers := range []string{"builder", "builder tester", "builder tester"} {
		sign("dev", strings.Fields(signers)...)
		s.atoll("image copy dev:1 prod:1")
		list := s.http(http.StatusOK, http.MethodGet, "/v2/prod"+path, "")
		for signer := range strings.FieldsSeq(signers + " releaser") {
			if strings.Count(list, signer) != 1 {
				s.t.Fatalf("%s should be once in %s", signer, list)
			}
		}
	}
}

func importZot(s *site) {
	f := &oldFolder{t: s.t, dir: s.t.TempDir()}
	image := imageOf("zot", "")
	long := digest.SHA512.FromString(image).String()
	for dir, stored := range map[string]string{"zot/a": "", "zot/a/b": "zot", "zot/c": "zot", "zot/a/.sync/1/x": "zot", "_trivy": "zot"} {
		f.write(dir+"/oci-layout", `{"imageLayoutVersion":"1.0.0"}`)
		f.write(dir+"/index.json", `{"manifests":[{"digest":"`+sum(image)+`"},{"digest":"`+long+`","annotations":{"org.opencontainers.image.ref.name":"v1"}}]}`)
		f.write(dir+"/blobs/"+sum(image), image)
		f.write(dir+"/blobs/"+long, image)
		f.write(dir+"/blobs/"+sum("zot"), stored)
	}
	f.write("zot/c/index.json", "{")
	f.write("cache.db", "")
	s.atoll("image import --repositories zot/a "+f.dir, "1 tag and 2 manifests into zot/a; sent 1 blob")
	s.serves("zot/a", "v1", long)
	needtest.Programs(s.t, "tar")
	packed := filepath.Join(s.t.TempDir(), "zot.tar")
	if out, err := exec.Command("tar", "-cf", packed, "-C", f.dir, ".").CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	for _, source := range []string{packed, f.dir} {
		report := s.finds("image import "+source, "damaged zot/c")
		if report.Repositories != 3 || report.Tags+report.TagsUnchanged != 2 {
			s.t.Errorf("%+v", report)
		}
	}
	s.atoll("image import "+f.dir+"/zot/a/b", "into b;")
	links := s.t.TempDir()
	if os.Symlink(f.dir+"/zot/a/b", links+"/linked") != nil || os.Symlink(links, links+"/circle") != nil {
		s.t.Fatal("can't make links")
	}
	s.atoll("image import "+links, "into linked;")
}

func exportSince(s *site) {
	other := &site{Cluster: nodetest.Start(s.t, 1), t: s.t}
	dir, since, last := s.t.TempDir(), "", ""
	for i := range 3 {
		last = s.push("site.example/app", fmt.Sprint(i))
		file := fmt.Sprintf("%s/%d.tar", dir, i)
		s.finds("image export site.example/app --to " + file + since)
		if info, err := os.Stat(file); err != nil || info.Size()/layerBytes != 1 {
			s.t.Fatalf("%s should have one layer: %+v, %v", file, info, err)
		}
		since = " --since " + file
	}
	other.finds("image import " + dir + "/0.tar")
	other.finds("image import "+dir+"/2.tar", "missing site.example/app:1")
	other.finds("image import " + dir + "/1.tar")
	other.atoll("image import --prefix copy/ "+dir+"/2.tar", "3 tags", "0 blobs")
	other.serves("site.example/app", "2", last)

	s.refused("image export site.example/app --to "+dir+"/2.tar"+since, "it exists")
	s.finds("image export site.example/app:0 site.example/app:typo typo --to "+dir+"/3.tar",
		"missing site.example/app:typo", "missing typo")
	other.atoll("image import "+dir+"/2.tar", "3 tags here already")
	if files, _ := os.ReadDir(dir); len(files) != 3 || os.Truncate(dir+"/0.tar", layerBytes/2) != nil {
		s.t.Fatalf("a failed export has left %v", files)
	}
	other.refused("image import "+dir+"/0.tar", "cut off")
}

func importBackup(s *site) {
	older, newer, dir := s.push("saved", "v1"), s.push("saved", "v1"), s.t.TempDir()
	large := strings.TrimSuffix(index(), "}") + `,"subject":{"digest":"` + newer + `"},"annotations":{"a":"` + strings.Repeat("x", 300<<10) + `"}}`
	s.http(http.StatusCreated, http.MethodPut, "/v2/saved/manifests/"+sum(large), large)
	s.push("saved", "v2")
	s.atoll("backup --blobs --to " + dir)
	s.atoll("repository delete saved")
	s.atoll("image import --repositories saved:v1 "+dir, "1 tag and 2 manifests")
	s.serves("saved", "v1", newer)
	s.atoll("image import --repositories saved:v1 "+dir, "here already")
	s.atoll("image import --repositories saved --as rescued "+dir, "2 tags and 4 manifests")
	s.atoll("tag restore rescued:v1")
	s.serves("rescued", "v1", older)
	s.finds("image import --repositories saved:v3,typo "+dir, "missing saved:v3", "missing typo")
}

func movingMistakes(s *site) {
	f := &oldFolder{t: s.t, dir: s.t.TempDir()}
	f.image("x", "1", "x")
	f.image("y", "1", "y")
	for line, says := range map[string]string{
		"image import DIR/none":                           "write https:// in front",
		"image import " + s.t.TempDir():                   "has no images",
		"image import " + f.write("notes", "hello"):       "has no images",
		"image import " + f.write("a.tgz", "\x1f\x8b..."): "gunzip",
		"image import DIR --prefix Old":                   "a prefix like old/",
		"image import DIR --as z":                         "the source has 2",
		"image import DIR --repositories x,z/**":          "no image matches",
		"image import DIR --repositories x,*:2":           "no image matches",
		"image import DIR --repositories=":                "is empty",
		"image import DIR --repositories x:":              "names no images",
		"image import DIR --user ann":                     "atoll login",
		"image import http://ann:secret@127.0.0.1:1":      "has a login in it",
		"image import DIR --wait=false":                   "only from a registry",
		"image import DIR --settings config.yml":          "give it alone",
		"image export x":                                  "give --to",
		"image export x --to DIR":                         "is not empty",
		"image export none/** --to DIR/a.tar":             "no image matches",
		"image export x --to DIR/a.tar --since DIR/b.tar": "--since",
	} {
		s.refused(strings.ReplaceAll(line, "DIR", f.dir), says)
	}
}
