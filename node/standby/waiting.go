package standby

import (
	"maps"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// No more content is asked for while so many records or bytes of one origin wait.
	maxWaiting      = 2048
	maxWaitingBytes = 16 << 20
	// maxBlocked bounds the records that wait for blobs which fail.
	maxBlocked = 32 << 10
	// A record is asked for again after askAgainAfter, since the primary may have deleted what it waits for.
	askAgainAfter  = 10 * time.Second
	askAgainAtOnce = 32
)

// origin keeps new pushes from waiting behind a long copy.
type origin int

const (
	fromFeed origin = iota
	fromComparison
)

type recordKey struct{ kind, key string }

func keyOf(key *proto.FollowedKey) recordKey { return recordKey{key.GetKind(), string(key.GetKey())} }

// waitingRecord is a value that waits for blobs or other records.
type waitingRecord struct {
	record *proto.FollowedRecord
	bytes  int
	origin origin
	// since is the last moment for which the standby is complete without it.
	since moment
	asked time.Time
}

// waitingRecords has the oldest and the newest value of each key. With only the newest, a tag that moves often would never arrive.
type waitingRecords map[recordKey][]*waitingRecord

func (w waitingRecords) add(record *proto.FollowedRecord, since moment, from origin) {
	key := keyOf(record.GetKey())
	values := w[key]
	if len(values) > 0 && pb.Equal(values[len(values)-1].record, record) {
		return
	}
	if len(values) == 2 {
		since = since.orEarlier(values[1].since)
		values = values[:1]
	}
	w[key] = append(values, &waitingRecord{record: record, bytes: pb.Size(record), origin: from, since: since, asked: time.Now()})
}

// remove drops these values, and the older ones of their keys.
func (w waitingRecords) remove(records []*proto.FollowedRecord) {
	for _, record := range records {
		key := keyOf(record.GetKey())
		i := slices.IndexFunc(w[key], func(value *waitingRecord) bool { return value.record == record })
		if w[key] = w[key][i+1:]; len(w[key]) == 0 {
			delete(w, key)
		}
	}
}

// all yields the older value of a key before the newer one.
func (w waitingRecords) all(yield func(*waitingRecord) bool) {
	for _, values := range w {
		for _, value := range values {
			if !yield(value) {
				return
			}
		}
	}
}

func (w waitingRecords) records() (records []*proto.FollowedRecord) {
	for value := range w.all {
		records = append(records, value.record)
	}
	return records
}

func (w waitingRecords) earliest(latest moment) moment {
	for value := range w.all {
		latest = latest.orEarlier(value.since)
	}
	return latest
}

func (w waitingRecords) isFull(from origin) bool {
	count, bytes := 0, 0
	for value := range w.all {
		if value.origin == from {
			count++
			bytes += value.bytes
		}
	}
	return count >= maxWaiting || bytes >= maxWaitingBytes
}

func (w waitingRecords) blobsOfFeed() map[string]uint64 {
	blobs := map[string]uint64{}
	for value := range w.all {
		if value.origin == fromFeed {
			maps.Copy(blobs, value.record.GetBlobs())
		}
	}
	return blobs
}

// overdue returns some keys to ask for again.
func (w waitingRecords) overdue() (keys []*proto.FollowedKey) {
	for value := range w.all {
		if len(keys) < askAgainAtOnce && time.Since(value.asked) >= askAgainAfter {
			value.asked = time.Now()
			keys = append(keys, value.record.GetKey())
		}
	}
	return keys
}
