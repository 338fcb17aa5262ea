package metadata

import (
	"cmp"
	_ "embed"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// releasedBuckets has a line with the name and the level of each bucket up to releasedLevel.
//
//go:embed testdata/released-buckets
var releasedBuckets string

// dumpOrder returns a level's buckets as scripts print them: new ones first, then in the order of releasedBuckets.
func dumpOrder(level uint32) []bucket {
	words := strings.Fields(releasedBuckets)
	return slices.SortedStableFunc(slices.Values(stateBuckets(level)), func(a, b bucket) int {
		return cmp.Compare(slices.Index(words, string(a)), slices.Index(words, string(b)))
	})
}

func kindOfRecord(b bucket, key []byte) (_ RecordKind, declared bool) {
	for _, kind := range recordKinds {
		if kind.Bucket == string(b) && (kind.Key == "" || kind.Key == string(key)) {
			return kind, true
		}
	}
	return RecordKind{}, false
}

// checkKeysAreDeclared finds single values without a fate. Buckets need no such check: only declared ones exist.
func checkKeysAreDeclared(v view) error {
	level, err := v.Level()
	if err != nil {
		return err
	}
	return v.Scan(bucketCluster, span{}, func(key, _ []byte) error {
		if kind, declared := kindOfRecord(bucketCluster, key); !declared || kind.Level > level {
			return fmt.Errorf("key %q is not declared for level %d: use declareKey", key, level)
		}
		return nil
	})
}

func TestEveryRecordHasAFate(t *testing.T) {
	seen := map[string]bool{}
	for _, kind := range RecordKinds() {
		name := path.Join(kind.Bucket, kind.Key)
		switch {
		case seen[name]:
			t.Errorf("%s is declared twice", name)
		case kind.Level < OldestLevel || kind.Level > NewestLevel:
			t.Errorf("%s has level %d, which no cluster has", name, kind.Level)
		case kind.Backup.Mode == 0:
			t.Errorf("%s has no fate in backups: declare it as restored or leftOut", name)
		case kind.Backup.Mode == NotRestored && kind.Backup.Reason == "":
			t.Errorf("%s is left out of restores without a reason", name)
		case kind.Dump == "":
			t.Errorf("%s has no fate in dumps: name its section, or declare it as NotDumped", name)
		}
		seen[name] = true
		for _, field := range kind.Backup.NewFields {
			if kind.Message == nil || kind.Message.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(field)) == nil {
				t.Errorf("%s has no field %s", name, field)
			}
		}
	}
}

// A program takes a state for damaged if it lacks a bucket of its level.
func TestBucketsOfReleasesAreFrozen(t *testing.T) {
	var declared strings.Builder
	for _, b := range dumpOrder(releasedLevel) {
		level := OldestLevel
		for !slices.Contains(stateBuckets(level), b) {
			level++
		}
		fmt.Fprintln(&declared, b, level)
	}
	if declared.String() != releasedBuckets {
		t.Errorf("the buckets differ from testdata/released-buckets: %s", firstDifference(releasedBuckets, declared.String()))
	}
}
