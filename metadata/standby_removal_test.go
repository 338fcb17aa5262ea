package metadata

import (
	"errors"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// Somebody writes between the look of a rescue and its command.
func TestLateWriteRefusesARepeatedRemoval(t *testing.T) {
	image := manifestOf("image")
	push := func(s *Store, repository string, tags ...string) error {
		return s.PutManifest(t.Context(), &proto.PutManifest{Repository: repository, Manifest: image, Tags: tags})
	}
	for name, c := range map[string]struct {
		kind  bucket
		key   []byte
		write func(*Store) error
	}{
		"tag": {bucketTags, keyOf("app", "v1"), func(s *Store) error {
			return s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: manifestOf("other"), Tags: []string{"v1"}})
		}},
		"image that gets a tag": {bucketManifests, keyOf("untagged", image.GetDigest()), func(s *Store) error { return push(s, "untagged", "v1") }},
		"image in history":      {bucketDeleted, keyOf("untagged", image.GetDigest()), func(s *Store) error { return push(s, "untagged", "v1") }},
		"account": {bucketAccounts, keyOf("lea"), func(s *Store) error {
			_, err := s.ChangeAccount(t.Context(), "lea", func(a *proto.Account) error {
				a.Description = "stays"
				return nil
			})
			return err
		}},
	} {
		for _, isWritten := range []bool{false, true} {
			s, _ := openEmptyStore(t, StoreConfig{})
			theirs := &proto.StrandedRecord{Key: &proto.FollowedKey{Kind: string(c.kind), Key: c.key}, Removed: true, Forever: true}
			err := errors.Join(s.InitCluster(t.Context(), "cluster"), push(s, "app", "v1"), push(s, "untagged"),
				s.PutAccount(t.Context(), &proto.Account{Name: "lea", Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil))
			hash, hashErr := s.readLocal(func(v view) (uint64, error) { return v.hashOf(theirs.GetKey()) })
			seen := &proto.Unchanged{Key: theirs.GetKey(), Hash: hash, SinceUnixMs: s.commandTime().UnixMilli()}
			if isWritten {
				err = errors.Join(err, c.write(s))
			}
			if err != nil || hashErr != nil {
				t.Fatal(name, err, hashErr)
			}
			err = (&Store{s.storeCore, writeOrigin{unchanged: seen}}).remove(t.Context(), theirs)
			if errors.Is(err, ErrInvalid) != isWritten || !isWritten && err != nil {
				t.Errorf("%s, written %t: the removal answers %v", name, isWritten, err)
			}
		}
	}
}

// A write that the trail has lost may be one that the other site has not seen.
func TestInheritedGapInTheTrailCountsAsAWrite(t *testing.T) {
	const parted, later = 100, 200
	for name, c := range map[string]struct {
		first     *proto.Change
		promoted  int64
		unchanged bool
	}{
		"it begins before the parting":       {&proto.Change{TimeUnixMs: parted - 1}, later, true},
		"it begins with the site's own time": {&proto.Change{TimeUnixMs: parted + 1}, parted, true},
		"it had expired at a former primary": {&proto.Change{TimeUnixMs: parted + 1}, later, false},
		"a former primary has evicted some":  {&proto.Change{TimeUnixMs: parted - 1, Project: "ci", EvictedUntilUnixMs: parted + 1}, later, false},
	} {
		s, _ := openEmptyStore(t, StoreConfig{})
		raiseTo(t, s, RemovalsLevel)
		c.first.Serial, c.first.Action = 1, proto.ChangeAction_CHANGE_ACTION_COLLECTED
		noError(t, s.Import(t.Context(), &proto.Import{Changes: []*proto.Change{c.first}}))
		theirs := &proto.StrandedRecord{Key: &proto.FollowedKey{Kind: string(bucketAccounts), Key: keyOf("lea")}, UnixMs: later, PartedUnixMs: parted}
		unchanged, err := s.readLocal(func(v view) (bool, error) {
			return v.isUnchanged(&proto.SitePromotion{UnixMs: c.promoted}, nil, nil, theirs)
		})
		if err != nil || unchanged != c.unchanged {
			t.Errorf("%s: the record counts as unchanged: %t, %v", name, unchanged, err)
		}
	}
}
