package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
	"github.com/atollregistry/atoll/node/settings"
)

// emptySite starts another cluster of one node.
func (s *site) emptySite(configure ...func(*settings.Config)) *site {
	return &site{Cluster: nodetest.Start(s.t, 1, configure...), t: s.t}
}

// alone runs a command that needs no cluster.
func (s *site) alone(line string, says ...string) {
	s.t.Helper()
	out, err := runCommand(s.t, strings.Fields(line)...)
	s.has("atoll "+line, fmt.Sprint(out, err), says...)
}

func TestEncryptedBackups(t *testing.T) {
	s, bucket, folder := startSite(t, 1), s3test.Start(t), t.TempDir()
	key, wrong := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "key")
	s.alone("backup keygen "+key, "every backup that is made with it is lost")
	s.alone("backup keygen " + wrong)
	image := s.push("confidential/app", "v1")
	layer := nodetest.Bytes(s.layers.Load(), layerBytes)
	s.atoll("webhook add ci http://127.0.0.1:9/hook-with-a-secret")
	s.atoll("webhook pause ci")
	for dir, place := range map[string]string{
		folder: folder,
		filepath.Join(bucket.Folder, s3test.Bucket, "prod"): fmt.Sprintf("s3://%s/prod --s3-endpoint %s --s3-ca %s --s3-credentials-file %s", s3test.Bucket, bucket.Endpoint, bucket.CA, bucket.CredentialsFile),
	} {
		keyed := place + " --key-file " + key
		s.atoll("backup --to "+keyed, "2 blobs", "2 of them new")
		s.atoll("backup --blobs --to "+keyed, "0 of them new")
		before := filetest.Tree(t, dir)
		for path, content := range before {
			for _, secret := range []string{"confidential", "hook-with-a-secret", image[7:], nodetest.Digest(layer)[7:], string(layer[:32]), "age1"} {
				if strings.Contains(path, secret) || strings.Contains(content, secret) ||
					!strings.HasPrefix(content, "age-encryption.org/v1") {
					t.Errorf("%s is not encrypted, or shows %q", path, secret)
				}
			}
		}

		next := s.emptySite()
		for flag, says := range map[string]string{"": "the backup is encrypted", " --key-file " + wrong: "the key is not the one", " --key-file=": "is empty"} {
			s.refused("backup --blobs --to "+place+flag, says)
			next.refused("cluster restore --from "+place+flag, says)
			next.refused("image import "+place+flag, says)
			s.alone("backup list --from "+place+flag, says)
			s.alone("backup check --from "+place+flag, says)
		}
		if after := filetest.Tree(t, dir); fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("a command without the key has changed %s", dir)
		}
		s.alone("backup list --from "+keyed, "manual, current")
		s.alone("backup check --from "+keyed, "read 2 whole blobs", "a restore would succeed")

		for path, content := range before {
			if len(content) > layerBytes && strings.Contains(path, "/blobs/") {
				damaged := []byte(content)
				damaged[len(damaged)/2] ^= 1
				filetest.Write(t, path, damaged)
			}
		}
		s.alone("backup check --from "+keyed, "confidential/app@"+nodetest.Digest(layer), "would leave out", "!would succeed")
		s.atoll("backup --blobs --reread --to "+keyed, "1 blobs in the backup were damaged")
		next.atoll("cluster restore --from "+keyed, "1 tags")
		next.atoll("image import --as again "+keyed, "imported 1 tag")
		next.serves("confidential/app", "v1", image)
		next.atoll("cluster verify", "read 2 blobs")
	}

	plain, file := t.TempDir(), filepath.Join(t.TempDir(), "state.atoll")
	s.atoll("backup --blobs=false --to " + plain)
	s.alone("backup check --from "+plain, "the backup lacks it", "!would succeed")
	s.refused("backup --blobs --key-file "+key+" --to "+plain, "new, empty place")
	s.refused("backup --to "+file, "or add --blobs=false")
	s.refused("backup --to "+key, "names a file")
	s.refused("backup --blobs=false --reread --to "+plain, "leave out --blobs=false")
	s.atoll("backup --blobs=false --key-file " + key + " --to " + file)
	s.refused("backup --blobs=false --to "+file, "the backup is encrypted")
	s.refused("image import "+file, "the backup is encrypted")

	gone, credentials := httptest.NewServer(nil), filepath.Join(t.TempDir(), "credentials")
	gone.Close()
	filetest.Write(t, credentials, "access_key = a\nsecret_key = b\n")
	s.refused("backup --blobs --to s3://backups --s3-credentials-file "+credentials+" --s3-endpoint "+gone.URL, "that the server runs")
}

func TestUnfinishedRestore(t *testing.T) {
	old, hub, dir := startSite(t, 1), registrytest.New(t, registrytest.Options{}), t.TempDir()
	stranger := offer(hub, "team/app", "latest", `{"author":"stranger"}`)
	offer(hub, "library/base", "latest", "{}")
	own := old.build("team/app", "latest", `{"author":"us"}`, "")
	old.atoll("upstream add docker.io " + hub.URL)
	old.atoll("backup --blobs --to " + dir)
	config := sum(`{"author":"us"}`)[7:]
	lost := filepath.Join(dir, "blobs", "sha256", config[:2], config)
	if err := os.Rename(lost, lost+".away"); err != nil {
		t.Fatal(err)
	}

	unfinished := func() *site {
		s := old.emptySite(func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
		s.refused("cluster restore --from "+dir, "atoll cluster restore abandon")
		s.has("the page", s.http(http.StatusOK, http.MethodGet, "/ui/cluster", ""), "Abandon the restore")
		s.has("a pull", s.http(http.StatusServiceUnavailable, http.MethodGet, "/v2/team/app/manifests/latest", ""), "being restored", "Retry-After")
		s.http(http.StatusOK, http.MethodGet, "/v2/library/base/manifests/latest?ns=docker.io", "")
		s.http(http.StatusOK, http.MethodGet, "/v2/docker.io/library/base/manifests/latest", "")
		s.http(http.StatusNotFound, http.MethodHead, "/v2/team/new/blobs/"+sum("{}"), "")
		s.build("team/new", "v1", "{}", "")
		s.atoll("status", "degraded", "is unfinished", "atoll cluster restore --resume")
		s.has("metrics", s.http(http.StatusOK, http.MethodGet, "http://"+s.Members[0].Config.Operations.Listen+"/metrics", ""), "atoll_restore_unfinished 1")
		return s
	}
	resumed, abandoned := unfinished(), unfinished()
	if asked := hub.Count("team/app"); asked > 0 {
		t.Errorf("the upstream was asked for our names %d times", asked)
	}
	if err := os.Rename(lost+".away", lost); err != nil {
		t.Fatal(err)
	}
	resumed.atoll("cluster restore --resume --from " + dir)
	resumed.serves("team/app", "latest", own)
	resumed.refused("cluster restore abandon", "no restore is unfinished")
	abandoned.atoll("cluster restore abandon", "what it has restored stays")
	abandoned.http(http.StatusNotFound, http.MethodGet, "/v2/team/app/manifests/latest", "")
	abandoned.atoll("cluster tombstone lift team/app")
	abandoned.has("a pull", abandoned.http(http.StatusOK, http.MethodGet, "/v2/team/app/manifests/latest", ""), stranger)
	for _, s := range []*site{resumed, abandoned} {
		s.atoll("status", "!unfinished")
		s.http(http.StatusOK, http.MethodGet, "/v2/library/base/manifests/latest", "")
	}
}

func TestResumingACompleteRestore(t *testing.T) {
	old, dir := startSite(t, 1), t.TempDir()
	old.build("app", "v1", "{}", "")
	old.atoll("robot add leaked")
	old.atoll("backup --blobs --to " + dir)
	s := old.emptySite()
	s.atoll("cluster restore --from " + dir)
	s.atoll("robot remove leaked")
	s.atoll("retention resume")
	s.atoll("cluster restore --resume --from "+dir, "sent 0 blobs")
	s.atoll("robot list", "!leaked")
	s.atoll("retention run")
}

func TestRestoreBesideOwnSettings(t *testing.T) {
	old, dir := startSite(t, 1), t.TempDir()
	old.push("hub/app", "v1")
	old.atoll("user add ann")
	old.policy(`rules: [{subjects: ["user:ann"], repositories: ["hub/**"], rights: [pull]}]`)
	old.atoll("backup --blobs --to " + dir)

	s := old.emptySite()
	s.atoll("upstream add hub " + registrytest.New(t, registrytest.Options{}).URL)
	s.refused("cluster restore --from "+dir, "hub/app would be a cached one here")
	s.atoll("status", "!unfinished")
	s.atoll("upstream remove hub")
	s.policy(`rules: [{subjects: [anonymous], repositories: ["hub/**"], rights: [pull]}]`)
	s.refused("cluster restore --from "+dir, "lets anonymous clients pull in hub/**")
	s.policy(`rules: [{subjects: [authenticated], repositories: ["hub/**"], rights: [push]}]`)
	s.has("warnings", fmt.Sprint(s.printed[backup.RestoreSummary]("cluster restore --from "+dir).Warnings),
		"user:ann comes back disabled", "pull, push in hub/**")
	s.atoll("user list", "ann disabled")
}
