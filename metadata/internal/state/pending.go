package state

import (
	"bytes"
	"maps"
	"slices"
	"sync/atomic"

	bolt "go.etcd.io/bbolt"
)

// maxPendingWork is after how much work pending records go into the database: some four hundred commands, or 8 MiB.
const maxPendingWork = 8192

// pending are records that are applied, but not in the database yet. Views show them in place of the database's.
//
// A commit of bbolt takes two syncs, and rewrites a few pages of each bucket that it has touched, however little has changed. So
// commands only add to the pending records, and many of them share a commit.
//
// Each Tx makes a new version, which never changes once it is published. Nil has no records.
type pending struct {
	buckets map[Bucket]pendingBucket
	version int
	// work is one for each write, and one for each KiB of it.
	work int
	// scans counts those that the Tx is in. Their cursors would not survive WriteThrough.
	scans int
	// writtenBy is the id of the transaction that takes the last version into the database, set before it commits; 0 until
	// then. All versions share it.
	writtenBy *atomic.Int64
}

// pendingBucket has records in the order of their keys. Later versions share them until they write to the bucket.
type pendingBucket struct {
	records []*pendingRecord
	version int
}

// pendingRecord is a sealed value, or nil for one that is deleted.
type pendingRecord struct{ key, sealed []byte }

// next returns a version that can be changed.
func (p *pending) next() *pending {
	if p == nil {
		return &pending{buckets: map[Bucket]pendingBucket{}, writtenBy: new(atomic.Int64)}
	}
	return &pending{buckets: maps.Clone(p.buckets), version: p.version + 1, work: p.work, writtenBy: p.writtenBy}
}

// over returns the view of a transaction that began after p was loaded. If the database has taken the records in between, it
// may have newer ones too, which they must not hide.
func (p *pending) over(tx *bolt.Tx) View {
	if p != nil {
		if by := p.writtenBy.Load(); by == 0 || by > int64(tx.ID()) {
			return View{tx: tx, pending: p}
		}
	}
	return View{tx: tx}
}

// of returns the records of a bucket.
func (p *pending) of(b Bucket) []*pendingRecord {
	if p == nil {
		return nil
	}
	return p.buckets[b].records
}

// findPending returns where a key is among records, or would be.
func findPending(records []*pendingRecord, key []byte) (at int, found bool) {
	return slices.BinarySearchFunc(records, key, func(r *pendingRecord, key []byte) int { return bytes.Compare(r.key, key) })
}

// set adds or replaces a record. It keeps sealed, and copies key, which may lie in the database's pages.
func (p *pending) set(b Bucket, key, sealed []byte) {
	const spare = 8 // for this version's other writes
	in := p.buckets[b]
	if in.version != p.version {
		in = pendingBucket{append(make([]*pendingRecord, 0, len(in.records)+spare), in.records...), p.version}
	}
	if at, found := findPending(in.records, key); found {
		in.records[at] = &pendingRecord{in.records[at].key, sealed}
	} else {
		in.records = slices.Insert(in.records, at, &pendingRecord{bytes.Clone(key), sealed})
	}
	p.buckets[b] = in
	p.work += 1 + len(sealed)>>10
}

// writeTo writes the records in a transaction. If that is not committed, the next commit must write them.
func (p *pending) writeTo(tx *bolt.Tx, schema Schema) error {
	p.writtenBy.Store(int64(tx.ID()))
	for b, in := range p.buckets {
		for _, r := range in.records {
			if err := schema.writeRecord(tx, b, r.key, r.sealed); err != nil {
				return err
			}
		}
	}
	return nil
}
