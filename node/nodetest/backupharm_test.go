package nodetest

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
	"github.com/atollregistry/atoll/node/operator/remote"
)

var harmSeeds = flag.Uint64("harm-seeds", 2, "how many seeds TestHarmedBackups tries")

// harm does something to a file of a backup.
type harm func(path string) error

func harmsOfFiles(random *rand.Rand) []harm {
	edit := func(change func(content []byte, at int) []byte) harm {
		return func(path string) error {
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			return os.WriteFile(path, change(content, random.IntN(len(content)-2)), 0o600)
		}
	}
	return []harm{
		os.Remove,
		edit(func(content []byte, at int) []byte { return content[:at] }),
		edit(func(content []byte, at int) []byte { return slices.Replace(content, at, at+1, ^content[at]) }),
	}
}

// refuseInFolder makes a file that not even root can open.
func refuseInFolder(path string) error { return errors.Join(os.Remove(path), os.Symlink(path, path)) }

// refusalsOf returns the ways in which a server that works refuses one object, until that is written again.
func refusalsOf(server *s3test.Server) (harms []harm) {
	var refused sync.Map
	statuses := map[string]int{"AccessDenied": 403, "InternalError": 500, "InvalidObjectState": 403, "KMS.DisabledException": 400}
	server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		path := filepath.Join(server.Folder, r.URL.Path)
		if r.Method == http.MethodPut {
			refused.Delete(path)
		}
		if code, found := refused.Load(path); found {
			w.WriteHeader(statuses[code.(string)])
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
			return
		}
		next.ServeHTTP(w, r)
	})
	for _, code := range slices.Sorted(maps.Keys(statuses)) {
		harms = append(harms, func(path string) error { refused.Store(path, code); return nil })
	}
	return harms
}

// Every image that needs none of the harmed files comes back, the others are named, and the next backup heals the place.
func TestHarmedBackups(t *testing.T) {
	needtest.Slow(t, "restores several backups")
	t.Parallel()
	c, server := Start(t, 1), s3test.Start(t)
	for i := range uint64(16) {
		layers := [][]byte{Bytes(i, 70<<10), Bytes(100+i/2, 500)} // Two images share each small layer.
		_, err := c.PushImage(fmt.Sprint("apps/", i), fmt.Sprint("v", i), layers, c.Members...)
		mustSucceed(t, err)
	}
	keyFiles := []string{"", filepath.Join(t.TempDir(), "key")}
	mustSucceed(t, backup.NewKey(keyFiles[1]))
	refusals := refusalsOf(server)
	for _, seed := range needtest.Seeds(t, 0, *harmSeeds) {
		t.Run(fmt.Sprint("folder/", seed), func(t *testing.T) {
			to := backup.Location{Path: t.TempDir(), KeyFile: keyFiles[seed%2]}
			restoreHarmed(t, c, to, to.Path, seed, refuseInFolder)
		})
		t.Run(fmt.Sprint("bucket/", seed), func(t *testing.T) {
			prefix := fmt.Sprint(s3test.Bucket, "/", seed)
			to := backup.Location{Path: "s3://" + prefix, KeyFile: keyFiles[seed%2]}
			to.S3.Endpoint, to.S3.CA, to.S3.CredentialsFile = server.FaultyEndpoint, server.CA, server.CredentialsFile
			restoreHarmed(t, c, to, filepath.Join(server.Folder, prefix), seed, refusals...)
		})
	}
}

// harmFiles does each harm to a random blob, and one to a file that describes the place. It returns the digests of those blobs.
func harmFiles(t *testing.T, c *Cluster, cfg place.Config, random *rand.Rand, harms []harm) (digests []string) {
	p, err := place.Open(cfg)
	mustSucceed(t, err)
	for _, acked := range c.Acked() {
		if !acked.Manifest {
			digests = append(digests, acked.Digest)
		}
	}
	slices.Sort(digests)
	digests = slices.Compact(digests)
	random.Shuffle(len(digests), func(i, j int) { digests[i], digests[j] = digests[j], digests[i] })
	for i, do := range harms {
		name, err := p.BlobName(digests[i])
		mustSucceed(t, errors.Join(err, do(filepath.Join(cfg.Location, name))))
	}
	other := "backup.json"
	if cfg.KeyFile != "" && random.IntN(2) == 0 {
		other = "encrypted.age"
	}
	mustSucceed(t, harms[random.IntN(len(harms))](filepath.Join(cfg.Location, other)))
	return digests[:len(harms)]
}

func restoreHarmed(t *testing.T, c *Cluster, to backup.Location, folder string, seed uint64, refusals ...harm) {
	ctx, random := t.Context(), rand.New(rand.NewPCG(seed, 0))
	_, err := to.Backup(ctx, c.Members[0].Config.Home(), true, false)
	mustSucceed(t, err)
	harms := append(harmsOfFiles(random), refusals...)
	harmed := harmFiles(t, c, place.Config{Location: folder, KeyFile: to.KeyFile}, random, harms)
	if checked, err := to.Check(ctx); err != nil || len(checked.Faults) != len(harmed) {
		t.Fatalf("the check of %d harmed blobs: %+v, %v", len(harmed), checked, err)
	}
	next := Start(t, 1).Members[0]
	summary, err := to.Restore(ctx, next.Config.Home(), backup.RestoreOptions{})
	mustSucceed(t, err)
	lost := map[string]bool{}
	for _, acked := range c.Acked() {
		lost[acked.Repository] = lost[acked.Repository] || slices.Contains(harmed, acked.Digest)
	}
	for _, acked := range c.Acked() {
		err := next.Read(acked)
		named := strings.Contains(fmt.Sprint(summary.Faults), acked.Repository+":"+acked.Tag)
		if named != lost[acked.Repository] || !named && err != nil || named && acked.Manifest && err == nil {
			t.Errorf("%+v is named: %t, and reads with the error %v; the faults are %q", acked, named, err, summary.Faults)
		}
	}
	if healed, err := to.Backup(ctx, c.Members[0].Config.Home(), true, true); err != nil || int(healed.Copied) != len(harmed) {
		t.Fatalf("the next backup: %+v, %v", healed, err)
	}
	if checked, err := to.Check(ctx); err != nil || !checked.Restorable || len(checked.Notes) > 0 {
		t.Errorf("its check: %+v, %v", checked, err)
	}
	harmState(t, c, to, folder, harms[random.IntN(len(harms))])
}

// harmState harms the metadata file of a further backup, which leaves the one before it.
func harmState(t *testing.T, c *Cluster, to backup.Location, folder string, do harm) {
	ctx, home := t.Context(), c.Members[0].Config.Home()
	_, err := cluster.SetSetting.Call(ctx, remote.Sender(home),
		cluster.SetSettingInput{Name: "retention.paused", Value: "true"})
	mustSucceed(t, err)
	last, err := to.Backup(ctx, home, true, false)
	mustSucceed(t, err)
	mustSucceed(t, do(filepath.Join(folder, last.Metadata)))
	if _, err := to.Check(ctx); !strings.Contains(fmt.Sprint(err), "'atoll backup list'") {
		t.Errorf("the check of a harmed metadata file: %v", err)
	}
	all, err := to.List(ctx)
	mustSucceed(t, err)
	to.Path += "/" + all[len(all)-1].Metadata
	if checked, err := to.Check(ctx); err != nil || !checked.Restorable {
		t.Errorf("the check of the backup before it: %+v, %v", checked, err)
	}
}

func TestBlobThatStaysUnreadableFailsTheBackup(t *testing.T) {
	t.Parallel()
	c, server := Start(t, 1), s3test.Start(t)
	newNights(t, c).blob(10)
	to := backup.Location{Path: "s3://" + s3test.Bucket}
	to.S3.Endpoint, to.S3.CA, to.S3.CredentialsFile = server.FaultyEndpoint, server.CA, server.CredentialsFile
	_, err := to.Backup(t.Context(), c.Members[0].Config.Home(), true, false)
	mustSucceed(t, err)
	server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method != http.MethodPut && strings.Contains(r.URL.Path, "/blobs/") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
	if summary, err := to.Backup(t.Context(), c.Members[0].Config.Home(), true, false); err != nil || summary.FaultCount != 1 {
		t.Errorf("the backup: %+v, %v", summary, err)
	}
}
