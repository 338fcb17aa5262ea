package metadata

import (
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/seal"
)

type (
	bucket = state.Bucket
	span   = state.Span
)

// view reads one consistent state. Each subject adds the methods that read its records.
type view struct {
	state.View
	// keys is nil in commands, which must decide alike on nodes with and without a key.
	keys *seal.Keys
}

// errStop ends a scan early.
var errStop = state.ErrStop

// viewOf adapts a function that reads records to the storage engine.
func (m *Machine) viewOf(read func(view) error) func(state.View) error {
	return func(v state.View) error { return read(view{v, m.cfg.SealKeys}) }
}

// newMessage returns an empty message.
func newMessage[M pb.Message]() M {
	var none M
	return none.ProtoReflect().New().Interface().(M)
}

// findRecord returns the message stored under key, or nil if there is none.
func (v view) findRecord[M pb.Message](b bucket, key []byte) (none M, _ error) {
	record := newMessage[M]()
	if found, err := v.Record(b, key, record); err != nil || !found {
		return none, err
	}
	return record, nil
}

// recordsIn decodes all messages of a span, in the order of their keys.
func (v view) recordsIn[M pb.Message](b bucket, s span) (records []M, err error) {
	err = v.Scan(b, s, func(key, value []byte) error {
		record := newMessage[M]()
		records = append(records, record)
		return state.Decode(b, key, value, record)
	})
	return records, err
}

// scanRecords is like Scan, but decodes each record for visit.
func (v view) scanRecords[M pb.Message](b bucket, s span, visit func(rest []byte, record M) error) error {
	return v.Scan(b, s, func(rest, value []byte) error {
		record := newMessage[M]()
		if err := state.Decode(b, rest, value, record); err != nil {
			return err
		}
		return visit(rest, record)
	})
}

// recordOrEmpty returns the record of a key, or an empty record if there is none.
func (v view) recordOrEmpty[M pb.Message](b bucket, key []byte) (M, error) {
	record := newMessage[M]()
	_, err := v.Record(b, key, record)
	return record, err
}

// encode marshals a message so that equal messages give equal bytes on every node. Protobuf promises this only for one
// version of its library, but records here have no unknown fields, and the order of known ones has never changed.
func encode(m pb.Message) ([]byte, error) {
	encoded, err := pb.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", m, err)
	}
	return encoded, nil
}
