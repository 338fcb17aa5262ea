package edgehub

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

func TestWhoIsAccepted(t *testing.T) {
	const (
		gone     = edgewire.CodeRemoved
		unknown  = edgewire.CodeUnknown
		badToken = edgewire.CodeToken
	)
	for _, test := range []struct {
		name                string
		change              func(*fixture)
		pull, renew, enroll string
	}{
		{"another edge is removed", func(f *fixture) { f.remove("e2") }, accepted, accepted, accepted},
		{"the edge is removed", func(f *fixture) { f.remove("e1") }, gone, gone, gone},
		{"the edges of its token are removed", func(f *fixture) { f.remove("") }, gone, gone, gone},
		{"a later token brings the name back", func(f *fixture) {
			f.remove("e1")
			f.newToken()
		}, gone, gone, accepted},
		{"the token is revoked", func(f *fixture) { f.edit(func(g *proto.EdgeGroup) { g.Tokens = nil }) }, accepted, accepted, badToken},
		{"the token expires", func(*fixture) { time.Sleep(89 * day) }, accepted, accepted, badToken},
		{"the pass expires", func(*fixture) { time.Sleep(91 * day) }, unknown, unknown, badToken},
		{"the key is replaced twice while the edge is off", func(f *fixture) {
			f.edit(f.Store.RotateEdgeKey)
			f.edit(f.Store.RotateEdgeKey)
			time.Sleep(29 * day)
		}, accepted, accepted, accepted},
		{"a new key brings no removed edge back", func(f *fixture) {
			f.remove("e1")
			f.edit(f.Store.RotateEdgeKey)
		}, gone, gone, gone},
		{"the key is revoked", func(f *fixture) { f.edit(f.Store.ResetEdgeKey) }, unknown, unknown, badToken},
		{"the group is removed", (*fixture).removeGroup, unknown, unknown, badToken},
		{"another group takes the name", func(f *fixture) {
			f.removeGroup()
			f.newToken()
		}, unknown, unknown, accepted},
		{"a proxy drops the pass", func(f *fixture) { f.e1.Pass = "" }, "denied", "denied", accepted},
		{"no quorum", (*fixture).loseQuorum, accepted, unavailable, unavailable},
		{"a node without quorum ends no edge", func(f *fixture) {
			f.remove("e1")
			f.loseQuorum()
		}, unavailable, unavailable, unavailable},
	} {
		run(t, test.name, func(f *fixture) {
			f.caller(f.e1)
			test.change(f)
			commands := f.Registry.Log.Count()
			_, err := f.hub.Identify(f.Context(), f.e1.Pass)
			f.equal("a pull with a cached pass", codeOf(err), test.pull)
			_, err = New(f.hub.cfg).Identify(f.Context(), f.e1.Pass)
			f.equal("a pull at another node", codeOf(err), test.pull)
			f.call[edgewire.Credentials](f.e1.Pass, edgewire.PathRenew, f.enrollment("e1"), test.renew)
			f.enroll("e1", test.enroll)
			f.equal("commands in the log", f.Registry.Log.Count(), commands)
		})
	}
}

func TestEnrollment(t *testing.T) {
	run(t, "the name is checked", func(f *fixture) { f.enroll("rack/e1", "invalid") })
	run(t, "only refusals are throttled", func(f *fixture) {
		wrong := edgewire.Enrollment{Name: "e2", Token: "mistyped"}
		for range refusalBurst {
			f.call[any]("", edgewire.PathEnroll, wrong, edgewire.CodeToken)
		}
		f.call[any]("", edgewire.PathEnroll, wrong, "too_many_requests")
		f.enroll("e2", accepted)
	})
	run(t, "a renewal extends the pass for the same key", func(f *fixture) {
		time.Sleep(89 * day)
		f.call[any](f.e1.Pass, edgewire.PathRenew, f.enrollment("e2"), "invalid")
		renewed := f.call[edgewire.Credentials](f.e1.Pass, edgewire.PathRenew, f.enrollment("e1"), accepted)
		time.Sleep(89 * day)
		f.equal("the edge", f.caller(renewed).Edge, f.e1.Edge)
	})
}

func TestGrants(t *testing.T) {
	for _, test := range []struct {
		name string
		size uint64
		life time.Duration
	}{
		{"a small blob", 5, 10 * time.Minute},
		{"an hour on a slow link", 3600 * slowestRate, 70 * time.Minute},
		{"a huge blob", 1 << 40, day},
	} {
		run(t, test.name, func(f *fixture) {
			digest := f.Blob(app, "", "layer").Digest.String()
			grant, err := f.caller(f.e1).Grant(app, digest, test.size)
			f.Must(err)
			redeem := func(edge edgewire.Credentials) error {
				_, err := f.hub.Granted(f.Context(), f.caller(edge), grant)
				return err
			}
			time.Sleep(test.life - time.Second)
			f.equal("its own edge", codeOf(redeem(f.e1)), accepted)
			f.equal("another edge", codeOf(redeem(f.enroll("e2", accepted))), "denied")
			f.Blob(app, "", "another layer")
			f.Must(f.Store.DeleteBlob(f.Context(), app, digest))
			f.equal("a deleted blob is unknown", errors.Is(redeem(f.e1), metadata.ErrBlobUnknown), true)
			time.Sleep(2 * time.Second)
			f.equal("after its end", codeOf(redeem(f.e1)), "denied")
		})
	}
}

func TestOpenRepositories(t *testing.T) {
	run(t, "a pattern must name a private project", func(f *fixture) {
		f.Must(f.Store.RestoreProject(f.Context(), &proto.Project{Name: "apps", Visibility: proto.Visibility_VISIBILITY_PRIVATE}))
		f.equal("apps/** opens the project", f.caller(f.e1).Opens(app), true)
		f.equal("apps/** opens others", f.caller(f.e1).Opens("base/os"), false)
		f.edit(func(g *proto.EdgeGroup) { g.Open = []string{"**"} })
		f.equal("** opens the project", f.caller(f.e1).Opens(app), false)
		f.equal("** opens others", f.caller(f.e1).Opens("base/os"), true)
	})
}
