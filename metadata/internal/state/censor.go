package state

import "github.com/atollregistry/atoll/proto"

// EditFunc returns what a copy stores of a record's value; nothing if it leaves the record out.
type EditFunc func(value []byte) ([]byte, error)

type recordName struct{ bucket, key string }

// censorSlice edits records before they reach the file. It corrects the state hash by exactly what it has changed, so a record that
// is lost on the way is still noticed.
func (c *Copy) censorSlice(slice *proto.StateSlice) error {
	if c.options.Censor == nil {
		return nil
	}
	for _, records := range [][]*proto.StateRecord{slice.GetChanged(), slice.GetNext()} {
		for _, record := range records {
			if err := c.censorRecord(record); err != nil {
				return err
			}
		}
	}
	if len(slice.GetPosition()) == 0 {
		return nil
	}
	encoded, err := Unseal(LocalBucket, []byte(keyPosition), slice.GetPosition())
	if err != nil {
		return err
	}
	at, err := decodePosition(encoded)
	if err != nil {
		return err
	}
	for _, difference := range c.censored {
		at.Hash.merge(difference)
	}
	slice.Position = at.sealed()
	return nil
}

// censorRecord turns a record that is left out into its deletion.
func (c *Copy) censorRecord(record *proto.StateRecord) error {
	b, key := Bucket(record.GetBucket()), record.GetKey()
	edit := c.options.Censor(b, key)
	if edit == nil {
		return nil
	}
	name := recordName{string(b), string(key)}
	if len(record.GetSealed()) == 0 {
		delete(c.censored, name)
		return nil
	}
	value, err := Unseal(b, key, record.GetSealed())
	if err != nil {
		return err
	}
	kept, err := edit(value)
	if err != nil {
		return err
	}
	var difference Hash
	difference.remove(b, key, value)
	record.Sealed = nil
	if len(kept) > 0 {
		difference.add(b, key, kept)
		record.Sealed = Seal(b, key, kept)
	}
	c.censored[name] = difference
	return nil
}
