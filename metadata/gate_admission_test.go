package metadata

import (
	"testing"
	"time"
)

func TestFirstPusherLastsAnHour(t *testing.T) {
	t.Parallel()
	now := time.UnixMilli(1_000_000)
	s, _ := openStore(t, StoreConfig{Now: func() time.Time { return now }})
	raiseTo(t, s, GatesLevel)
	for _, push := range []struct{ account, content string }{{"robot:ci", "m"}, {"robot:other", "m"}, {"robot:other", "n"}} {
		if err := s.PutManifest(WithAccount(t.Context(), push.account), putOf("app", push.content, push.content)); err != nil {
			t.Fatal(err)
		}
		now = now.Add(time.Minute)
	}
	manifest, err := s.Manifest(t.Context(), "app", digestOf("m"))
	if err != nil {
		t.Fatal(err)
	}
	for after, want := range map[time.Duration]string{time.Hour - time.Second: "robot:ci", time.Hour: ""} {
		now = time.UnixMilli(manifest.GetCreatedUnixMs()).Add(after)
		if got, err := s.LocalFirstPusher("app", manifest); got != want || err != nil {
			t.Errorf("after %s it is %q, want %q: %v", after, got, want, err)
		}
	}
}
