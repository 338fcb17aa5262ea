package state

import (
	"errors"
	"testing"

	bolt "go.etcd.io/bbolt"
)

func TestOnlyBucketsOfLaterLevelsReadAsEmpty(t *testing.T) {
	const later Bucket = "later"
	schema := Schema{NewestLevel: 2, Buckets: func(level uint32) []Bucket { return []Bucket{bucketTags, later}[:level] }}
	d, err := Open(Config{Dir: t.TempDir(), Schema: schema})
	noError(t, err)
	t.Cleanup(func() { noError(t, d.Close()) })
	visit := func(_, _ []byte) error { return errors.New("a record is visited") }
	reads := map[string]func(View) error{
		"Scan":     func(v View) error { return v.Scan(later, Span{}, visit) },
		"ScanBack": func(v View) error { return v.ScanBack(later, nil, []byte("z"), visit) },
		"Value": func(v View) error {
			if _, found, err := v.Value(later, []byte("key")); !found {
				return err
			}
			return errors.New("a record is found")
		},
	}
	for name, read := range reads {
		if err := d.View(read); err != nil {
			t.Errorf("%s below the bucket's level: %v", name, err)
		}
	}

	update(t, d, func(tx *Tx) error { return tx.BeginLevel(2) })
	noError(t, d.file.Update(func(tx *bolt.Tx) error { return tx.DeleteBucket([]byte(later)) }))
	for name, read := range reads {
		if err := viewDatabase(d.file, &schema, nil, read); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s of a bucket that is lost: %v", name, err)
		}
	}
}
