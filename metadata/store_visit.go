package metadata

import (
	"context"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
)

// visitRecords decodes all of this node's records in a bucket, a page in each transaction.
func visitRecords[M pb.Message](s *Store, b bucket, visit func(key string, record M)) error {
	return s.eachRecord(context.Background(), b, nil, func(_ view, key string, value []byte) error {
		record := newMessage[M]()
		err := state.Decode(b, []byte(key), value, record)
		if err == nil {
			visit(key, record)
		}
		return err
	})
}
