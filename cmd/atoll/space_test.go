package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/access"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

// layerBytes is large enough for shards.
const layerBytes = 100 << 10

// site is a cluster with somebody at its command line.
type site struct {
	*nodetest.Cluster
	t      *testing.T
	layers atomic.Uint64
}

func startSite(t *testing.T, nodes int, configure ...func(*settings.Config)) *site {
	t.Helper()
	if nodes > 1 {
		needtest.Slow(t, "starts a cluster")
	}
	t.Parallel()
	quick := func(cfg *settings.Config) {
		cfg.Collect.Interval, cfg.ShutdownTimeout = 200*time.Millisecond, 5*time.Second
	}
	return &site{Cluster: nodetest.Start(t, nodes, append(configure, quick)...), t: t}
}

// try runs a command on the first node. Its output comes with single spaces.
func (s *site) try(line string) (string, error) {
	out, err := runCommand(s.t, append(strings.Fields(line), "--data="+s.Members[0].Config.Home())...)
	return strings.Join(strings.Fields(out), " "), err
}

// has fails unless a text has all parts, and none of those that begin with "!".
func (s *site) has(what, text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if plain, not := strings.CutPrefix(part, "!"); strings.Contains(text, plain) == not {
			s.t.Fatalf("%s: %s\nwant %q", what, text, part)
		}
	}
}

func (s *site) atoll(line string, says ...string) string {
	s.t.Helper()
	out, err := s.try(line)
	if err != nil {
		s.t.Fatalf("atoll %s: %v", line, err)
	}
	s.has("atoll "+line, out, says...)
	return out
}

func (s *site) refused(line, says string) {
	s.t.Helper()
	_, err := s.try(line)
	s.has("atoll "+line, fmt.Sprint(err), says)
}

func (s *site) printed[T any](line string) (answer T) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.atoll(line+" --json")), &answer); err != nil {
		s.t.Fatal(err)
	}
	return answer
}

func (s *site) policy(text string, says ...string) {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "policy.yaml")
	filetest.Write(s.t, file, text)
	s.atoll("policy set "+file, says...)
}

// push pushes an image with a layer of its own.
func (s *site) push(repository, tag string) string {
	s.t.Helper()
	digest, err := s.PushImage(repository, tag, [][]byte{nodetest.Bytes(s.layers.Add(1), layerBytes)}, s.Members...)
	if err != nil {
		s.t.Fatal(err)
	}
	return digest
}

// http sends a request to the last node, and returns the answer's header and body.
func (s *site) http(status int, method, path, body string, header ...string) string {
	s.t.Helper()
	sent := http.Header{}
	for i := 0; i < len(header); i += 2 {
		sent.Set(header[i], header[i+1])
	}
	response, answer, err := s.Members[len(s.Members)-1].Do(method, path, strings.NewReader(body), sent)
	if err != nil || response.StatusCode != status {
		s.t.Fatalf("%s %s: %v, %v, %s, want %d", method, path, err, response, answer, status)
	}
	return fmt.Sprint(response.Header, string(answer))
}

// index is a manifest that lists others.
func index(children ...string) string {
	var listed []string
	for _, digest := range children {
		listed = append(listed, `{"mediaType":"application/vnd.oci.image.manifest.v1+json","size":1,"digest":"`+digest+`"}`)
	}
	return `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[` + strings.Join(listed, ",") + `]}`
}

// shards counts the files of shards on all nodes, and their bytes.
func (s *site) shards() (files int, size int64) {
	for _, m := range s.Members {
		for _, file := range m.ShardFiles() {
			if info, err := os.Stat(file); err == nil {
				files, size = files+1, size+info.Size()
			}
		}
	}
	return files, size
}

func (s *site) await(what string, done func() bool) {
	s.t.Helper()
	s.Eventually(nodetest.FormTimeout, what, func() error {
		if done() {
			return nil
		}
		return fmt.Errorf("not yet: %s", s.atoll("repository usage"))
	})
}

// awaitLayers waits until the disks have so many layers.
func (s *site) awaitLayers(n int) {
	s.t.Helper()
	s.await(fmt.Sprint("the disks have ", n, " layers"), func() bool { files, _ := s.shards(); return files == n*len(s.Members) })
}

func TestWrongPushIsUndone(t *testing.T) {
	s := startSite(t, 1)
	good := s.push("team/app", "latest")
	whole, wrong := s.Acked(), s.push("team/app", "latest")
	s.atoll("image list team/app --untagged", good, "!"+wrong)
	s.atoll("delete team/app@" + good)
	s.atoll("gc --skip-grace --spare 0s", "freed 0 B", "history keeps 100 KiB")
	s.atoll("image list team/app --deleted", good)
	s.http(412, "POST", "/api/v1/tag/restore?repository=team/app&tag=latest", "", "If-Match", `"`+good+`"`)
	s.atoll("tag restore team/app:latest", good)
	s.atoll("tag history team/app:latest", "restored operator "+good[7:19]+" "+wrong[7:19], "moved", "created")
	s.atoll("tag restore team/app:latest --digest "+wrong[7:19], wrong, "!no need")
	s.atoll("tag restore team/app:latest --digest "+wrong, "no need to restore")
	s.atoll("image restore team/app@"+good, "no need to restore")
	s.refused("tag restore team/app:latest --at 1d", "history")
	s.atoll("tag restore team/app:latest --previous", good)

	s.atoll("delete team/** --dry-run", "would delete repository team/app")
	s.refused("delete team/** other/*", "nothing matches; nothing was deleted")
	s.atoll("delete team/**")
	s.http(404, "GET", "/v2/team/app/manifests/latest", "")
	s.atoll("repository restore team/app", "1 tag and 2 images")
	for _, acked := range whole {
		if err := s.Members[0].Read(acked); err != nil {
			t.Error(err)
		}
	}
	s.policy(`{rules: [], immutable: [{repositories: ["team/**"], tags: [latest]}]}`)
	s.refused("tag restore team/app:latest --digest "+wrong, "immutable")
	s.refused("delete team/app --dry-run", "tag latest is immutable")
	s.atoll("log --account operator --since 1h", "policy_changed", "repository_deleted", "!- tag_moved")

	leaked := s.push("team/app", "leaked")
	s.atoll("delete team/app:l*", "deleted tag team/app:leaked", "!deleted tag team/app:latest")
	s.atoll("tag delete team/app:leaked --forever")
	s.refused("image restore team/app@"+leaked, "history")
	copied := s.push("copy", "leaked")
	s.atoll("delete copy")
	s.atoll("delete **@"+copied+" --forever", "deleted image copy@", "!team/app")
	s.push("docker.io/team/app", "latest")
	s.atoll("image delete docker.io/team/app:latest", "deleted image docker.io/team/app@")
	s.refused("delete --history team/app:latest", "takes repositories")
	s.atoll("delete --history **", "the history of docker.io/team/app", "the history of team/app")
	_, before := s.shards()
	freed := s.printed[clusterapi.Freed]("gc --skip-grace --spare 0s")
	s.awaitLayers(2)
	if _, after := s.shards(); int64(freed.ShardBytes) > before-after || int64(freed.ShardBytes) < (before-after)*99/100 {
		t.Errorf("gc says %+v, and the disks have %d bytes less", freed, before-after)
	}

	// Time passes.
	for _, setting := range []string{"collect.grace", "collect.untagged", "retention.notice", "retention.history"} {
		s.atoll("cluster settings set " + setting + " 1s")
	}
	s.atoll("repository usage", "images without a tag stay", "in 1 image, the most in team/app", "atoll retention add '**' --untagged-after 90d")
	s.has("the page", s.http(200, "GET", "/ui/usage", ""), "in 1 image without a tag stay")
	s.atoll("retention add ** --untagged-after 1s")
	s.await("one config and one layer are left", func() bool {
		return s.printed[clusterapi.Status]("status").Blobs.Whole == 2
	})
	s.refused("image restore team/app@"+wrong, "history")
	s.atoll("cluster settings unset collect.grace", "is now 1d")
}

func TestPlatformsAndShortDigests(t *testing.T) {
	s := startSite(t, 1)
	const app = "docker.io/team/app"
	platform := s.push(app, "v1-amd64")
	s.http(201, "PUT", "/v2/"+app+"/manifests/v1", index(platform))
	s.http(201, "PUT", "/v2/team/app/manifests/v1", index(platform))
	release := nodetest.Digest([]byte(index(platform)))
	s.refused("delete "+app+"@"+platform, app+"@"+release+" (tag v1)")
	s.refused("delete **@"+platform[:19]+" --forever", "delete the index")
	s.atoll("image show team/app@"+release[7:19], release)
	s.refused("delete team/app@"+platform[:19], "no image there")
	s.atoll("delete "+app+"@"+release[:19]+" "+app+"@"+platform[7:19], release, platform)
	s.atoll("image restore "+app+"@"+platform[:19], platform)
	s.atoll("image restore "+app+"@"+release[7:19], release)
	s.http(202, "DELETE", "/v2/"+app+"/manifests/"+platform, "")
	s.refused("delete "+app+"@"+platform+" --forever", "delete the index")

	for n, seen := 0, map[string]string{}; ; n++ {
		body := index(fmt.Sprintf("sha256:%064x", n))
		short := nodetest.Digest([]byte(body))[7:13]
		if twin := seen[short]; twin != "" {
			s.http(201, "PUT", "/v2/twins/manifests/a", twin)
			s.http(201, "PUT", "/v2/twins/manifests/b", body)
			s.atoll("image delete twins:a")
			s.refused("delete twins@"+short+" --forever", "give more digits")
			return
		}
		seen[short] = body
	}
}

func TestRetentionFreesDisks(t *testing.T) {
	s := startSite(t, 3)
	var releases, platforms []string
	for _, tag := range []string{"v1", "b1", "b2", "b3"} {
		platform := s.push("ci/app", tag+"-amd64")
		forAmd64 := strings.Replace(index(platform), `"size":1`, `"size":1,"platform":{"os":"linux","architecture":"amd64"}`, 1)
		s.http(201, "PUT", "/v2/ci/app/manifests/"+tag, forAmd64)
		s.http(202, "DELETE", "/v2/ci/app/manifests/"+tag+"-amd64", "")
		release := nodetest.Digest([]byte(forAmd64))
		s.push("ci/app", strings.Replace(release, ":", "-", 1)+".sig")
		releases, platforms = append(releases, release), append(platforms, platform)
	}
	s.policy(`{rules: [], retention: [{repositories: ["ci/**"], keep: {newest: 1, tags: ["v*"]}}]}`, "atoll retention plan")
	s.await("most clocks have passed the last push", func() bool { out, _ := s.try("retention plan"); return strings.Contains(out, "tag b2") })
	s.atoll("retention plan", "tag b1 rule 1: not kept", "goes with "+releases[2][:19], "4 tags and 6 images", "!tag v1", "!tag b3")
	plan := s.printed[cluster.Plan]("retention plan ci/*")
	if due := plan.Repositories[0].Entries[0].Due; time.Until(due) < 23*time.Hour || plan.Bytes/layerBytes != 4 {
		t.Errorf("the plan is %+v, want four layers, tomorrow", plan)
	}
	s.atoll("retention pause")
	s.atoll("status", "retention is paused")
	s.refused("retention run", "atoll retention resume")
	s.atoll("retention resume")
	s.atoll("retention run other/**", "deleted 0 tags")
	s.atoll("retention run --forever", "deleted 4 tags and 6 images, freed 400 KiB")
	s.await("half of the shards are gone", func() bool { files, _ := s.shards(); return files <= 4*len(s.Members) })
	s.refused("tag restore ci/app:b1", "history")

	// The leader applies the rules by itself once the notice is over, and that can be undone.
	s.push("ci/app", "b4")
	s.atoll("cluster settings set retention.notice 1s")
	s.await("b3 has expired", func() bool { return strings.Contains(s.atoll("image list ci/app --deleted"), platforms[3]) })
	s.atoll("retention pause")
	s.atoll("tag history ci/app:b3", "expired")
	s.atoll("tag restore ci/app:b3", releases[3])
	for _, i := range []int{0, 3} {
		s.http(200, "GET", "/v2/ci/app/manifests/"+platforms[i], "")
		s.http(200, "GET", "/v2/ci/app/manifests/"+strings.Replace(releases[i], ":", "-", 1)+".sig", "")
	}
}

func TestQuotaHoldsAgainstManyClients(t *testing.T) {
	s := startSite(t, 3)
	s.policy(`{rules: [], quotas: [{repositories: ["team/**"], bytes: 30KiB}]}`)
	var stored atomic.Int64
	var clients sync.WaitGroup
	for i := range 100 {
		clients.Go(func() {
			blob := nodetest.Bytes(uint64(i), 1<<10)
			push := func() (int, string) {
				response, body, err := s.Members[i%3].Do("POST", fmt.Sprintf("/v2/team/app%d/blobs/uploads/?digest=%s", i%4, nodetest.Digest(blob)), bytes.NewReader(blob), nil)
				if err != nil {
					return 0, err.Error()
				}
				return response.StatusCode, string(body)
			}
			status, body := push()
			if status == http.StatusForbidden && strings.Contains(body, "DENIED") && strings.Contains(body, "30 KiB") {
				return
			}
			stored.Add(1)
			if again, said := push(); status != http.StatusCreated || again != http.StatusCreated {
				t.Errorf("a push gets %d %s, and its repetition %d %s", status, body, again, said)
			}
		})
	}
	clients.Wait()
	if used := s.printed[[]contents.Usage]("repository usage team")[0]; stored.Load() != 30 || used.Bytes != 30<<10 {
		t.Errorf("%d pushes have worked, and the usage is %+v, want exactly the quota", stored.Load(), used)
	}
	s.atoll("status", "team/** uses 100% of its quota")
}

func TestHistoryGivesWayToFullDisks(t *testing.T) {
	needtest.Slow(t, "waits for the leader's look at the disks")
	s := startSite(t, 1)
	old, recent := s.push("app", "old"), s.push("app", "recent")
	s.atoll("delete app@" + old)
	s.push("app", "live")
	s.atoll("delete app@" + recent)
	m := s.Members[0]
	if _, err := s.PushBlob("app", nodetest.Bytes(0, layerBytes), m); err != nil { // a push under way, which frees nothing
		t.Fatal(err)
	}
	m.Stop()
	m.Config.Capacity = 4*layerBytes + 8<<10
	m.Start()
	m.WaitReady()
	s.atoll("image list app --deleted", recent, old)
	if _, err := s.PushBlob("app", nodetest.Bytes(100, 100), m); err != nil { // History goes only while clients push.
		t.Fatal(err)
	}
	s.awaitLayers(3)
	s.atoll("image list app --deleted", recent, "!"+old)
}

func TestUsageAndWhoSeesIt(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	m, robots := s.Members[0], map[string]*url.Userinfo{}
	for name, rights := range map[string]string{"ci": "--push=**", "scanner": "--pull=**", "guest": "--push=team/app"} {
		robots[name] = url.UserPassword(name, string(s.printed[access.AccountAnswer]("robot add "+name+" "+rights).Secret))
	}
	s.policy(`{rules: [], quotas: [{repositories: ["team/**"], tags: 5}], retention: [{repositories: ["**"], keep: {pulled-within: 1d}}]}`)
	s.atoll("cluster settings set usage.uncounted robot:Scanner")
	s.atoll("cluster settings set usage.metrics team/**")
	s.refused("cluster settings set usage.metrics team/*", "or for a prefix")
	s.refused("cluster settings set collect.untagged 1h", "shorter than collect.grace")
	s.refused("cluster settings set collect.interval 0s", "collect.interval is too short")
	m.User = robots["ci"]
	s.push("secret/app", "one")
	s.push("team/secret", "one")
	scanned := s.push("team/app", "scanned")
	checked := s.push("team/app", "checked")
	s.http(200, "GET", "/v2/team/app/manifests/"+s.push("team/app", "run"), "")
	s.has("the last tag", s.http(201, "PUT", "/v2/team/app/manifests/pulled", index()), "5 of 5 tags")
	s.http(200, "GET", "/v2/team/app/manifests/pulled", "")
	s.http(200, "HEAD", "/v2/team/app/manifests/"+checked, "")
	m.User = robots["scanner"]
	s.http(200, "GET", "/v2/team/app/manifests/scanned", "")
	s.http(200, "HEAD", "/v2/team/app/manifests/"+scanned, "")
	s.atoll("retention run none") // which writes down the pulls
	s.atoll("retention plan team/app", "tag scanned", "1 tag and 1 image")
	s.atoll("repository usage", "team/** 5 5 402 KiB", "100% of 5 tags", "team/app 4 4 301 KiB 301 KiB 0 B 4 2",
		"secret/app")
	s.atoll("repository usage team/app", "team/app 4", "100% of 5 tags in team/**", "!team/** 5")
	var bySize []string
	for _, row := range s.printed[[]contents.Usage]("repository usage --sort size")[:4] {
		bySize = append(bySize, row.Name)
	}
	if got := strings.Join(bySize, " "); got != "** team/** team/app secret/**" {
		t.Errorf("by size: %s", got)
	}
	s.refused("repository usage --sort largest", "is not one of name, size")
	s.refused("repository usage tea", "nothing is stored")
	s.refused("tag history team/ap:run", "there is no tag")
	s.atoll("repository usage --depth 1", "team/**", "!team/app")
	s.has("metrics", s.http(200, "GET", "http://"+m.Config.Operations.Listen+"/metrics", ""),
		`atoll_usage_pulls_total{scope="team/**"} 2`, `atoll_quota_tags{scope="team/**"} 5`, "atoll_quota_warnings 1", "!secret/")

	m.User = robots["guest"]
	s.has("one tag more", s.http(403, "PUT", "/v2/team/app/manifests/more", index()), "team/app 4", "!secret")
	for path, want := range map[string]string{
		"/usage": `"partial":true,"images":0`, "/usage/below?limit=1": `"team/**","partial":true`, "/usage/below?name=team/**&limit=1": `"team/app","images":4`,
		"/usage?name=team/app": `"shared_quota":{"name":"team/**","tags":5,"percent":100`,
		"/log":                 "scanned", "/retention/plan": "scanned",
	} {
		s.has(path, s.http(200, "GET", "/api/v1"+path, ""), want, "!secret", "!policy_changed")
	}
	s.atoll("retention run team/app", "deleted 1 tag and 1 image")
}
