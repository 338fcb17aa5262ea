package edgehub

import (
	"context"
	"strings"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

func states(list edges.EdgeList) string {
	var lines []string
	for _, edge := range list.Items {
		lines = append(lines, edge.Name+" "+edge.State)
	}
	return strings.Join(lines, ", ")
}

func TestPresence(t *testing.T) {
	failing := edgewire.Report{Warming: []edgewire.Progress{{ID: "1", Problem: "no room"}}}
	for _, test := range []struct {
		name         string
		afterReport  func(*fixture)
		listed, note string
	}{
		{"silent for one held report", func(*fixture) { time.Sleep(time.Minute) }, "e1 online", ""},
		{"silent for longer", func(*fixture) { time.Sleep(71 * time.Second) }, "e1 away", "group ship has lost touch with 1 of 1 edges"},
		{"silent for an hour", func(*fixture) { time.Sleep(62 * time.Minute) }, "", ""},
		{"hung up", func(f *fixture) {
			ctx, cancel := context.WithTimeout(f.Context(), time.Second)
			defer cancel()
			f.post(ctx, f.e1.Pass, edgewire.PathReport, edgewire.Report{Orders: f.orders().Version})
			time.Sleep(6 * time.Second)
		}, "e1 away", "group ship has lost touch with 1 of 1 edges"},
		{"stopped", func(f *fixture) { f.report(f.e1, edgewire.Report{Stopping: true}, accepted) }, "e1 stopped", ""},
		{"warming fails", func(f *fixture) { f.report(f.e1, failing, accepted) }, "e1 online", "warming fails on 1 of 1 edges of group ship"},
		{"removed", func(f *fixture) { f.remove("e1") }, "", ""},
		{"another group takes the name", func(f *fixture) {
			f.removeGroup()
			f.newToken()
		}, "", ""},
	} {
		run(t, test.name, func(f *fixture) {
			f.runHub()
			f.orders()
			test.afterReport(f)
			f.equal("listed", states(f.hub.All(f.Context(), edges.Query{})), test.listed)
			_, notes, err := f.hub.Problems(f.Context())
			f.Must(err)
			note, _, _ := strings.Cut(strings.Join(notes, "\n"), ":")
			f.equal("the status", note, test.note)
		})
	}
	run(t, "pages", func(f *fixture) {
		for _, name := range []string{"c", "a", "b"} {
			f.report(f.enroll(name, accepted), edgewire.Report{}, accepted)
		}
		f.report(f.e1, edgewire.Report{Zone: strings.Repeat("z", maxReportText+1)}, "invalid")
		first := f.hub.Page(f.Context(), edges.Query{Limit: 2})
		f.equal("the first page", states(first), "a online, b online")
		f.equal("the second page", states(f.hub.Page(f.Context(), edges.Query{Limit: 2, After: first.Next})), "c online")
	})
}

func TestEdgeConfirmsByFollowingTheNewestOrders(t *testing.T) {
	run(t, "it has just been cut off", func(f *fixture) {
		f.runHub()
		follow := func() { f.report(f.e1, edgewire.Report{Orders: f.orders().Version, Prompt: true}, accepted) }
		unconfirmed := func() string { return strings.Join(f.hub.Unconfirmed(f.Context()), " ") }
		follow()
		group := pb.CloneOf(f.Store.LocalEdgeGroup("ship"))
		group.OfflineMs, group.Open = 60_000, []string{"base/**"}
		f.Must(f.Store.PutEdgeGroup(f.Context(), group))
		f.equal("before its next report", unconfirmed(), "ship/e1")
		follow()
		f.equal("after it", unconfirmed(), "")
	})
}
