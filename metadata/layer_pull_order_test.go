package metadata

import "testing"

func TestOlderPullsGetTheirOrder(t *testing.T) {
	s, _ := openWithProjects(t)
	expectOrder := func(want bool) {
		t.Helper()
		if has, err := s.HasPullOrder(); err != nil || has != want {
			t.Errorf("the order is there: %t, %v", has, err)
		}
	}
	pull := func(tag string) {
		put := putOf("app", tag, tag)
		noError(t, s.PutManifest(t.Context(), put))
		s.CountPull("", "app", tag, put.GetManifest().GetDigest())
		noError(t, s.FlushPulls(t.Context()))
	}
	pull("once")
	pull("twice")
	noError(t, s.RaiseLevel(t.Context(), pullOrderLevel, nil))
	pull("twice")
	expectOrder(false)
	_, err := s.ExpireAll(t.Context())
	noError(t, err)
	expectOrder(true)
	checkInvariants(t, s.machine)
}
