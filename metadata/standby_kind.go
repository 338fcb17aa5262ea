package metadata

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A standby gets every kind of message that a restore brings back, as it is and ahead of all content, unless declareFollowing says
// otherwise. Raw buckets are indexes, which it builds by itself. node/standby/DESIGN.md has the whole design.

// stage orders the kinds. A record needs only those of its own stage and of earlier ones.
type stage int

const (
	stageRules stage = iota
	stageRepositories
	stageLinks
	stageHistory
	stageManifests
	stageAdmissions
	stageTags
	stageRest
)

// following says how a standby gets one kind of record. All fields are optional.
type following[M pb.Message] struct {
	stage stage
	// served marks content that clients can read, so that it must be gone before rules open its repository.
	served bool
	// drifts marks records that a standby also changes by itself, so that a difference is no fault.
	drifts bool
	// unsurveyed says why a failback does not look for changes that the primary never got. Records that drift need no reason.
	unsurveyed string
	// share clears the fields that each site has for itself, and reports whether anything is left to follow.
	share func(record M, site *proto.Site) bool
	// describe adds what must be at the standby first.
	describe func(v view, record M, into *proto.FollowedRecord) error
	// adopt writes a record with its indexes, or removes it if it is nil.
	adopt func(c *commandTx, record M, from *proto.FollowedRecord) error
}

// followedKind is a kind of record with its following, for any type of message.
type followedKind struct {
	RecordKind
	following[pb.Message]
}

// followings are by bucket, or by the key of a single value. An entry that is nil stands for records that each site has for itself.
var followings = map[string]*following[pb.Message]{}

func declareFollowing[M pb.Message, N ~string](name N, typed following[M]) {
	f := &following[pb.Message]{stage: typed.stage, served: typed.served, drifts: typed.drifts, unsurveyed: typed.unsurveyed}
	if typed.share != nil {
		f.share = func(record pb.Message, site *proto.Site) bool { return typed.share(record.(M), site) }
	}
	if typed.describe != nil {
		f.describe = func(v view, record pb.Message, into *proto.FollowedRecord) error {
			return typed.describe(v, record.(M), into)
		}
	}
	if typed.adopt != nil {
		f.adopt = func(c *commandTx, record pb.Message, from *proto.FollowedRecord) error {
			present, _ := record.(M)
			return typed.adopt(c, present, from)
		}
	}
	followings[string(name)] = f
}

func declareNotFollowed[N ~string](name N) { followings[string(name)] = nil }

// followedKinds returns the kinds that standbys get, by name.
var followedKinds = sync.OnceValue(func() map[string]*followedKind {
	kinds := map[string]*followedKind{}
	for _, kind := range recordKinds {
		k := &followedKind{RecordKind: kind}
		f, declared := followings[k.name()]
		if f != nil {
			k.following = *f
		}
		if f != nil || !declared && kind.Backup.Mode != NotRestored && kind.Message != nil {
			kinds[k.name()] = k
		}
	}
	return kinds
})

func (k *followedKind) name() string { return cmp.Or(k.Key, k.Bucket) }

// kindOfKey refuses a key that no primary of this release has.
func kindOfKey(key *proto.FollowedKey) (*followedKind, error) {
	k := followedKinds()[key.GetKind()]
	if k == nil || len(key.GetKey()) == 0 || k.Key != "" && k.Key != string(key.GetKey()) {
		return nil, fmt.Errorf("%w: this release follows no record %q of the kind %q", ErrInvalid, key.GetKey(), key.GetKind())
	}
	return k, nil
}

// shared returns what all sites have of a stored value, and whether there is such a part. Each site seals for itself.
func (k *followedKind) shared(v view, key, value []byte, site *proto.Site) ([]byte, bool, error) {
	if k.share == nil && !k.holdsSecrets() {
		return value, true, nil
	}
	record, err := k.decode(key, value)
	if err != nil || k.share != nil && !k.share(record, site) {
		return nil, false, err
	}
	v.keys.OpenFields(record)
	value, err = encode(record)
	return value, true, err
}

// read returns a record as a standby gets it.
func (k *followedKind) read(v view, key []byte, site *proto.Site) (*proto.FollowedRecord, error) {
	value, found, err := v.Value(bucket(k.Bucket), key)
	if err == nil && found {
		value, found, err = k.shared(v, key, value, site)
	}
	followed := &proto.FollowedRecord{Key: &proto.FollowedKey{Kind: k.name(), Key: key}, Value: bytes.Clone(value), Removed: !found}
	if err != nil || !found || k.describe == nil {
		return followed, err
	}
	record, err := k.decode(key, value)
	if err != nil {
		return nil, err
	}
	return followed, k.describe(v, record, followed)
}

// FollowedKind describes a kind of record that standbys get.
type FollowedKind struct {
	Name string
	// Rule marks records that wait for nothing. Served marks content that clients can read, and Drifts what may differ without a fault.
	Rule, Served, Drifts bool
}

// FollowedKinds returns them in the order in which they are added.
func FollowedKinds() (kinds []FollowedKind) {
	inOrder := func(a, b *followedKind) int {
		return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.name(), b.name()))
	}
	for _, k := range slices.SortedFunc(maps.Values(followedKinds()), inOrder) {
		kinds = append(kinds, FollowedKind{Name: k.name(), Rule: k.stage == stageRules, Served: k.served, Drifts: k.drifts})
	}
	return kinds
}

// SurveyedRules returns the names of the kinds that a failback compares besides images, sorted. These are all that standbys get,
// unless their declaration says otherwise.
func SurveyedRules() (names []string) {
	for name, k := range followedKinds() {
		if (recordName{bucket: name}).isRule() && !k.drifts && k.unsurveyed == "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// adoptionRank puts removals of content first, from the top down, then rules, and then new content from the bottom up.
func adoptionRank(record *proto.FollowedRecord) stage {
	k := followedKinds()[record.GetKey().GetKind()]
	switch {
	case k == nil:
		return stageRules
	case record.GetRemoved():
		return -k.stage
	}
	return k.stage
}

func inAdoptionOrder(records []*proto.FollowedRecord) []*proto.FollowedRecord {
	return slices.SortedStableFunc(slices.Values(records), func(a, b *proto.FollowedRecord) int { return cmp.Compare(adoptionRank(a), adoptionRank(b)) })
}

// IsRestriction reports whether a record is a rule or a removal. Those never wait for content.
func IsRestriction(record *proto.FollowedRecord) bool { return adoptionRank(record) <= stageRules }
