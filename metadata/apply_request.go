package metadata

import (
	"encoding/binary"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A command whose outcome is unknown is proposed again, and both copies may reach the log. So the state machine keeps
// the answer to each request id and returns it for later copies (Raft thesis, section 6.3, with ids in place of
// sessions).
//
// Answers are kept for a number of log entries instead of a time, since the clocks of proposers may differ by more than
// any such time. A command names the last log index at which it may be carried out, so that a copy is refused if it
// comes after its answer was dropped. Together this means: at most once, whatever the clocks say.

const (
	requestIDBytes = 16
	// requestWindow is for how many log entries an answer is kept. At 7,000 entries a second, the most that the log can
	// do, that is 18 s, longer than writers retry.
	requestWindow = 1 << 17
	// requestDrops bounds how many old answers go with each command. It is more than one, so that a backlog shrinks.
	requestDrops = 4
	// requestDigests bounds the missing references in a kept answer. A client may miss thousands, again and again, and
	// a few are enough to go on with.
	requestDigests = 8
)

// answered returns the first answer to a request.
func (c *commandTx) answered(id []byte) (answer []byte, found bool, err error) {
	if len(id) != requestIDBytes {
		return nil, false, nil
	}
	return c.Value(bucketRequests, id)
}

// remember keeps the answer to a request, and drops answers that have left the window.
func (c *commandTx) remember(id []byte, result *proto.Result) error {
	if len(id) != requestIDBytes || result.GetRefusal() == proto.Refusal_REFUSAL_EXPIRED {
		return nil
	}
	kept := pb.Clone(result).(*proto.Result)
	kept.Detail = "" // Its wording may differ between versions, and the state may not.
	if len(kept.GetDigests()) > requestDigests {
		kept.Digests = kept.GetDigests()[:requestDigests]
	}
	if err := c.put(bucketRequests, id, kept); err != nil {
		return err
	}
	order := binary.BigEndian.AppendUint64(nil, c.At.LogIndex)
	if err := c.PutValue(bucketRequestOrder, order, id); err != nil {
		return err
	}
	return c.dropRequests()
}

func (c *commandTx) dropRequests() error {
	type request struct{ order, id []byte }
	var old []request
	err := c.Scan(bucketRequestOrder, span{}, func(order, id []byte) error {
		if len(order) != 8 {
			return fmt.Errorf("%w: bucket %q: key of %d bytes", ErrCorrupt, bucketRequestOrder, len(order))
		}
		if binary.BigEndian.Uint64(order)+requestWindow >= c.At.LogIndex || len(old) == requestDrops {
			return errStop
		}
		old = append(old, request{order, id})
		return nil
	})
	if err != nil {
		return err
	}
	for _, r := range old {
		if err := c.Remove(bucketRequestOrder, r.order); err != nil {
			return err
		}
		if err := c.Remove(bucketRequests, r.id); err != nil {
			return err
		}
	}
	return nil
}
