package consensus

import (
	"reflect"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/linux"
)

// dropResident takes the log's pages out of the process's resident memory. Entries are read once more, to delete them, and
// would count from then on: 60 MiB under pushes of small images.
//
// Only a transaction keeps bbolt's map in its place, and raft-boltdb does not offer one. If another version of it hides its
// database elsewhere, this does nothing, and TestLogIsNotResident fails.
func dropResident(store *raftboltdb.BoltStore) {
	field := reflect.ValueOf(store).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bbolt.DB]() {
		return
	}
	db := (*bbolt.DB)(field.UnsafePointer())
	_ = db.View(func(tx *bbolt.Tx) error { // fails only if the log is closed
		linux.DropMapped(db.Info().Data, tx.Size())
		return nil
	})
}
