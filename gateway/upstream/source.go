package upstream

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"oras.land/oras-go/v2/registry/remote"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// stallTimeout is how long an upstream may be silent.
const stallTimeout = 15 * time.Second

// source is one revision of an upstream, with what this node has seen of it.
type source struct {
	*proto.Upstream
	client *outbound.Client
	// slowAt is when clients of this node last waited for it in vain, in Unix milliseconds; 0 once it is quick again.
	slowAt atomic.Int64
	// unpaid counts the requests in the background that the watch has not yet taken from its budget.
	unpaid *atomic.Int64
	// flights are the questions under way.
	flights map[route]*loop.Flights[question, *proto.UpstreamAnswer]

	mu     sync.Mutex
	health proto.UpstreamHealth
}

// clientConfig has no request repeated after a failure: the clients of the registry do that, and would wait meanwhile.
func clientConfig(u *proto.Upstream, guard *outbound.Guard, passwords outbound.PasswordFolder) outbound.Config {
	return outbound.Config{
		URL: u.GetUrl(), Role: outbound.Upstream, User: u.GetUser(), Password: u.GetPassword(), ReadPassword: passwords.File(u.GetPasswordFile()),
		PublicOnly: u.GetPublicOnly(), CA: u.GetCa(), Guard: guard, Stall: stallTimeout, Agent: "atoll-cache",
	}
}

// checkPassword fails if a backup has left out an upstream's password, or no seal key opens it.
func checkPassword(u *proto.Upstream) error {
	if u.GetSealed() == nil || u.GetUser() == "" || u.GetPassword()+u.GetPasswordFile() != "" {
		return nil
	}
	return fmt.Errorf("its password was not in the backup, or is lost with its seal key: "+
		"an operator runs 'atoll upstream change %s --password-file FILE'", u.GetName())
}

func nameOf(repository string) string {
	name, _, _ := strings.Cut(repository, "/")
	return name
}

// sourceOf returns where a cached repository is filled from, or a failure if it is not to be.
func (u *Upstreams) sourceOf(repository string) (*source, error) {
	name, rest, _ := strings.Cut(repository, "/")
	s, err := u.sourceNamed(name)
	if err == nil && !allows(s.Upstream, rest) {
		return nil, fail(http.StatusNotFound, rest+" is not among the repositories that are fetched from it: an operator can add it")
	}
	return s, err
}

// sourceNamed returns the current revision of an upstream.
func (u *Upstreams) sourceNamed(name string) (*source, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	upstream := u.Store.LocalUpstream(name)
	switch {
	case upstream == nil || upstream.GetRemoving():
		return nil, fail(http.StatusNotFound, "it is being removed")
	case u.sources[name] != nil && u.sources[name].GetRevision() == upstream.GetRevision():
		return u.sources[name], nil
	}
	for name, old := range u.sources {
		if old.GetRevision() != u.Store.LocalUpstream(name).GetRevision() {
			old.client.Close()
			delete(u.sources, name)
		}
	}
	if err := checkPassword(upstream); err != nil {
		return nil, fail(0, err.Error())
	}
	cfg := clientConfig(upstream, u.Guard, u.Passwords)
	cfg.Paces = u.Paces
	shared, _ := u.bandwidths.LoadOrStore(name, outbound.NewBandwidth(0))
	cfg.Bandwidth = shared.(*outbound.Bandwidth)
	cfg.Bandwidth.Set(upstream.GetBytesPerSecond())
	unpaid := new(atomic.Int64)
	cfg.OnResponse = func(response *http.Response) {
		if outbound.IsBackground(response.Request.Context()) {
			unpaid.Add(1)
		} else if response.StatusCode == http.StatusTooManyRequests {
			u.claimRate(upstream.GetName())
		}
	}
	client, err := outbound.New(cfg)
	if err != nil {
		return nil, fail(0, err.Error())
	}
	u.sources[name] = &source{Upstream: upstream, client: client, unpaid: unpaid, flights: map[route]*loop.Flights[question, *proto.UpstreamAnswer]{
		direct: {Background: u.background, Timeout: answerTimeout},
		// This timeout is longer, so that the upstream's failure arrives.
		viaPeers: {Background: u.background, Timeout: answerTimeout + patience, Name: "requests to " + name, Max: maxFlights, Busy: u.refuseBusy},
	}}
	return u.sources[name], nil
}

// remote returns the upstream's repository behind a cached one.
func (s *source) remote(repository string) *remote.Repository {
	return s.client.Repository(s.remoteName(repository))
}

func (s *source) remoteName(repository string) string {
	return strings.TrimPrefix(repository, s.GetName()+"/")
}

func (s *source) ttl() time.Duration { return time.Duration(s.GetTtlMs()) * time.Millisecond }

func (s *source) isSlow() bool { return time.Since(time.UnixMilli(s.slowAt.Load())) < slowFor }

// checkLimit fails during the pause that the upstream has asked of a client with 429, or a short one if it has named none.
func (s *source) checkLimit() error {
	limits := s.client.Limits()
	pause := time.Until(limits.Refused.Add(cmp.Or(limits.Pause, min(s.ttl(), failureLife))))
	if pause <= 0 {
		return nil
	}
	limited := fail(http.StatusTooManyRequests, "its rate limit is used up")
	limited.RetryAfterSeconds = uint32(pause.Seconds()) + 1
	return limited
}
