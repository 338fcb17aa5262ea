package simtest

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

// This file has the hub behave as public registries do.

var habitKinds = []kind{
	{name: "the hub limits its rate", weight: 2, take: func(s *step) { s.refuseAtHub(http.StatusTooManyRequests) }},
	{name: "the hub refuses logins", weight: 1, take: func(s *step) { s.refuseAtHub(http.StatusUnauthorized) }},
	{name: "the hub has an outage with 404", weight: 2, take: func(s *step) { s.refuseAtHub(http.StatusNotFound) }},
	{name: "the hub replaces a digest", weight: 2, take: (*step).replaceAtHub},
}

// habit is how the hub answers other registries. Its goroutines use it out of turn.
type habit struct {
	// status refuses their requests, unless it is 0. With a rate limit, one request passes in each second.
	status, lastSecond atomic.Int64
}

// withHabit is the hub's front door. The clients' host, from which its owner pushes, always passes.
func (w *world) withHabit(next http.Handler) http.Handler {
	owner := w.clients.ip.String() + ":"
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		status := int(w.habit.status.Load())
		second := time.Now().Unix()
		switch {
		case status == 0, strings.HasPrefix(r.RemoteAddr, owner), !strings.HasPrefix(r.URL.Path, "/v2/"):
		case status == http.StatusNotFound && r.URL.Path == "/v2/":
		case status == http.StatusTooManyRequests && w.habit.lastSecond.Swap(second) != second:
		default:
			out.Header().Set("Retry-After", "5")
			out.Header().Set("Www-Authenticate", `Basic realm="hub"`)
			http.Error(out, http.StatusText(status), status)
			return
		}
		next.ServeHTTP(out, r)
	})
}

// refuseAtHub begins while an honest release waits for its minimum age.
func (s *step) refuseAtHub(status int64) {
	s.beginAging()
	s.tell("a release: %s", told(s.updateTool()))
	s.getAged("latest")
	if s.faults >= maxFaults || !s.habit.status.CompareAndSwap(0, status) {
		return
	}
	s.last(fmt.Sprint("it answers ", status), nil, func() func() {
		return func() { s.habit.status.Store(0) }
	})
}

// replaceAtHub moves a tag forward and deletes its old digest, as Quay does.
func (s *step) replaceAtHub() {
	s.hubURL()
	hub := s.clientOf(s.node(s.hub), hubRepository, s.anonymous)
	tag := fmt.Sprint(s.IntN(hubTags))
	old, _, err := hub.getManifest(tag)
	if err == nil {
		err = hub.push(s.dice, tag, s.drawImage(s.dice))
	}
	if err == nil {
		err = hub.deleteManifest(old.digest)
	}
	s.tell("%s: %s", tag, told(err))
}

// checkWithdrawals fails while the primary calls an image withdrawn that the hub has, or whose tag has only moved forward.
func (s *step) checkWithdrawals() error {
	list, err := s.world.call(bySocket(s.node(s.primary)), upstreams.ListWithdrawn, upstreams.ListSightedInput{})
	for _, image := range list.Items {
		_, wasHijacked := s.hijacked[image.Digest]
		switch {
		case wasHijacked || len(image.Tags) == 0:
		case image.State == "never_served", s.unrepaired && strings.HasSuffix(image.Repository, hijackedRepository):
			continue // It came under a tag that has vanished with a hijacked image.
		default:
			return fmt.Errorf("%s@%s is listed as withdrawn, although its tag has only moved forward", image.Repository, short(image.Digest))
		}
		_, name, _ := strings.Cut(image.Repository, "library/")
		if _, _, err := s.clientOf(s.node(s.hub), "library/"+name, s.anonymous).getManifest(image.Digest); err == nil {
			return fmt.Errorf("%s@%s is listed as withdrawn and %s, although the hub has it", image.Repository, short(image.Digest), image.State)
		}
	}
	return err
}
