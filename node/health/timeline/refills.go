package timeline

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/proto"
)

// maxImagesNamed bounds the images in a reason.
const maxImagesNamed = 3

// refillNews waits for the recorder's next look.
type refillNews struct {
	losses   []*proto.Loss
	recorded chan error
}

// NoteRefills records that lost blobs were stored again. It waits for this node's Lead.
func (s *Service) NoteRefills(ctx context.Context, losses []*proto.Loss) error {
	news := refillNews{losses, make(chan error, 1)}
	select {
	case s.refills <- news:
		return <-news.recorded
	case <-ctx.Done():
		return ctx.Err()
	}
}

// refill is one blob that was stored again.
type refill struct{ source, reason string }

// describeRefills names the images of each source's last blob, since an entry keeps only its last reason.
func (r *recorder) describeRefills(losses []*proto.Loss) (refills []refill) {
	last := map[string]int{}
	for i, loss := range losses {
		refills = append(refills, refill{source: loss.GetRefilledFrom()})
		last[loss.GetRefilledFrom()] = i
	}
	for _, i := range last {
		refills[i].reason = losses[i].GetDigest()
		if names, _ := r.Store.ImageNamesWith(losses[i].GetDigest()); len(names) > 0 { // Otherwise the digest has to do.
			refills[i].reason = fmt.Sprintf("%s of %s", losses[i].GetDigest(), brief.Join(names, maxImagesNamed, ", "))
		}
	}
	return refills
}
