package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func (s *clockSite) logIn(subject string) {
	_, sum := NewSessionSecret()
	s.must(s.PutSession(s.t.Context(), &proto.Session{Sha256: sum, Subject: subject, ExpiresUnixMs: s.now.Add(time.Hour).UnixMilli()}))
}

func TestCorrectedClockKeepsTheOrderOfTags(t *testing.T) {
	s := openClockSite(t, outagesLevel)
	s.push("g")
	s.now = s.now.Add(30 * wholeDay)
	s.push("f")
	s.push("e")
	s.CountPull("", "app", "e", digestOf("e"))
	s.must(s.FlushPulls(t.Context()))
	s.now = s.now.Add(-30 * wholeDay)
	s.push("d") // The state's clock is still ahead.
	s.push("c")
	s.serve(time.Second)
	s.expire() // There is room for only one tag, since the clock stands still.
	s.push("b")
	s.expire()
	s.push("a")
	found, err := s.Inventory(t.Context(), "app")
	s.must(err)
	later := s.now.Add(time.Millisecond)
	for _, tag := range found.Tags {
		if !tag.Pushed.Before(later) {
			t.Errorf("tag %s is dated %s, not before %s", tag.Name, tag.Pushed, later)
		}
		later = tag.Pushed
	}
	if slices.ContainsFunc(found.Images, func(image ImageFacts) bool { return image.Pushed.After(s.now) }) {
		t.Errorf("images are dated ahead: %v", found.Images)
	}
	if progress, err := s.Store.readLocal(view.redating); err != nil || progress != nil {
		t.Errorf("the search is at %v: %v", progress, err)
	}
	checkInvariants(t, s.machine)
}

func TestCorrectedClockHealsAccess(t *testing.T) {
	s := openClockSite(t, outagesLevel)
	s.now = s.now.Add(30 * wholeDay)
	s.logIn("during")
	s.must(s.renewTokenKey(t.Context()))
	s.must(s.submit(t.Context(), &proto.PutProject{Project: &proto.Project{Name: "team"}}))
	_, err := s.EndLogins(t.Context(), "bob")
	s.must(err)
	s.now = s.now.Add(-30 * wholeDay)
	s.logIn("after")
	s.serve(time.Second)
	s.expire()
	for subject, want := range map[string]int{"during": 0, "after": 1} {
		if sessions, err := s.Sessions(t.Context(), subject); err != nil || len(sessions) != want {
			t.Errorf("%s has the sessions %v: %v", subject, sessions, err)
		}
	}
	if ended, err := s.LocalEndedLogins("bob"); err != nil || !ended.Last.Equal(s.now) {
		t.Errorf("logins were ended at %s: %v", ended.Last, err)
	}
	if err := s.renewTokenKey(t.Context()); err != nil || len(s.TokenKeys()) != 2 {
		t.Errorf("the key from the future has no successor: %v", err)
	}
	if found, err := s.Inventory(t.Context(), "team/app"); err != nil || found.Project.GetUpdatedUnixMs() != s.now.UnixMilli() {
		t.Errorf("the project is dated ahead: %v", err)
	}
	checkInvariants(t, s.machine)
}

func TestCorrectedClockVoidsEarlierCutoffs(t *testing.T) {
	s := openClockSite(t, outagesLevel)
	s.now = s.now.Add(30 * wholeDay)
	s.serve(time.Hour)
	stale := s.expireNow()
	s.now = s.now.Add(-30 * wholeDay)
	s.serve(time.Second)
	pushBlob(t, s.Store, "app", "layer", "n1")
	if dropped, err := s.expireBefore(t.Context(), stale, 1); err != nil || dropped > 0 {
		t.Errorf("%d records were dropped: %v", dropped, err)
	}
}
