package edgehub

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

func TestNewKey(t *testing.T) {
	run(t, "an edge moves to it, and its grants go on", func(f *fixture) {
		running := f.caller(f.e1)
		grant, err := running.Grant(app, f.Blob(app, "", "layer").Digest.String(), 5)
		f.Must(err)
		time.Sleep(time.Minute)
		f.edit(f.Store.RotateEdgeKey)
		f.equal("the key's time", f.Store.LocalEdgeGroup(ship).GetKeyCreatedUnixMs(), time.Now().UnixMilli())
		f.equal("a stream goes on", f.hub.StillAdmits(running), true)
		f.equal("the edge has a retired key", f.caller(f.e1).HasRetiredKey(), true)
		f.equal("it is told to renew", f.orders().Issuer != f.e1.Issuer, true)
		renewed := f.call[edgewire.Credentials](f.e1.Pass, edgewire.PathRenew, f.enrollment("e1"), accepted)
		f.equal("the issuer", renewed.Issuer, f.orders().Issuer)
		_, err = f.hub.Granted(f.Context(), f.caller(renewed), grant)
		f.Must(err)
	})
	for name, end := range map[string]func(*fixture){
		"a revoked key signs nothing":  func(f *fixture) { f.edit(f.Store.ResetEdgeKey) },
		"an expired key signs nothing": func(*fixture) { time.Sleep(91 * day) },
	} {
		run(t, name, func(f *fixture) {
			old := f.caller(f.e1).Authority
			until := time.Now().Add(365 * day)
			lasting, err := old.Issue(f.e1.Edge, f.enrollment("e1").Request, until)
			f.Must(err)
			digest := f.Blob(app, "", "layer").Digest.String()
			grant, err := old.Sign(edgewire.PurposeGrant, edgewire.Grant{Edge: f.e1.Edge.ID, Repository: app, Digest: digest}, until)
			f.Must(err)
			f.edit(f.Store.RotateEdgeKey)
			running := f.caller(lasting)
			end(f)
			f.report(lasting, edgewire.Report{}, edgewire.CodeUnknown)
			f.equal("a stream goes on", f.hub.StillAdmits(running), false)
			_, err = f.hub.renew(f.Context(), running, f.enrollment("e1"))
			f.equal("a renewal that had begun", codeOf(err), edgewire.CodeUnknown)
			f.newToken()
			_, err = f.hub.Granted(f.Context(), f.caller(f.enroll("e1", accepted)), grant)
			f.equal("a grant", codeOf(err), "denied")
		})
	}
	run(t, "only an expired key makes room", func(f *fixture) {
		for range 32 {
			f.edit(f.Store.RotateEdgeKey)
		}
		err := f.Store.EditEdgeGroup(f.Context(), ship, func(g *proto.EdgeGroup) error {
			f.Store.RotateEdgeKey(g)
			return nil
		})
		f.equal("one more is refused", errors.Is(err, metadata.ErrInvalid), true)
		time.Sleep(91 * day)
		f.edit(f.Store.RotateEdgeKey)
	})
}
