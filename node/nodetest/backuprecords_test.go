package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/consensus/needtest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node"
	atoll "github.com/atollregistry/atoll/proto"
)

// fate says what a restore does with the records of a bucket. The zero value is for records that come back byte for byte.
type fate struct {
	// leftOut is the reason for records that don't come back.
	leftOut string
	// form is the type of the values. They come back whole, except for the fields named in anew.
	form pb.Message
	anew string
	// keysOnly is for values that are times or counts of the new cluster, and dated for keys that begin with such a time.
	keysOnly, dated bool
	// byValue is for records whose keys are log indexes.
	byValue bool
}

func leftOut(why string) fate { return fate{leftOut: why} }

const (
	ofShards  = "the new cluster stores blobs in its own layout, on its own nodes"
	ofUploads = "clients begin their uploads again"
	ofLogins  = "a stolen session or key must not outlive the cluster"
	ofLog     = "it is about the old cluster's log"
)

// fates has every bucket of the state, and each key of the bucket "cluster".
var fates = map[string]fate{
	"repositories":             {form: &atoll.Repository{}, anew: "created_unix_ms"},
	"links":                    {form: &atoll.Link{}, anew: "created_unix_ms unreferenced_unix_ms confirmed_unix_ms used"},
	"unreferenced-links":       {dated: true},
	"repositories-by-blob":     {},
	"blob-references":          {},
	"manifests":                {form: &atoll.Manifest{}},
	"manifest-contents":        {},
	"repositories-by-manifest": {},
	"referrers":                {},
	"manifest-parents":         {},
	"manifest-ages":            {keysOnly: true},
	"untagged-manifests":       {dated: true},
	"tags":                     {form: &atoll.Tag{}},
	"tags-by-manifest":         {},
	"tags-by-time":             {},
	"tags-by-version":          {},
	"repositories-by-tag":      {},
	"deleted-manifests":        {form: &atoll.DeletedManifest{}},
	"deleted-by-time":          {},
	"deleted-referrers":        {},
	"deleted-parents":          {},
	"blob-claims":              {},
	"usage":                    {form: &atoll.Usage{}, anew: "pushed_unix_ms"},
	"activity":                 {form: &atoll.Activity{}, anew: "pulled_log_index ahead_of_parts"},
	"changes":                  {form: &atoll.Change{}, anew: "serial imported", byValue: true},
	"accounts":                 {form: &atoll.Account{}, anew: "generation created_unix_ms updated_unix_ms"},
	"upstreams":                {form: &atoll.Upstream{}, anew: "revision"},
	"webhooks":                 {form: &atoll.Webhook{}, anew: "id revision"},
	"webhook-progress":         {keysOnly: true},
	"blobs":                    {form: &atoll.BlobRecord{}, anew: "extent_ids created_unix_ms"},
	"cluster/policy":           {form: &atoll.Policy{}, anew: "revision updated_unix_ms retention_changed_unix_ms"},
	"cluster/settings":         {form: &atoll.Settings{}, anew: "restore retention_paused"},

	"unreferenced-blobs": leftOut("nothing refers to them"),
	"change-runs":        leftOut("it is an index of the changes, which is made anew"),
	"refused-events":     leftOut("a restore may be a rehearsal, which must send nothing"),
	"extents":            leftOut(ofShards), "extent-contents": leftOut(ofShards), "degraded-extents": leftOut(ofShards),
	"shards-by-node": leftOut(ofShards), "shard-usage": leftOut(ofShards), "nodes": leftOut(ofShards),
	"cluster/blob-count": leftOut(ofShards), "cluster/era": leftOut(ofShards),
	"uploads": leftOut(ofUploads), "uploads-by-time": leftOut(ofUploads), "uploads-by-owner": leftOut(ofUploads),
	"upload-extents": leftOut(ofUploads), "owner-uploads": leftOut(ofUploads),
	"sessions": leftOut(ofLogins), "sessions-by-time": leftOut(ofLogins), "sessions-by-subject": leftOut(ofLogins),
	"logins": leftOut(ofLogins), "logins-by-time": leftOut(ofLogins),
	"signing-keys": leftOut(ofLogins), "token-keys": leftOut(ofLogins), "join-tokens": leftOut(ofLogins), "cluster/authority": leftOut(ofLogins),
	"requests": leftOut(ofLog), "request-order": leftOut(ofLog), "cluster/cluster-id": leftOut(ofLog), "cluster/clock": leftOut(ofLog),
}

// comparable returns what must be the same of a record after a restore.
func (f fate) comparable(t *testing.T, key string, value []byte) string {
	switch {
	case f.dated:
		key = key[8:]
	case f.byValue:
		key = ""
	}
	if f.keysOnly {
		value = nil
	}
	if f.form == nil {
		return fmt.Sprintf("%q = %q", key, value)
	}
	record := f.form.ProtoReflect().New()
	if err := pb.Unmarshal(value, record.Interface()); err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(f.anew) {
		record.Clear(record.Descriptor().Fields().ByName(protoreflect.Name(name)))
	}
	return fmt.Sprintf("%q = %s", key, prototext.MarshalOptions{}.Format(record.Interface()))
}

// recordsOf returns the comparable records of a cluster, by the names in fates.
func recordsOf(t *testing.T, c *Cluster) map[string]map[string]bool {
	response, err := (&http.Client{Transport: c.Members[0].operator()}).Get("http://admin/backup")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	archive, err := metadata.OpenArchive(t.TempDir(), response.Body)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	all := map[string]map[string]bool{}
	for _, bucket := range archive.Buckets() {
		all[bucket] = map[string]bool{}
		err = errors.Join(err, archive.EachRecord(t.Context(), bucket, func(key string, value []byte) error {
			name := bucket
			if bucket == "cluster" {
				name += "/" + key
				all[name] = map[string]bool{}
			}
			all[name][fates[name].comparable(t, key, value)] = true
			return nil
		}))
	}
	if delete(all, "cluster"); err != nil {
		t.Fatal(err)
	}
	return all
}

// fillImages fills the buckets about images.
func fillImages(t *testing.T, c *Cluster) {
	m, store, ctx := c.Members[0], c.Members[0].running().Metadata(), metadata.WithAccount(t.Context(), "user:ann")
	pushAllKinds(t, c, 1)
	const index = "application/vnd.oci.image.index.v1+json"
	image := push(t, c, "gone", "v1", 2, m)
	c.putManifest(t, "gone", "all", index, fmt.Sprintf(`{"schemaVersion":2,"manifests":[{"mediaType":%q,"digest":%q,"size":7}],"subject":{"mediaType":%[1]q,"digest":%[2]q,"size":7}}`, manifestType, image))
	empty, tags := `{"schemaVersion":2,"manifests":[]}`, ""
	for i := range 1024 { // for a run of changes
		if tags += fmt.Sprint("&tag=t", i); i%64 == 63 {
			c.putManifest(t, "many", Digest([]byte(empty))+"?"+tags[1:], index, empty)
			tags = ""
		}
	}
	header := http.Header{"Content-Type": {index}, "X-Atoll-Import": {"1"}, "X-Atoll-Pushed": {"1700000000000"}}
	_, _, err := m.Do(http.MethodPut, "/v2/many/manifests/imported", strings.NewReader(empty), header)
	store.CountPull("user:ann", "many", "imported", Digest([]byte(empty)))
	err = errors.Join(err, store.FlushPulls(ctx), store.DeleteRepository(ctx, "gone"), store.DeleteTag(ctx, "many", "t1", nil))
	_, restoreErr := store.RestoreTag(ctx, metadata.TagRestore{Repository: "many", Tag: "t1"})
	// The layers of a deleted image wait for collection.
	deleteErr := store.DeleteManifest(ctx, "b", push(t, c, "b", "deleted", 3, m), nil)
	if err := errors.Join(err, restoreErr, deleteErr); err != nil {
		t.Fatal(err)
	}
}

// fillers fill the buckets of the capabilities that have a file like mirrortables_test.go.
var fillers []func(context.Context, *metadata.Store) error

// fillTheRest fills the buckets about accounts, other servers, uploads and shards.
func fillTheRest(t *testing.T, c *Cluster) {
	m, store, ctx := c.Members[0], c.Members[0].running().Metadata(), t.Context()
	c.setPolicy(`{rules: [], immutable: [{repositories: [b], tags: ["semver:any"]}], quotas: [{repositories: [b], tags: 9}], retention: [{repositories: [none], keep: {labels: [keep]}}]}`)
	c.Token(1)
	_, accountErr := node.CreateAccount(ctx, m.Config.Home(), node.NewAccount{Name: "ci", Kind: node.KindRobot})
	const nowhere, all = "https://registry.invalid", "**"
	upload, uploadErr := store.NewUpload(ctx, "b", "user:ann", 9)
	err := errors.Join(accountErr, uploadErr,
		store.ExtendUpload(ctx, &atoll.ExtendUpload{
			Id: upload, Repository: "b", Begin: &atoll.UploadBegin{Owner: "user:ann"}, Extents: []*atoll.Extent{{Id: []byte("sixteen bytes id"), Size: 1, Content: []byte("x")}},
		}),
		store.ChangeSettings(ctx, func(s *atoll.Settings) {
			s.HistoryMs, s.UncountedAccounts, s.Redundancy, s.RepairConcurrency = new(int64(1e10)), []string{"robot:ci"}, atoll.Redundancy_REDUNDANCY_NODE, metadata.DefaultRepairConcurrency
		}),
		store.PutUpstream(ctx, &atoll.Upstream{Name: "hub", Url: nowhere, User: "u", Password: "p", Repositories: []string{all}}),
		store.PutWebhook(ctx, &atoll.PutWebhook{Webhook: &atoll.Webhook{Name: "ci", Url: nowhere, Repositories: []string{all}, Secret: "s", Paused: true}}),
		store.PutLogin(ctx, &atoll.LoginRecord{Subject: "user:sso:ann", Id: "one", ExpiresUnixMs: time.Now().Add(time.Hour).UnixMilli()}),
		store.PutSession(ctx, &atoll.Session{Sha256: bytes.Repeat([]byte{1}, 32), Subject: "user:ann", ExpiresUnixMs: time.Now().Add(time.Hour).UnixMilli()}))
	for _, fill := range fillers {
		err = errors.Join(err, fill(ctx, store))
	}
	if err != nil {
		t.Fatal(err)
	}
	// One node can't repair a shard, so it stays damaged. Nothing refers to its blob.
	digest, pushErr := c.PushBlob("b", Bytes(9, 20<<10), m)
	blob, err := store.StoredBlob(ctx, digest)
	if err := errors.Join(pushErr, err, store.DeleteBlob(ctx, "b", digest)); err != nil {
		t.Fatal(err)
	}
	extent := blob.GetExtents()[0]
	FlipBit(t, m.shardFile(extent, 0))
	err = errors.Join(store.SetEventAside(ctx, store.LocalWebhooks()[0], &atoll.RefusedEvent{LogIndex: 1}, false),
		store.ReportShards(ctx, []*atoll.ShardRef{{ExtentId: extent.GetId(), NodeId: extent.GetHolders()[0]}}))
	if err != nil {
		t.Fatal(err)
	}
}

// No kind of record can be forgotten: each bucket is filled, and comes back from a backup or is left out for a reason.
func TestEveryBucketIsRestored(t *testing.T) {
	needtest.Slow(t, "restores a thousand tags")
	t.Parallel()
	old, next, dir := StartWithTokens(t, 1, func(*Member) {}), Start(t, 1), t.TempDir()
	fillImages(t, old)
	fillTheRest(t, old)
	before := recordsOf(t, old)
	if summary, err := node.Backup(t.Context(), old.Members[0].Config.Home(), dir, true, false); err != nil || summary.FaultCount > 0 {
		t.Fatal(summary, err)
	}
	if summary, err := node.Restore(t.Context(), next.Members[0].Config.Home(), dir, false); err != nil || summary.FaultCount > 0 {
		t.Fatal(summary, err)
	}
	after := recordsOf(t, next)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		f, known := fates[name]
		switch {
		case !known:
			t.Errorf("%s is new: have restores bring it back, or list it as left out with a reason", name)
		case len(before[name]) == 0:
			t.Errorf("%s is empty: fill it in this test", name)
		}
		for record := range before[name] {
			isGarbage := name == "blobs" && !strings.Contains(record, "references")
			if f.leftOut == "" && !after[name][record] && !isGarbage {
				t.Errorf("%s has lost %s; it has %.600s", name, record, fmt.Sprint(slices.Sorted(maps.Keys(after[name]))))
				break
			}
		}
	}
}
