package consensus

import (
	"encoding/binary"
	"errors"
	"reflect"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/linux"
)

// boltLog is raft-boltdb with two things that take a transaction of its database, which it does not offer.
type boltLog struct {
	*raftboltdb.BoltStore
	db       *bbolt.DB
	encoding codec.MsgpackHandle
	// encoded is the memory for the entries of a transaction. bbolt has one writer at a time.
	encoded []byte
}

// entriesBucket is where raft-boltdb has its entries, under their log indexes.
const entriesBucket = "logs"

// newBoltLog fails only with a version of raft-boltdb that keeps its database elsewhere, and every test with it.
func newBoltLog(store *raftboltdb.BoltStore) (*boltLog, error) {
	field := reflect.ValueOf(store).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bbolt.DB]() {
		return nil, errors.New("this program was built with a version of raft-boltdb that does not fit; build it with the one in go.mod")
	}
	b := &boltLog{BoltStore: store, db: (*bbolt.DB)(field.UnsafePointer())}
	b.encoding.TimeNotBuiltin = true // as in raft-boltdb
	return b, nil
}

// StoreLogs writes the same records as raft-boltdb's (TestEntriesAreStoredAsByRaftBoltDB), which makes a new encoder for each
// entry, and garbage of four times its size.
func (b *boltLog) StoreLogs(entries []*raft.Log) error {
	return b.db.Update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte(entriesBucket))
		bucket.FillPercent = 1 // Keys only grow, so a split page would stay half empty.
		free := b.room(entries)
		encoder := codec.NewEncoderBytes(&free, &b.encoding)
		for _, entry := range entries {
			value := free[:0]
			encoder.ResetBytes(&value)
			if err := encoder.Encode(entry); err != nil {
				return err
			}
			if err := bucket.Put(binary.BigEndian.AppendUint64(nil, entry.Index), value); err != nil {
				return err
			}
			free = value[len(value):] // bbolt keeps value until the commit
		}
		return nil
	})
}

// room returns memory that is likely to hold the encoded entries. Up to a turn of the journal it is kept for the next ones.
func (b *boltLog) room(entries []*raft.Log) []byte {
	const fieldBytes = 64 // more than in the journal
	need := int(recordBytes(entries)) + len(entries)*fieldBytes
	const turnBytes = journalAreaBytes + journalEntries*fieldBytes
	if need > turnBytes {
		return make([]byte, need)
	}
	if need > len(b.encoded) {
		b.encoded = make([]byte, min(2*need, turnBytes))
	}
	return b.encoded
}

// dropResident takes the log's pages out of the process's resident memory. Entries are read once more, to delete them, and
// would count from then on: 60 MiB under pushes of small images.
func (b *boltLog) dropResident() {
	_ = b.db.View(func(tx *bbolt.Tx) error { // keeps bbolt's map in its place; fails only if the log is closed
		linux.DropMapped(b.db.Info().Data, tx.Size())
		return nil
	})
}
