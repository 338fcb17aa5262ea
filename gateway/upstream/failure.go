package upstream

import (
	"errors"
	"net/http"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/proto"
)

// failure is an error of the upstream, for which no other node is tried. All other errors are the cluster's.
type failure struct{ *proto.UpstreamFailure }

func fail(status int, message string) failure {
	return failure{&proto.UpstreamFailure{Status: uint32(status), Message: message}}
}

func (f failure) Error() string { return f.GetMessage() }

// failureIn returns nil for an error of the cluster, and for none.
func failureIn(err error) *proto.UpstreamFailure {
	f, _ := errors.AsType[failure](err)
	return f.UpstreamFailure
}

var (
	errBusy     = refusal.New(refusal.ErrPullsBusy, "this node fetches all that it can from upstreams at once: try again", nil)
	errNoRoom   = errors.New("no room for the blob on this node's disk")
	errDigest   = errors.New("what it sent does not match the digest")
	errTooLarge = errors.New("its answer is too large")
	errSlow     = fail(0, "no answer within "+patience.String())
)

// told returns the error for a client. unknown stands for what the upstream lacks or denies: many deny what they lack, and a 401
// would make the client doubt its own login.
func told(err error, repository string, unknown error) error {
	f := failureIn(err)
	if f == nil {
		return err
	}
	message := "not in the cache, and not fetched from upstream " + nameOf(repository) + ": " + f.GetMessage()
	switch f.GetStatus() {
	case http.StatusNotFound, http.StatusUnauthorized, http.StatusForbidden:
		return refusal.New(unknown, message, nil)
	case http.StatusTooManyRequests:
		return refusal.For(refusal.ErrUpstreamLimit, int(f.GetRetryAfterSeconds()), message)
	}
	return refusal.New(refusal.ErrUpstream, message, nil)
}

// warn counts an answer from the cache that could not be checked, and returns its warning.
func (u *Upstreams) warn(repository string, err error) string {
	reason, why := "failed", "the cluster could not ask it"
	if f := failureIn(err); f != nil {
		switch why = f.GetMessage(); {
		case errors.Is(err, errSlow):
			reason = "slow"
		case f.GetStatus() == http.StatusNotFound:
			reason = "deleted"
		case f.GetStatus() == http.StatusTooManyRequests:
			reason = "limited"
		}
	}
	u.metrics.stale.WithLabelValues(nameOf(repository), reason).Inc()
	return "this is from the cache and may be out of date: upstream " + nameOf(repository) + ": " + why
}

// refuseByGate refuses a manifest as a gate would.
func refuseByGate(sentence string) error {
	return refusal.New(refusal.ErrDenied, sentence, map[string]string{refusal.DetailBy: refusal.ByGate})
}
