package metadata

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestWhatAStandbyAdmitsToLack(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, _ := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }})
	noError(t, s.InitCluster(t.Context(), "standby"))
	joinNodes(t, s, "a")
	record, err := encode(&proto.Repository{CreatedUnixMs: now.Add(-10 * time.Minute).UnixMilli()})
	noError(t, err)
	cached := []*proto.FollowedRecord{{Key: &proto.FollowedKey{Kind: string(bucketRepositories), Key: keyOf("hub/cached")}, Value: record}}
	for name, test := range map[string]struct {
		progress                            *proto.StandbyProgress
		lag                                 time.Duration
		doubtsNew, doubtsCached, incomplete bool
	}{
		"following":   {&proto.StandbyProgress{SeenIndex: 9, CompleteIndex: 9}, time.Second, false, false, false},
		"busy":        {&proto.StandbyProgress{SeenIndex: 9, CompleteIndex: 8}, 30 * time.Second, false, false, false},
		"cut off":     {&proto.StandbyProgress{SeenIndex: 9, CompleteIndex: 8, Problem: "no route"}, time.Second, true, false, false},
		"silent":      {&proto.StandbyProgress{SeenIndex: 9, CompleteIndex: 9}, time.Hour, true, false, false},
		"resync":      {&proto.StandbyProgress{SeenIndex: 9, CompleteIndex: 8, Comparing: true}, 30 * time.Second, true, false, false},
		"long resync": {&proto.StandbyProgress{SeenIndex: 9, CompleteIndex: 8, Comparing: true}, time.Hour, true, true, true},
		"first copy":  {&proto.StandbyProgress{SeenIndex: 9}, 0, true, true, true},
	} {
		site := &proto.Site{Revision: s.LocalSite().GetRevision(), Role: proto.SiteRole_SITE_ROLE_STANDBY}
		noError(t, s.PutSite(t.Context(), &proto.PutSite{Site: site, BeginsAnew: true}))
		test.progress.CompleteUnixMs = now.Add(-test.lag).UnixMilli()
		noError(t, s.Adopt(t.Context(), &proto.AdoptRecords{SiteRevision: s.LocalSite().GetRevision(), Records: cached, Progress: test.progress}))
		for repository, want := range map[string]bool{"hub/new": test.doubtsNew, "hub/cached": test.doubtsCached} {
			why, err := s.LocalShortNameDoubt(repository)
			noError(t, err)
			expect(t, name+": doubts "+repository, why != "", want)
		}
		incomplete, err := ArchiveOf(s.machine).IsIncomplete()
		noError(t, err)
		expect(t, name+": is incomplete", incomplete, test.incomplete)
	}
}
