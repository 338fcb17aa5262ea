package standby

import (
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/retention"
	"github.com/atollregistry/atoll/proto"
)

func TestPlannedSwitchAndBack(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		third := w.start("third", "third")
		third.Must(w.follow(third, "main", false))
		w.hosts.Delete("second")
		w.says(w.second.site.promote(w.Context(), false), "stays the primary")
		w.hosts.Store("second", w.second)
		w.main.Image("app", "v1")
		w.second.Must(w.second.site.promote(w.Context(), false))
		w.says(w.main.Store.DeleteTag(w.Context(), "app", "v1", nil), "https://second")
		w.second.Image("app", "v2")
		w.awaitEqual(w.second, w.main)
		w.says(third.own().Problem, "atoll standby follow https://second")
		third.Must(w.follow(third, "second", false))
		w.awaitEqual(w.second, third)
		w.main.Must(w.main.site.promote(w.Context(), false))
		w.awaitEqual(w.main, w.second)
		if !w.main.has("app", "v1") || !w.main.has("app", "v2") || w.second.Store.IsPrimary() {
			w.Error("an image is lost, or there are two primaries")
		}
	})
}

// cutSwitch has the primary hand over to a standby that lacks its last push.
func (w *world) cutSwitch() {
	w.pair()
	w.second.stop()
	w.main.Image("app", "last")
	site := w.second.Store.LocalSite()
	own := &proto.SitePartner{Cluster: "second", Url: "https://second", Token: w.token}
	_, err := w.second.site.askOnce(w.Context(), site.GetPartner(), &proto.SiteRequest{From: w.second.site.greeting(site), YieldTo: own})
	w.second.Must(err)
}

func TestSwitchThatIsEndedByForceFences(t *testing.T) {
	run(t, func(w *world) {
		w.cutSwitch()
		w.second.Must(w.second.site.promote(w.Context(), true))
		time.Sleep(time.Minute)
		w.says(w.main.status().OnlyHere, "app:last")
		w.says([]any{w.main.status().Role, w.main.has("app", "last")}, "[fenced true]")
	})
}

func TestSwitchEndsByItself(t *testing.T) {
	run(t, func(w *world) {
		w.cutSwitch()
		w.newLeader(w.second)
		w.within(3*time.Second, "the standby takes over", w.second.Store.IsPrimary)
		if !w.second.has("app", "last") {
			w.Error("the last write is lost")
		}
	})
}

func TestOldPrimaryReturns(t *testing.T) {
	run(t, func(w *world) {
		w.main.Image("app", "both")
		w.pair()
		w.hosts.Delete("main")
		w.main.Image("app", "late")
		w.main.Must(w.main.Store.RestoreProject(metadata.FromBackup(w.Context()), &proto.Project{Name: "app", Visibility: proto.Visibility_VISIBILITY_PRIVATE}))
		w.says(w.second.site.promote(w.Context(), false), "--force")
		w.second.Must(w.second.site.promote(w.Context(), true))
		w.second.Image("app", "new")
		w.says(w.follow(w.second, "second", false), "this cluster itself")
		w.hosts.Store("main", w.main)
		w.within(2*time.Second, "the old primary is fenced", func() bool { return !w.main.Store.IsPrimary() })
		w.followByForce()
		if only := w.main.status().OnlyHere; len(only) != 2 || only[0] != "project app" || !strings.Contains(only[1], "app:late@sha256:") {
			w.Errorf("only the old primary had %q", only)
		}
		w.main.Must(w.main.site.promote(w.Context(), false))
		w.awaitEqual(w.main, w.second)
		if w.main.has("app", "late") || w.main.inHistory("app") != 1 || w.second.inHistory("app") != 1 {
			w.Error("the image that only the old primary had is not in history")
		}
		w.says(w.second.Store.LocalPolicy().InPrivateProject("app"), "true")
		_, err := w.main.Store.RestoreTag(w.Context(), metadata.TagRestore{Repository: "app", Tag: "late"})
		w.main.Must(err)
	})
}

func TestNeverIntoEmptiness(t *testing.T) {
	for says, id := range map[string]string{"wiped": "other", "recovered": "other", "rolled back": "main"} {
		t.Run(says, func(t *testing.T) {
			run(t, func(w *world) {
				w.main.Image("app", "v1")
				w.pair()
				emptied := w.start("main", id)
				addToken := func() { emptied.Must(emptied.Store.PutStandbyToken(w.Context(), w.main.Store.LocalStandbyTokens()[0])) }
				if says != "wiped" {
					addToken()
				}
				for emptied.Store.LocalLogIndex() <= w.main.Store.LocalLogIndex() {
					emptied.Image("other", "v1")
				}
				time.Sleep(time.Minute)
				w.says(w.second.own().State, standbys.Stopped)
				w.says(w.second.own().Problem, says)
				if says == "wiped" {
					addToken()
					w.says(w.follow(w.second, "main", false), "--force")
				}
				if !w.second.has("app", "v1") {
					w.Fatal("the standby has lost its image")
				}
				w.second.Must(w.follow(w.second, "main", true))
				w.awaitEqual(emptied, w.second)
				if w.second.inHistory("app") != 1 {
					w.Error("history lacks the image")
				}
			})
		})
	}
}

func TestFollowRefuses(t *testing.T) {
	run(t, func(w *world) {
		w.main.site.Logins = true
		for says, in := range map[string]standbys.PrimaryToFollow{
			"has no TLS":       {URL: "http://main", Token: w.token},
			"without a login":  {URL: "https://a:b@main", Token: w.token},
			"no standby token": {URL: "https://main", Token: "x"},
			"does not know":    {URL: "https://main", Token: w.token + "A"},
			"too low":          {URL: "https://main", Token: w.token, BytesPerSecond: new(uint64(1))},
			"auth.enabled":     {URL: "https://main", Token: w.token},
		} {
			_, err := w.second.site.follow(w.Context(), in)
			w.says(err, says)
		}
	})
}

func TestNoSiteCollectsWhatTheOtherMayRun(t *testing.T) {
	run(t, func(w *world) {
		w.main.Must(w.main.Store.ChangeSettings(w.Context(), func(s *proto.Settings) { s.CollectUntaggedMs = new((48 * time.Hour).Milliseconds()) }))
		pinned := w.main.Manifest("app", v1.Manifest{}).Digest.String()
		afterCollection := func(c *cluster) error {
			_, err := retention.New(c.Store, zerolog.Nop()).CollectUnwanted(w.Context())
			c.Must(err)
			_, err = c.Store.Manifest(w.Context(), "app", pinned)
			return err
		}
		w.pair()
		w.second.stop()
		time.Sleep(49 * time.Hour)
		w.main.Must(afterCollection(w.main))
		w.second.Must(afterCollection(w.second))
		w.second.Must(w.second.site.promote(w.Context(), true))
		w.second.Must(w.second.Store.ChangeSettings(w.Context(), func(s *proto.Settings) { s.RetentionPaused = false }))
		w.second.Must(afterCollection(w.second))
		pinned = w.second.Manifest("app", v1.Manifest{ArtifactType: "stray"}).Digest.String()
		time.Sleep(49 * time.Hour)
		w.says(afterCollection(w.second), "manifest unknown")
	})
}

func TestFencingGoesOn(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		third := w.start("third", "third")
		third.Must(w.follow(third, "main", false))
		w.awaitEqual(w.main, third)
		w.hosts.Store("main", w.second)
		w.second.Must(w.second.site.promote(w.Context(), true))
		time.Sleep(5 * time.Second)
		w.hosts.Store("main", w.main)
		w.within(5*time.Second, "a moved name has not ended it", func() bool { return !w.main.Store.IsPrimary() })
		third.Must(third.site.promote(w.Context(), true))
		w.within(5*time.Second, "the later promotion wins", func() bool { return !w.second.Store.IsPrimary() && third.Store.IsPrimary() })
		w.main.Must(w.main.site.promote(w.Context(), true))
		w.within(2*remindEvery, "a fenced site fences in turn", func() bool { return !third.Store.IsPrimary() })
	})
}

func TestNoSwitchJustAfterALargePush(t *testing.T) {
	run(t, func(w *world) {
		request := &proto.SiteRequest{
			From:   &proto.SiteGreeting{BytesPerSecond: 100},
			Report: &proto.StandbyReport{Progress: &proto.StandbyProgress{CompleteIndex: w.main.Store.LocalLogIndex()}},
		}
		w.main.Image("app", "small")
		w.main.Must(w.main.site.checkRest(w.Context(), request))
		w.main.Blob("app", "", strings.Repeat("x", 1000))
		w.says(w.main.site.checkRest(w.Context(), request), "stays the primary")
	})
}

func TestPrimaryRolledBackToBeforeTheSwitch(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.second.Must(w.second.site.promote(w.Context(), false))
		w.main.stop()
		earlier := w.start("main", "main")
		earlier.Must(earlier.Store.PutStandbyToken(w.Context(), w.main.Store.LocalStandbyTokens()[0]))
		earlier.Image("app", "only")
		w.within(2*remindEvery, "it is fenced", func() bool { return !earlier.Store.IsPrimary() })
		w.says(w.follow(earlier, "second", false), "app:only")
	})
}

func TestStandbyThatIsAheadNeedsForce(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.second.stop()
		third := w.start("third", "third")
		third.Must(w.follow(third, "main", false))
		w.main.Ban(w.main.Image("app", "v1"))
		w.awaitEqual(w.main, third)
		w.second.Must(w.second.site.promote(w.Context(), true))
		w.says(w.follow(third, "second", false), "never got 2 of")
	})
}
