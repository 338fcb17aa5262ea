package upstream

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

const (
	// patience is how long a client waits for an upstream if the cache has an answer. Once that was in vain, nobody waits for
	// slowFor, and checks run behind their clients.
	patience, slowFor = 2 * time.Second, time.Minute
	// answerTimeout bounds the work on a question.
	answerTimeout = 25 * time.Second
	// maxFlights bounds the different questions that a node's clients have open for one upstream. Each causes two direct ones at most.
	maxFlights = 512
	// failureLife is how long a failed check holds, and contentLife an answer that is only in memory, unless the TTL is shorter.
	failureLife, contentLife = 10 * time.Second, time.Minute
	// missLife is the same for a tag that could not be fetched.
	missLife = 2 * time.Second
)

// question is anything that an upstream is asked, except for a blob's bytes.
type question struct {
	*source
	kind                  proto.UpstreamQuestion_Kind
	repository, reference string
	// exception is the newest one, where a minimum age holds.
	exception string
}

// route says whom a node asks. What another node has asked goes direct, so nothing goes in circles.
type route bool

const (
	direct   route = true
	viaPeers route = false
)

// fallback says what the cache can answer without the upstream.
type fallback struct {
	exists bool
	// digest is that of a tag.
	digest string
}

// ask returns the answer for a client of this node.
func (u *Upstreams) ask(ctx context.Context, q question, here fallback) (answer *proto.UpstreamAnswer, err error) {
	if q.source, err = u.sourceOf(q.repository); err != nil {
		return nil, err
	}
	q = u.underException(q)
	switch answer = u.memory.recall(q, here.digest); {
	case answer != nil:
	case here.exists && !outbound.IsBackground(ctx) && (q.kind != proto.UpstreamQuestion_TAGS || q.isSlow()): // Many pages of tags take a while.
		answer, err = u.awaitBriefly(ctx, q)
	default:
		answer, err = u.await(ctx, q, viaPeers)
	}
	if answer.GetFailure() != nil {
		return nil, failure{answer.GetFailure()}
	}
	return answer, err
}

func (u *Upstreams) awaitBriefly(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	wait := patience
	if q.isSlow() {
		wait = 0
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait, errSlow)
	defer cancel()
	answer, err := u.await(ctx, q, viaPeers)
	if wait > 0 && failureIn(err) != nil {
		q.slowAt.Store(time.Now().UnixMilli())
	}
	return answer, err
}

// await joins the flight of a question, or begins it.
func (u *Upstreams) await(ctx context.Context, q question, by route) (*proto.UpstreamAnswer, error) {
	if outbound.IsBackground(ctx) { // A client that joined it would wait for the pace, and get its 429.
		return u.answer(ctx, q)
	}
	work := u.answer
	if by == viaPeers {
		work = u.askPeers
	}
	flight := q.flights[by].JoinFor(share.PartyOf(ctx), q, func(ctx context.Context) (*proto.UpstreamAnswer, error) {
		answer, err := work(ctx, q)
		if err == nil {
			u.memory.note(q, answer)
		}
		return answer, err
	})
	return flight.Wait(ctx)
}

// askPeers has the first node answer that can.
func (u *Upstreams) askPeers(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	began := time.Now()
	var answer *proto.UpstreamAnswer
	var err error
	for _, peer := range u.peersBefore(q.GetName()) {
		if answer, err = peer.Ask(ctx, &proto.UpstreamQuestion{Kind: q.kind, Repository: q.repository, Reference: q.reference}); err == nil {
			break
		}
	}
	if answer == nil {
		answer, err = u.await(ctx, q, direct)
	}
	switch silent := answer.GetFailure() != nil && answer.GetFailure().GetStatus() == 0; {
	case silent && time.Since(began) >= patience:
		q.slowAt.Store(time.Now().UnixMilli())
	case !silent && time.Since(began) < patience:
		q.slowAt.Store(0)
	}
	return answer, err
}

// answer works out the answer on the node that speaks to the upstream.
func (u *Upstreams) answer(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	work := u.answerList
	switch q.kind {
	case proto.UpstreamQuestion_MANIFEST:
		work = u.answerManifest
	case proto.UpstreamQuestion_BLOB_SIZE:
		work = u.answerSize
	default:
	}
	answer, err := work(ctx, q)
	if f := failureIn(err); f != nil {
		return &proto.UpstreamAnswer{Failure: f}, nil
	}
	return answer, err
}
