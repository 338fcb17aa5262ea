package webhook

import (
	"testing"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

func (f *fixture) become(site *proto.Site) {
	site.Revision = f.Store.LocalSite().GetRevision()
	f.must(f.Store.PutSite(f.t.Context(), &proto.PutSite{Site: site, BeginsAnew: true}))
}

// resumeAtPrimary brings the resumed webhook to a standby, with a push of the primary.
func (e *endpoint) resumeAtPrimary() {
	hook := e.hook()
	hook.Paused = false
	hook.Revision++
	value, err := pb.Marshal(hook)
	e.must(err)
	e.must(e.Store.Adopt(e.t.Context(), &proto.AdoptRecords{
		SiteRevision: e.Store.LocalSite().GetRevision(), Progress: &proto.StandbyProgress{},
		Records: []*proto.FollowedRecord{{Key: &proto.FollowedKey{Kind: "webhooks", Key: []byte(e.name)}, Value: value}},
		Trail:   []*proto.Change{{Action: proto.ChangeAction_CHANGE_ACTION_TAG_MOVED, Repository: "app", Tag: "there"}},
	}))
}

func TestOwedEventsSurviveAPlannedSwitch(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci", Paused: true})
	f.push("app", "owed")
	f.become(&proto.Site{Role: proto.SiteRole_SITE_ROLE_STANDBY, Yielded: true})
	e.resumeAtPrimary()
	f.become(&proto.Site{})
	f.push("app", "back")
	f.lead()
	e.expect(200, "push app:owed", "push app:back")
}

func TestOwedEventsOfAFencedSiteCountAsDropped(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci", Paused: true})
	f.push("app", "owed") // a repository, a manifest and a tag
	idle := f.add(&proto.Webhook{Name: "idle", Paused: true})
	check := func(when string) {
		for one, want := range map[*endpoint]uint64{e: 3, idle: 0} {
			r, err := f.Report(one.hook(), 0)
			if err != nil || r.GetDropped() != want || r.Waiting != 0 {
				t.Errorf("%s, %s has dropped %d and waits for %d, want %d and 0: %v", when, one.name, r.GetDropped(), r.Waiting, want, err)
			}
		}
	}
	f.become(&proto.Site{Role: proto.SiteRole_SITE_ROLE_FENCED})
	check("at the fenced site")
	f.become(&proto.Site{Role: proto.SiteRole_SITE_ROLE_STANDBY})
	e.resumeAtPrimary()
	f.become(&proto.Site{})
	check("after failing back")
	f.push("app", "back")
	f.lead()
	e.expect(200, "push app:back")
}
