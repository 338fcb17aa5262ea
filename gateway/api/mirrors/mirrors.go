// Package mirrors is the part of the API that manages mirrors. It is for operators alone: a mirror has all rights in this cluster.
package mirrors

import (
	"context"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail api.Trail

type routes struct {
	*mirror.Mirrors
	api *api.API
}

// Named has a request name a mirror.
type Named struct {
	Name string `path:"name" maxLength:"64"`
}

// The routes about mirrors.
var (
	ListMirrors = api.Op[api.Page, api.List[Mirror]]{ID: "listMirrors", Method: "GET", Path: "/mirrors", Needs: api.NeedsOperate,
		Summary: "All mirrors, by name."}
	AddMirror = api.Op[api.Body[NewMirror], Mirror]{ID: "addMirror", Method: "POST", Path: "/mirrors", Needs: api.NeedsOperate,
		On: api.Unrestricted("repositories"), Audit: "mirror add", Summary: "Add a mirror, which runs at once."}
	GetMirror = api.Op[Named, Mirror]{ID: "getMirror", Method: "GET", Path: "/mirrors/{name}", Needs: api.NeedsOperate,
		Summary: "A mirror, with its current and its last run."}
	ChangeMirror = api.Op[ChangeMirrorInput, Mirror]{ID: "changeMirror", Method: "PATCH", Path: "/mirrors/{name}", Needs: api.NeedsOperate,
		On: api.Unrestricted("repositories"), Audit: "mirror change", Summary: "Change the given settings of a mirror, and run it."}
	RemoveMirror = api.Op[Named, api.None]{ID: "removeMirror", Method: "DELETE", Path: "/mirrors/{name}", Needs: api.NeedsOperate,
		Audit: "mirror remove", Summary: "Remove a mirror. What it has copied stays."}
	RunMirror = api.Op[RunMirrorInput, Mirror]{ID: "runMirror", Method: "POST", Path: "/mirrors/{name}/run", Needs: api.NeedsOperate,
		Audit: "mirror run", Summary: "Start a run now. It has ended once last.revision reaches the answer's revision."}
	CheckMirror = api.Op[Named, diagnosis.Diagnosis]{ID: "checkMirror", Method: "POST", Path: "/mirrors/{name}/check",
		Needs: api.NeedsOperate, Audit: api.NoAudit, Summary: "Try each step at the other registry, and copy nothing."}
	PauseMirror = api.Op[Named, Mirror]{ID: "pauseMirror", Method: "POST", Path: "/mirrors/{name}/pause", Needs: api.NeedsOperate,
		Audit: "mirror pause", Summary: "Copy and delete nothing for now."}
	ResumeMirror = api.Op[Named, Mirror]{ID: "resumeMirror", Method: "POST", Path: "/mirrors/{name}/resume", Needs: api.NeedsOperate,
		Audit: "mirror resume", Summary: "End a pause."}
)

// ChangeMirrorInput is the input of ChangeMirror.
type ChangeMirrorInput struct {
	Named
	Body MirrorSettings
}

// Register adds the routes to the API.
func Register(a *api.API, mirrors *mirror.Mirrors, trail Trail) {
	r := &routes{mirrors, a}
	g := api.Group{API: a, Trail: trail}
	ListMirrors.Handle(g, r.list)
	AddMirror.HandlePointer(g, r.add)
	GetMirror.HandlePointer(g, r.show)
	ChangeMirror.HandlePointer(g, r.change)
	RemoveMirror.Handle(g, r.remove)
	RunMirror.HandlePointer(g, r.run)
	CheckMirror.HandlePointer(g, r.check)
	PauseMirror.HandlePointer(g, r.setPaused("pause", true))
	ResumeMirror.HandlePointer(g, r.setPaused("resume", false))
}

// find returns a copy of a mirror, without the confirmation of its revision.
func (r *routes) find(ctx context.Context, name string) (*proto.Mirror, error) {
	m, err := r.Store.Mirror(ctx, name)
	if err != nil {
		return nil, err
	}
	if m == nil {
		return nil, &api.Error{Status: http.StatusNotFound, Code: "mirror_unknown", Message: "there is no mirror " + name + ": see the list of mirrors"}
	}
	m.Confirmed = ""
	return m, nil
}

// put saves a mirror, and records who did.
func (r *routes) put(ctx context.Context, verb string, m *proto.Mirror, change string) (*Mirror, error) {
	err := r.Store.PutMirror(ctx, &proto.PutMirror{Mirror: m})
	api.RecordAs(ctx, "mirror "+verb, m.GetName(), change, err)
	if err != nil {
		return nil, err
	}
	shown, err := r.show(ctx, &Named{m.GetName()})
	if err == nil && shown.To != "" { // The other kind has the names of another registry.
		shown.Warnings = r.api.DoubtPatterns(ctx, r.Store, m.GetRepositories()...)
	}
	return shown, err
}

func (r *routes) setPaused(verb string, paused bool) func(context.Context, *Named) (*Mirror, error) {
	return func(ctx context.Context, in *Named) (*Mirror, error) {
		m, err := r.find(ctx, in.Name)
		if err != nil {
			return nil, err
		}
		if err := mirror.CheckPassword(m); err != nil && !paused {
			return nil, api.Invalid("%v", err)
		}
		m.Paused = paused
		return r.put(ctx, verb, m, "")
	}
}

// RunMirrorInput is the input of RunMirror.
type RunMirrorInput struct {
	Name    string `path:"name" maxLength:"64"`
	Confirm string `query:"confirm" doc:"The id of the hold that this run may pass."`
}

func (r *routes) run(ctx context.Context, in *RunMirrorInput) (*Mirror, error) {
	m, err := r.find(ctx, in.Name)
	if err == nil && mirror.Rests(r.Store, m) {
		err = r.Store.RequireTakesImages(ctx)
	}
	if err != nil {
		return nil, err
	}
	switch progress, err := r.Store.MirrorProgress(m); {
	case err != nil:
		return nil, err
	case m.GetPaused():
		return nil, &api.Error{Status: http.StatusConflict, Code: "mirror_paused", Message: "mirror " + in.Name + " is paused: resume it first"}
	case in.Confirm == "":
		return r.put(ctx, "run", m, "")
	case in.Confirm != progress.GetHold().GetId():
		return nil, &api.Error{Status: http.StatusConflict, Code: "changed", Message: "mirror " + in.Name + " does not wait for this confirmation: look at it again"}
	default:
		m.Confirmed = in.Confirm
		return r.put(ctx, "confirm", m, progress.GetHold().GetReason())
	}
}

func (r *routes) check(ctx context.Context, in *Named) (*diagnosis.Diagnosis, error) {
	m, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, diagnosis.Timeout)
	defer cancel()
	found, err := r.Diagnose(ctx, m)
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	return found, nil
}

func (r *routes) remove(ctx context.Context, in *Named) (struct{}, error) {
	m, err := r.find(ctx, in.Name)
	if err == nil {
		err = r.Store.DeleteMirror(ctx, m)
		api.Record(ctx, in.Name, "", err)
	}
	return struct{}{}, err
}
