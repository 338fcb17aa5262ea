package access

import (
	"context"
	"fmt"
	"net/http"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// RestoreHeader marks the pushes that restore a backup. It counts only on the operator's socket.
const RestoreHeader = "Atoll-Restore"

// MarkRestores tells the metadata which requests have RestoreHeader.
func MarkRestores(registry http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(RestoreHeader) != "" {
			r = r.WithContext(metadata.FromBackup(r.Context()))
		}
		registry.ServeHTTP(w, r)
	})
}

// ImportedPart is part of a backup's times and history, sent over the operator's socket.
type ImportedPart struct {
	// Part is an encoded atoll.Import.
	Part []byte `json:"part"`
}

// Import adds the part. It can be repeated.
func (o *Access) Import(ctx context.Context, encoded ImportedPart) error {
	var part atoll.Import
	if err := pb.Unmarshal(encoded.Part, &part); err != nil {
		return fmt.Errorf("%w: %w", metadata.ErrInvalid, err)
	}
	return explainAccess(o.Store.Import(ctx, &part))
}
