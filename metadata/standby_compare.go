package metadata

import (
	"bytes"
	"math"
	"slices"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// A standby sends the hashes of ranges of its records, and the primary lists the hash of each record in the ranges that differ.
const (
	rangeRecords  = 128
	rangesAtOnce  = 64
	listedRecords = 2048
)

// hashes returns those of at most limit records in a range, which has no end if last is empty.
func (v view) hashes(kind string, site *proto.Site, after, last []byte, limit int) (hashes []*proto.KeyHash, err error) {
	k := followedKinds()[kind]
	level, err := v.Level()
	if err != nil || k == nil || k.Level > level { // A standby of a later level knows further kinds.
		return nil, err
	}
	b := bucket(k.Bucket)
	err = v.Scan(b, span{After: after}, func(key, value []byte) error {
		if len(hashes) == limit || len(last) > 0 && bytes.Compare(key, last) > 0 {
			return errStop
		}
		if k.Key != "" && k.Key != string(key) {
			return nil
		}
		value, isShared, err := k.shared(v, key, value, site)
		if isShared {
			hash, _ := state.RecordHash(b, key, value)
			hashes = append(hashes, &proto.KeyHash{Key: bytes.Clone(key), Hash: hash})
		}
		return err
	})
	return hashes, err
}

// ownHashes is hashes at a standby. The link of a lost blob gets a wrong hash, so that the blob is fetched again.
func (v view) ownHashes(kind string, site *proto.Site, after, last []byte, limit int) ([]*proto.KeyHash, error) {
	hashes, err := v.hashes(kind, site, after, last, limit)
	if err != nil || kind != string(bucketLinks) {
		return hashes, err
	}
	for _, link := range hashes {
		_, digest := splitRepositoryKey(string(link.GetKey()))
		sound, err := v.hasSoundBlob(digest)
		if err != nil {
			return nil, err
		}
		if !sound {
			link.Hash++
		}
	}
	return hashes, nil
}

func sumOfHashes(hashes []*proto.KeyHash) (sum uint64) {
	for _, one := range hashes {
		sum += one.GetHash()
	}
	return sum
}

// LocalRangeHashes describes the next records of a kind. After the last record comes an empty range without an end.
func (s *Store) LocalRangeHashes(kind string, after []byte) (*proto.RangeHashes, error) {
	const limit = rangeRecords * rangesAtOnce
	hashes, err := s.readLocal(func(v view) ([]*proto.KeyHash, error) { return v.ownHashes(kind, s.LocalSite(), after, nil, limit) })
	described := &proto.RangeHashes{Kind: kind, After: after}
	for part := range slices.Chunk(hashes, rangeRecords) {
		described.Ranges = append(described.Ranges, &proto.KeyHash{Key: part[len(part)-1].GetKey(), Hash: sumOfHashes(part)})
	}
	if len(hashes) < limit {
		described.Ranges = append(described.Ranges, &proto.KeyHash{})
	}
	return described, err
}

// compare lists the ranges that differ, until the answer is full.
func (r *recordsReader) compare() error {
	asked := r.query.GetCompare()
	r.answer.ComparedTo = asked.GetAfter()
	room := listedRecords
	for _, theirs := range asked.GetRanges() {
		listing := &proto.RangeListing{After: r.answer.GetComparedTo(), Last: theirs.GetKey()}
		own, err := r.hashes(asked.GetKind(), r.site, listing.GetAfter(), listing.GetLast(), room)
		if err != nil {
			return err
		}
		full := len(own) == room
		if full {
			listing.Last = own[room-1].GetKey()
		}
		if full || sumOfHashes(own) != theirs.GetHash() {
			listing.Records = own
			r.answer.Listings = append(r.answer.Listings, listing)
			room -= len(own)
		}
		r.answer.ComparedTo = listing.GetLast()
		if full {
			break
		}
	}
	return nil
}

// LocalDifference returns the keys in a listed range whose records this cluster lacks or has otherwise, and those that only it has.
func (s *Store) LocalDifference(kind string, listing *proto.RangeListing) (lacking, extra []*proto.FollowedKey, _ error) {
	own, err := s.readLocal(func(v view) ([]*proto.KeyHash, error) {
		return v.ownHashes(kind, s.LocalSite(), listing.GetAfter(), listing.GetLast(), math.MaxInt)
	})
	unmatched := map[string]uint64{}
	for _, one := range own {
		unmatched[string(one.GetKey())] = one.GetHash()
	}
	for _, theirs := range listing.GetRecords() {
		if hash, found := unmatched[string(theirs.GetKey())]; !found || hash != theirs.GetHash() {
			lacking = append(lacking, &proto.FollowedKey{Kind: kind, Key: theirs.GetKey()})
		}
		delete(unmatched, string(theirs.GetKey()))
	}
	for key := range unmatched {
		extra = append(extra, &proto.FollowedKey{Kind: kind, Key: []byte(key)})
	}
	return lacking, extra, err
}
