package metadata

import (
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A backup has no key that a restore does not need. Keys are taken out of the slices before these reach a file, since a database keeps
// deleted values in its free pages.

// censorFunc returns what a backup stores of a record's value; nothing if it leaves the record out.
type censorFunc func(value []byte, encrypted bool) ([]byte, error)

// neverBackedUp is the fate of keys and sessions.
var neverBackedUp = BackupFate{
	Mode:   NotRestored,
	Reason: "a stolen session or key must not outlive the cluster",
	censor: func([]byte, bool) ([]byte, error) { return nil, nil },
}

// censored adds to a fate that backups store only a part of each record. part must list the fields that it keeps, so that a new key
// stays out by itself.
func censored[R pb.Message](fate BackupFate, part func(record R, encrypted bool) R) BackupFate {
	fate.censor = func(value []byte, encrypted bool) ([]byte, error) {
		record := newMessage[R]()
		if err := pb.Unmarshal(value, record); err != nil {
			return nil, err
		}
		return encode(part(record, encrypted))
	}
	return fate
}

type recordName struct{ bucket, key string }

// censor turns the slices of a walk into those of a state without keys. It corrects the state hash by exactly what it has changed,
// so a record that is lost on the way is still noticed.
type censor struct {
	encrypted bool
	// kinds has an empty key for a whole bucket.
	kinds map[recordName]censorFunc
	// differences has what the last version of each censored record changes about the hash.
	differences map[recordName]stateHash
}

func newCensor(encrypted bool) *censor {
	c := &censor{encrypted: encrypted, kinds: map[recordName]censorFunc{}, differences: map[recordName]stateHash{}}
	for _, kind := range recordKinds {
		c.kinds[recordName{kind.Bucket, kind.Key}] = kind.Backup.censor
	}
	return c
}

func (c *censor) editSlice(slice *proto.StateSlice) error {
	for _, records := range [][]*proto.StateRecord{slice.GetChanged(), slice.GetNext()} {
		for _, record := range records {
			if err := c.editRecord(record); err != nil {
				return err
			}
		}
	}
	if len(slice.GetPosition()) == 0 {
		return nil
	}
	encoded, err := unseal(bucketMachine, []byte(keyPosition), slice.GetPosition())
	if err != nil {
		return err
	}
	at, err := decodePosition(encoded)
	if err != nil {
		return err
	}
	for _, difference := range c.differences {
		at.hash.merge(difference)
	}
	slice.Position = at.sealed()
	return nil
}

// editRecord turns a record that is left out into its deletion.
func (c *censor) editRecord(record *proto.StateRecord) error {
	b, key := bucket(record.GetBucket()), record.GetKey()
	kind := recordName{bucket: string(b)}
	if b == bucketCluster {
		kind.key = string(key)
	}
	edit := c.kinds[kind]
	if edit == nil {
		return nil
	}
	name := recordName{string(b), string(key)}
	if len(record.GetSealed()) == 0 {
		delete(c.differences, name)
		return nil
	}
	value, err := unseal(b, key, record.GetSealed())
	if err != nil {
		return err
	}
	kept, err := edit(value, c.encrypted)
	if err != nil {
		return err
	}
	var difference stateHash
	difference.remove(b, key, value)
	record.Sealed = nil
	if len(kept) > 0 {
		difference.add(b, key, kept)
		record.Sealed = seal(b, key, kept)
	}
	c.differences[name] = difference
	return nil
}
