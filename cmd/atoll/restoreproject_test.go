package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/node/nodetest/s3test"
)

// warnings runs a command, and returns what it has written to the standard error.
func (s *site) warnings(line string) string {
	s.t.Helper()
	var warnings bytes.Buffer
	if err := run(s.t.Context(), append(strings.Fields(line), "--data", s.Members[0].Config.Home()), io.Discard, &warnings); err != nil {
		s.t.Fatalf("atoll %s: %v", line, err)
	}
	return warnings.String()
}

func TestRestoreOfOneProject(t *testing.T) {
	s, folder := startSite(t, 1), t.TempDir()
	key := s.addRelease()
	s.atoll("project add pay")
	s.atoll("project member add pay group:payroll --role developer")
	s.atoll("robot add pay+ci --push pay/**")
	s.setProjectRules("pay", signedGate("pay/gated", "enforce")+"retention: [{repositories: [pay/app], keep: {newest: 9}}]")
	s.admitAndUnsign(key, "pay/gated", s.push("pay/gated", "v1"))
	first := s.push("pay/app", "v1")
	s.push("pay/app", "v2")
	s.push("pay/app", "bad")
	s.push("shop/app", "v1")
	s.atoll("gate ban pay/app:bad --reason backdoor")
	s.atoll("backup --blobs --to " + folder)

	next, restore := s.another(), "cluster restore --project pay --from "+folder
	next.push("other/app", "v1")
	next.refused("cluster restore --project play --from "+folder, "it has pay")
	next.has("the import", next.warnings("image import --dry-run --publish-private "+folder), "is banned",
		"gates for pay/gated")
	next.atoll("project add pay --visibility public")
	next.refused(restore, "it is public")
	next.atoll("project remove pay")
	next.has("the restore", next.warnings(restore), "signer release", "retention is now paused")
	next.atoll("security signer add release --key " + (&gatedSite{site: next}).file(key.PEM))
	next.atoll("project show pay", "private", "group:payroll")
	next.atoll("robot list", "pay+ci")
	next.atoll("log", "pay/app:v1")
	next.serves("pay/app", "v1", first)
	next.http(200, "GET", "/v2/pay/gated/manifests/v1", "")
	next.http(403, "GET", "/v2/pay/app/manifests/bad", "")
	next.http(404, "GET", "/v2/shop/app/manifests/v1", "")
	next.atoll(restore, "0 manifests and 0 tags")
	if warnings := next.warnings("image import --dry-run " + folder); strings.Contains(warnings, "is private") {
		t.Errorf("an import into the private project warns: %s", warnings)
	}

	// In its own cluster, what was deleted for good comes back only if that is asked for, and what was decided since stays.
	s.atoll("delete pay/app:v1 --forever")
	s.atoll("robot remove pay+ci")
	moved := s.push("pay/app", "v2")
	s.atoll("project change pay --visibility public")
	s.refused(restore, "the project is public now")
	s.atoll("project change pay --visibility private")
	s.has("the restore", s.warnings(restore), "deleted for good stay away")
	s.http(404, "GET", "/v2/pay/app/manifests/v1", "")
	s.atoll("cluster tombstone lift pay/** --kind image")
	s.atoll(restore, "1 manifest and 1 tag", "kept 1 tag")
	s.has("the restore", s.warnings(restore), "robot:pay+ci is left out")
	s.serves("pay/app", "v1", first)
	s.serves("pay/app", "v2", moved)
	if robots := s.atoll("robot list"); strings.Contains(robots, "pay+ci") {
		t.Errorf("a removed robot is back: %s", robots)
	}
}

func TestRestoreFromBehindDeleteMarkers(t *testing.T) {
	s, server := startSite(t, 1), s3test.Start(t)
	place := fmt.Sprintf("s3://%s/prod --s3-endpoint %s --s3-ca %s --s3-credentials-file %s",
		s3test.LockedBucket, server.Endpoint, server.CA, server.CredentialsFile)
	image := s.push("app", "v1")
	s.atoll("backup --blobs --to " + place)
	before := time.Now()
	s.await("the server's next second", func() bool { return time.Since(before) > 1100*time.Millisecond })
	server.DeleteAll(t, s3test.LockedBucket)
	s.alone("backup check --from "+place+" --at "+before.Format(time.RFC3339), "a restore would succeed")
	s.alone("backup list --from "+place+" --at "+before.Format(time.RFC3339), "metadata-")

	next := s.emptySite()
	_, err := next.try("cluster restore --from " + place)
	advice := regexp.MustCompile(` --at \S+`).FindString(fmt.Sprint(err))
	s.alone("backup check --from "+place+advice, "a restore would succeed")
	s.alone("backup check --at 1d --from "+place, "no complete backup")
	s.alone("backup check --at 1d --from "+t.TempDir(), "only a bucket")
	next.atoll("cluster restore --from " + place + advice)
	next.serves("app", "v1", image)
}

func TestIndexWithoutAnImageIsNamed(t *testing.T) {
	s, folder := startSite(t, 1), t.TempDir()
	s.atoll("project add pay")
	image := s.push("pay/app", "amd64")
	size := len(s.http(200, "GET", "/v2/pay/app/manifests/amd64", ""))
	index := fmt.Sprintf(`{"schemaVersion":2,"manifests":[{"mediaType":%q,"digest":%q,"size":%d}]}`, ocispec.MediaTypeImageManifest, image, size)
	s.http(201, "PUT", "/v2/pay/app/manifests/all", index, "Content-Type", ocispec.MediaTypeImageIndex)
	s.atoll("backup --blobs --to " + folder)
	if err := os.RemoveAll(filepath.Join(folder, "blobs")); err != nil {
		t.Fatal(err)
	}
	s.alone("backup check --from "+folder+"/backup.json", "pay/app:all would be missing or incomplete")
	s.emptySite().refused("cluster restore --from "+folder, "pay/app:all: the index lacks its image "+image)
	s.emptySite().refused("cluster restore --project pay --from "+folder,
		"pay/app:all: the index lacks its image "+image)
}

func TestRestoredProjectsRobotGainsNothing(t *testing.T) {
	s, folder := startSite(t, 1), t.TempDir()
	s.atoll("project add pay")
	s.atoll("robot add pay+ci --push pay/**")
	s.push("pay/app", "v1")
	s.atoll("backup --to " + folder)
	next := s.another()
	next.policy(`rules: [{repositories: ["shop/**"], subjects: ["robot:pay+ci"], rights: [push]}]`)
	next.has("the restore", next.warnings("cluster restore --project pay --from "+folder),
		"robot:pay+ci comes back disabled")
	next.atoll("robot list", "pay+ci", "disabled")
}
