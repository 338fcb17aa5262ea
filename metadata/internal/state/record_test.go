package state

import (
	"errors"
	"hash/crc32"
	"slices"
	"testing"
)

func TestSealCoversWhereAValueIs(t *testing.T) {
	sealed := Seal("ab", []byte("key"), []byte("value"))
	if value, err := Unseal("ab", []byte("key"), sealed); err != nil || string(value) != "value" {
		t.Fatalf("value is %q (%v)", value, err)
	}
	for _, place := range []struct {
		bucket Bucket
		key    string
	}{{"ab", "kez"}, {"ac", "key"}, {"abk", "ey"}, {"ab", "ke"}} {
		if _, err := Unseal(place.bucket, []byte(place.key), sealed); !errors.Is(err, ErrCorrupt) {
			t.Errorf("in bucket %q, key %q: error is %v", place.bucket, place.key, err)
		}
	}
	if _, err := Unseal("ab", []byte("key"), sealed[:3]); !errors.Is(err, ErrCorrupt) {
		t.Errorf("cut off: error is %v", err)
	}
}

// TestSealIsCRC32C: the checksum is that of bucket, key and value in one piece, however
// it is computed. It is in every database.
func TestSealIsCRC32C(t *testing.T) {
	key, value := []byte("key"), []byte("value")
	for _, b := range testSchema.Buckets(OldestLevel) {
		whole := slices.Concat(recordPrefix(b, key), key, value)
		if want := crc32.Checksum(whole, crc32.MakeTable(crc32.Castagnoli)); checksum(b, key, value) != want {
			t.Errorf("bucket %q: %08x, want %08x", b, checksum(b, key, value), want)
		}
	}
}
