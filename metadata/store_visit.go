package metadata

import (
	"cmp"
	"context"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/internal/state"
)

// pageRecords is how many records a long read covers in one transaction. An open one keeps the database from reusing pages.
const pageRecords = 1000

// backgroundRest is how many times as long as it works retention rests, so that clients don't notice it.
const backgroundRest = 19

// visitFunc gets a record with the rest of its key after a prefix.
type visitFunc func(v view, rest string, value []byte) error

// eachRecord visits this node's records with a prefix, a page in each transaction.
func (s *Store) eachRecord(ctx context.Context, b bucket, prefix []byte, visit visitFunc) error {
	return s.eachRecordPaced(ctx, 0, b, prefix, visit)
}

// eachCurrentRecord is eachRecord once this node has everything that was acknowledged before the call.
func (s *Store) eachCurrentRecord(ctx context.Context, b bucket, prefix []byte, visit visitFunc) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	return s.eachRecord(ctx, b, prefix, visit)
}

// eachRecordPaced is eachRecord, and rests between pages restFactor times as long as it works.
func (s *Store) eachRecordPaced(ctx context.Context, restFactor int, b bucket, prefix []byte, visit visitFunc) error {
	pacer := loop.NewPacer(restFactor)
	after := ""
	for {
		seen := 0
		err := s.machine.view(func(v view) error {
			return v.Scan(b, span{Prefix: prefix, After: []byte(after)}, func(rest, value []byte) error {
				if seen++; seen > pageRecords {
					return errStop
				}
				after = string(rest)
				return visit(v, after, value)
			})
		})
		if err := cmp.Or(err, ctx.Err()); err != nil || seen <= pageRecords {
			return err
		}
		_ = pacer.Rest(ctx) // The next page notices the end.
	}
}

// visitRecords decodes all of this node's records in a bucket, a page in each transaction.
func (s *Store) visitRecords[M pb.Message](b bucket, visit func(key string, record M)) error {
	return s.eachRecord(context.Background(), b, nil, decoding(b, func(_ view, key string, record M) error {
		visit(key, record)
		return nil
	}))
}

// decoding returns a visitFunc that decodes each record of a bucket for visit.
func decoding[M pb.Message](b bucket, visit func(v view, rest string, record M) error) visitFunc {
	return func(v view, rest string, value []byte) error {
		record := newMessage[M]()
		if err := state.Decode(b, []byte(rest), value, record); err != nil {
			return err
		}
		return visit(v, rest, record)
	}
}
