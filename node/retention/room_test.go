package retention

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

func TestAbandonedUploadsGoBeforeHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := storetest.Open(t)
		r.Must(r.Store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.HistoryMs = new(time.Hour.Milliseconds()) }))
		r.Must(r.Store.DeleteManifest(t.Context(), "pay/app", r.Image("pay/app", "1").Digest.String(), nil))
		begin := func(repository string) {
			id, err := r.Store.NewUpload(t.Context(), repository, "", 0)
			r.Must(err)
			r.Must(r.Store.ExtendUpload(t.Context(), &proto.ExtendUpload{Id: id, Repository: repository, Extents: r.Extents([]byte(id)), Begin: &proto.UploadBegin{}}))
		}
		held := func(repository string) uint64 {
			bytes, err := r.Store.UploadBytes(t.Context(), repository)
			r.Must(err)
			return bytes[repository]
		}
		begin("ci/abandoned")
		<-time.After(metadata.UploadRest)
		begin("ci/running")

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		New(r.Store, zerolog.Nop()).Evict(ctx, func(evictable uint64) uint64 { return evictable * min(1, held("ci/abandoned")) })
		usage, err := r.Store.LocalUsage("pay/app")
		if err != nil || usage.GetHistoryBytes() == 0 || held("ci/abandoned") > 0 || held("ci/running") == 0 {
			t.Errorf("usage is %v (%v), the abandoned upload has %d bytes, and the running one %d", usage, err, held("ci/abandoned"), held("ci/running"))
		}
	})
}
