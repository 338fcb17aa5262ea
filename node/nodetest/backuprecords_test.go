package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/backup"
	atoll "github.com/atollregistry/atoll/proto"
)

// recordKinds has every bucket of the state, and each key of the bucket "cluster" as cluster/KEY.
var recordKinds = func() map[string]metadata.RecordKind {
	kinds := map[string]metadata.RecordKind{}
	for _, kind := range metadata.RecordKinds() {
		kinds[path.Join(kind.Bucket, kind.Key)] = kind
	}
	return kinds
}()

// restoredPart returns what must be the same of a record after a restore.
func restoredPart(t *testing.T, sealKeys *seal.Keys, kind metadata.RecordKind, key string, value []byte) string {
	switch kind.Backup.Mode {
	case metadata.RestoredRedated:
		key = key[8:]
	case metadata.RestoredValues:
		key = ""
	case metadata.RestoredKeys:
		value = nil
	}
	if kind.Message == nil {
		return fmt.Sprintf("%q = %q", key, value)
	}
	record := kind.Message.ProtoReflect().New()
	if err := pb.Unmarshal(value, record.Interface()); err != nil {
		t.Fatal(err)
	}
	sealKeys.OpenFields(record.Interface())
	for _, name := range kind.Backup.NewFields {
		record.Clear(record.Descriptor().Fields().ByName(protoreflect.Name(name)))
	}
	return fmt.Sprintf("%q = %s", key, prototext.MarshalOptions{}.Format(record.Interface()))
}

func TestDumpHasTheDeclaredSections(t *testing.T) {
	var declared, sections []string
	for _, kind := range recordKinds {
		if kind.Dump != metadata.NotDumped {
			declared = append(declared, strings.Fields(string(kind.Dump))...)
		}
	}
	for field := range reflect.TypeFor[configfile.File]().Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); !slices.Contains([]string{"-", "source", "former-source", "incomplete"}, name) {
			sections = append(sections, name)
		}
	}
	slices.Sort(declared)
	slices.Sort(sections)
	if !slices.Equal(slices.Compact(declared), sections) {
		t.Errorf("records declare the sections %q, and a dump has %q", declared, sections)
	}
}

// wholeState returns a copy of a member's state with all its keys, of which a backup leaves some out.
func (m *Member) wholeState() (*metadata.Archive, error) {
	sent, err := requesttest.Read((&http.Client{Transport: m.operator()}).Get("http://admin/backup"))
	if err != nil {
		return nil, err
	}
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: m.cluster.t.TempDir()})
	if err != nil {
		return nil, err
	}
	received, err := machine.ReceiveState(strings.NewReader(sent.Text))
	if err == nil {
		defer received.Discard()
		err = received.Install()
	}
	return metadata.ArchiveOf(machine), err
}

// recordsOf returns the comparable records of a cluster, by the names in recordKinds.
func recordsOf(t *testing.T, c *Cluster) map[string]map[string]bool {
	archive, err := c.Members[0].wholeState()
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	sealKeys := c.Members[0].running().Metadata().SealKeys()
	all := map[string]map[string]bool{}
	for _, bucket := range archive.Buckets() {
		all[bucket] = map[string]bool{}
		err = errors.Join(err, archive.EachRecord(t.Context(), bucket, func(key string, value []byte) error {
			name := bucket
			if bucket == "cluster" {
				name += "/" + key
				all[name] = map[string]bool{}
			}
			all[name][restoredPart(t, sealKeys, recordKinds[name], key, value)] = true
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
	part := push(t, c, "torn", "part", 4, m)
	c.putManifest(t, "torn", "all", index, fmt.Sprintf(`{"schemaVersion":2,"manifests":[{"mediaType":%q,"digest":%q,"size":7}]}`, manifestType, part))
	if err := errors.Join(err, restoreErr, deleteErr, store.DeleteManifest(ctx, "torn", part, nil)); err != nil {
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
	_, accountErr := m.Call(ctx, access.CreateAccount,
		api.WithBody(access.NewAccount{Name: "ci", Kind: access.KindRobot}))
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
		store.SetFreeze(ctx, "a move"), store.SetFreeze(ctx, ""),
		store.ChangeAwaited(ctx, []*atoll.AwaitedName{{Kind: metadata.AwaitedTag, Repository: "b", Name: "late"}}, nil),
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
		store.ReportShards(ctx, []*atoll.ShardRef{{ExtentId: extent.GetId(), NodeId: extent.GetHolders()[0]}}), store.ReviewLosses(ctx, []string{digest}))
	if err != nil {
		t.Fatal(err)
	}
}

// No kind of record can be forgotten: each bucket is filled, and comes back from a backup or is left out for a reason.
func TestEveryBucketIsRestored(t *testing.T) {
	needtest.Slow(t, "restores a thousand tags")
	t.Parallel()
	_, key := seal.NewKeyLine()
	withKey := func(m *Member) { m.giveKeys(key) }
	t.Run("sealed", func(t *testing.T) {
		restoreEveryBucket(t, StartWithTokens(t, 1, withKey), StartWithTokens(t, 1, withKey))
	})
	t.Run("unsealed", func(t *testing.T) { restoreEveryBucket(t, StartWithTokens(t, 1, nil), Start(t, 1), "sealing") })
}

// withoutSecrets are the buckets whose records an unsealed backup holds with a mark in the place of their secrets.
var withoutSecrets = []string{"issuers", "upstreams", "webhooks"}

func restoreEveryBucket(t *testing.T, old, next *Cluster, emptyBuckets ...string) {
	dir := t.TempDir()
	fillImages(t, old)
	fillTheRest(t, old)
	before := recordsOf(t, old)
	if summary, err := backupAt(dir).Backup(t.Context(), old.Members[0].Config.Home(), true, false); err != nil || summary.FaultCount > 0 {
		t.Fatal(summary, err)
	}
	if summary, err := backupAt(dir).Restore(t.Context(), next.Members[0].Config.Home(), backup.RestoreOptions{}); err != nil || summary.FaultCount > 0 {
		t.Fatal(summary, err)
	}
	after := recordsOf(t, next)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		kind, known := recordKinds[name]
		switch {
		case !known:
			t.Errorf("%s is new: declare it in package metadata", name)
		case len(before[name]) == 0 && !slices.Contains(emptyBuckets, name):
			t.Errorf("%s is empty: fill it in this test", name)
		}
		if len(before["sealing"]) == 0 && slices.Contains(withoutSecrets, name) {
			restored := fmt.Sprint(slices.Sorted(maps.Keys(after[name])))
			if strings.Count(restored, `key_id:"none"`) != len(before[name]) {
				t.Errorf("%s has %.600s, want %d records without secrets", name, restored, len(before[name]))
			}
			continue
		}
		for record := range before[name] {
			isGarbage := name == "blobs" && !strings.Contains(record, "references")
			if kind.Backup.Mode != metadata.NotRestored && !after[name][record] && !isGarbage {
				t.Errorf("%s has lost %s; it has %.600s", name, record, fmt.Sprint(slices.Sorted(maps.Keys(after[name]))))
				break
			}
		}
	}
}
