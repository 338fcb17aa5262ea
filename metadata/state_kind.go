package metadata

import (
	"cmp"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/seal"
)

// RecordKind describes a bucket of the replicated state, or a single value.
type RecordKind struct {
	// Key is empty for a whole bucket.
	Bucket, Key string
	// Level is the level from which there are such records.
	Level uint32
	// Message is an empty message of the values' type; nil if they are not messages.
	Message pb.Message
	Backup  BackupFate
	Dump    DumpFate
}

func (k RecordKind) decode(key, value []byte) (pb.Message, error) {
	record := k.Message.ProtoReflect().New().Interface()
	return record, state.Decode(bucket(k.Bucket), key, value, record)
}

func (k RecordKind) holdsSecrets() bool {
	return k.Message != nil && seal.CanHold(k.Message.ProtoReflect().Descriptor())
}

// BackupFate says what becomes of records when a backup is restored. The backup itself has all records but the keys.
type BackupFate struct {
	Mode RestoreMode
	// NewFields are the fields of the message that the new cluster sets by itself.
	NewFields []string
	// Reason says why the records are NotRestored.
	Reason string
	// censor is nil for records that a backup stores as they are.
	censor censorFunc
}

// RestoreMode says how much of a record a restore brings back.
type RestoreMode int

// The zero value is no mode, so that none is chosen by omission.
const (
	NotRestored RestoreMode = iota + 1
	RestoredWhole
	RestoredKeys    // The values are times or counts of the new cluster.
	RestoredRedated // The keys begin with a time of the new cluster.
	RestoredValues  // The keys are log indexes of the new cluster.
)

// DumpFate names the sections of 'atoll cluster dump' that have the records, separated by spaces.
type DumpFate string

// NotDumped is the DumpFate of records that are not configuration.
const NotDumped DumpFate = "-"

func restored(newFields ...string) BackupFate {
	return BackupFate{Mode: RestoredWhole, NewFields: newFields}
}

func leftOut(reason string) BackupFate { return BackupFate{Mode: NotRestored, Reason: reason} }

var (
	restoredKeys    = BackupFate{Mode: RestoredKeys}
	restoredRedated = BackupFate{Mode: RestoredRedated}
)

// recordKinds does not change after the package is initialized.
var recordKinds []RecordKind

// declareBucket declares a bucket of messages, which is created when its level begins.
func declareBucket(b bucket, level uint32, message pb.Message, backup BackupFate, dump DumpFate) bucket {
	recordKinds = append(recordKinds, RecordKind{Bucket: string(b), Level: level, Message: message, Backup: backup, Dump: dump})
	return b
}

// declareRawBucket declares an index, or a bucket of counters or bytes. No dump has these.
func declareRawBucket(b bucket, level uint32, backup BackupFate) bucket {
	return declareBucket(b, level, nil, backup, NotDumped)
}

// declareKey declares a single message in bucketCluster.
func declareKey(key string, level uint32, message pb.Message, backup BackupFate, dump DumpFate) string {
	kind := RecordKind{Bucket: string(bucketCluster), Key: key, Level: level, Message: message, Backup: backup, Dump: dump}
	recordKinds = append(recordKinds, kind)
	return key
}

// declareRawKey declares a single number or string in bucketCluster. No dump has these.
func declareRawKey(key string, level uint32, backup BackupFate) string {
	return declareKey(key, level, nil, backup, NotDumped)
}

// RecordKinds returns all kinds of records, sorted by bucket and key. Callers must not change them.
func RecordKinds() []RecordKind {
	return slices.SortedFunc(slices.Values(recordKinds), func(a, b RecordKind) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Key, b.Key))
	})
}

// stateBuckets returns the buckets of a state of that level, except state.LocalBucket. No hash depends on their order.
func stateBuckets(level uint32) (buckets []bucket) {
	for _, kind := range recordKinds {
		if kind.Level <= level {
			buckets = append(buckets, bucket(kind.Bucket))
		}
	}
	slices.Sort(buckets)
	return slices.Compact(buckets)
}
