package metadata

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maxWrittenKeys bounds the feed to some 40 MiB.
	maxWrittenKeys = 1 << 18
	// answerBytes bounds each of the new content, the wanted content and the trail in one answer, since the next rules wait behind it.
	answerBytes = 256 << 10
)

// writtenKey says that a log entry has written or removed a followed record.
type writtenKey struct {
	logIndex uint64
	kind     *followedKind
	key      string
}

// writtenKeys is the feed for standbys. Each node has it in memory while the cluster has a standby token. A key gets there before any
// reader can see its write. A key too many does no harm, since values are read when they are sent.
type writtenKeys struct {
	mu sync.Mutex
	// keys has all writes after the log index since, in order. Its elements never change.
	keys  []writtenKey
	since uint64
}

// restart forgets all keys up to a log index.
func (w *writtenKeys) restart(logIndex uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.keys, w.since = nil, logIndex
}

func (w *writtenKeys) add(logIndex uint64, b bucket, key []byte) {
	kind := followedKinds()[string(b)]
	if b == bucketCluster {
		kind = followedKinds()[string(key)]
	}
	if kind == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.keys) == maxWrittenKeys {
		w.since = w.keys[0].logIndex
		w.keys = w.keys[1:]
	}
	w.keys = append(w.keys, writtenKey{logIndex, kind, string(key)})
}

// after returns the writes after a log index, and whether all of them are known.
func (w *writtenKeys) after(logIndex uint64) ([]writtenKey, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := sort.Search(len(w.keys), func(i int) bool { return w.keys[i].logIndex > logIndex })
	return w.keys[first:], logIndex >= w.since
}

// noteForStandbys adds a write to the feed. The removal of a manifest also tells what history has of it.
func (c *commandTx) noteForStandbys(b bucket, key []byte, removed bool) {
	c.feed.add(c.At.LogIndex, b, key)
	if b == bucketManifests && removed {
		c.feed.add(c.At.LogIndex, bucketDeleted, key)
	}
}

// LocalLogIndex returns the index of the last log entry that this node has applied.
func (s *Store) LocalLogIndex() uint64 { return s.machine.at.Load().LogIndex }

// Records answers a standby. Errors: ErrLevel, ErrInvalid, ErrUnverified, ErrUnavailable.
func (s *Store) Records(ctx context.Context, query *proto.RecordsQuery) (*proto.RecordsAnswer, error) {
	if err := s.AwaitVerified(ctx); err != nil { // The standby deletes what this node can't find.
		return nil, err
	}
	r := recordsReader{site: s.LocalSite(), query: query, answer: &proto.RecordsAnswer{}, sent: map[recordName]bool{}}
	return r.answer, s.read(ctx, func(v view) error {
		r.view = v
		return r.read(&s.machine.feed)
	})
}

// recordsReader fills an answer in one transaction.
type recordsReader struct {
	view
	site   *proto.Site
	query  *proto.RecordsQuery
	answer *proto.RecordsAnswer
	sent   map[recordName]bool
}

func (r *recordsReader) read(feed *writtenKeys) error {
	at, err := r.Position()
	if err != nil {
		return err
	}
	r.answer.LogIndex = at.LogIndex
	if r.query.GetRulesAfter() == 0 {
		return r.compare()
	}
	written, known := feed.after(cmp.Or(r.query.GetContentAfter(), r.query.GetRulesAfter()))
	if !known {
		r.answer.Gap = true
		return nil
	}
	return errors.Join(r.readWritten(written), r.readWanted(), r.readTrail(), r.compare())
}

// add adds a record once, and returns by how many bytes the content has grown.
func (r *recordsReader) add(k *followedKind, key string, onlyRestriction bool) (int, error) {
	name := recordName{k.name(), key}
	if r.sent[name] {
		return 0, nil
	}
	record, err := k.read(r.view, []byte(key), r.site)
	if err != nil || onlyRestriction && !IsRestriction(record) {
		return 0, err
	}
	r.sent[name] = true
	r.answer.Records = append(r.answer.Records, record)
	if IsRestriction(record) {
		return 0, nil
	}
	return pb.Size(record), nil
}

// readWritten adds all restrictions, and the content of as many whole log entries as fit.
func (r *recordsReader) readWritten(written []writtenKey) error {
	if r.query.GetContentAfter() > 0 {
		r.answer.ContentIndex = r.answer.GetLogIndex()
	}
	total := 0
	for _, write := range written {
		full := write.logIndex > r.answer.GetContentIndex()
		if write.logIndex > r.answer.GetLogIndex() || full && write.logIndex <= r.query.GetRulesAfter() {
			continue
		}
		size, err := r.add(write.kind, write.key, full)
		if err != nil {
			return err
		}
		if total += size; total >= answerBytes && !full {
			r.answer.ContentIndex = write.logIndex
		}
	}
	return nil
}

func (r *recordsReader) readWanted() error {
	left := r.query.GetWanted()
	for total := 0; total < answerBytes && len(left) > 0; left = left[1:] {
		k, err := kindOfKey(left[0])
		if err != nil {
			return err
		}
		if level, err := r.Level(); err != nil || k.Level > level {
			return cmp.Or(err, fmt.Errorf("%w: the standby asks for %s", ErrLevel, k.name()))
		}
		size, err := r.add(k, string(left[0].GetKey()), false)
		if err != nil {
			return err
		}
		total += size
	}
	r.answer.WantedLeft = uint32(len(left))
	return nil
}

// unfollowedActions are kept from standbys. They tell of one site's shards, or only the site that has written them needs them.
var unfollowedActions = []proto.ChangeAction{
	proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN,
	proto.ChangeAction_CHANGE_ACTION_CLUSTER_FROZEN, proto.ChangeAction_CHANGE_ACTION_CLUSTER_UNFROZEN,
	proto.ChangeAction_CHANGE_ACTION_STANDBY_TOKEN_ADDED, proto.ChangeAction_CHANGE_ACTION_STANDBY_TOKEN_DELETED,
}

func (r *recordsReader) readTrail() error {
	r.answer.TrailPlace = r.query.GetTrailAfter()
	if len(r.answer.GetTrailPlace()) == 0 && r.query.GetSharesPast() {
		r.answer.TrailPlace = ChangePlace{r.site.GetPromotion().GetLogIndex(), 0}.key()
	}
	total := 0
	return r.view.scanRecords(bucketChanges, span{After: r.answer.GetTrailPlace()}, func(key []byte, change *proto.Change) error {
		if total += pb.Size(change); total > answerBytes && len(r.answer.GetTrail()) > 0 {
			r.answer.MoreTrail = true
			return errStop
		}
		if !slices.Contains(unfollowedActions, change.GetAction()) {
			r.answer.Trail = append(r.answer.Trail, change)
		}
		r.answer.TrailPlace = bytes.Clone(key)
		return nil
	})
}
