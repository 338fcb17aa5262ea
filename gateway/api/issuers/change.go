package issuers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func (r routes) add(ctx context.Context, in *struct{ Body NewIssuer }) (Issuer, error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return Issuer{}, err
	}
	if r.store.LocalIssuer(in.Body.Name) != nil {
		message := "there is an issuer " + in.Body.Name + " already: change it, or choose another name"
		return Issuer{}, &api.Error{Status: http.StatusConflict, Code: "name_taken", Message: message}
	}
	return r.put(ctx, in.Body.Name, in.Body.IssuerSettings, nil)
}

func (r routes) change(ctx context.Context, in *ChangeIssuerInput) (Issuer, error) {
	old, err := r.find(ctx, in.Name)
	if err != nil {
		return Issuer{}, err
	}
	if old.GetUrl() == "" && reflect.ValueOf(in.Body).IsZero() {
		return Issuer{}, api.Invalid("issuer %s has fixed keys, so there are none to fetch: give it new keys, or a URL", in.Name)
	}
	return r.put(ctx, in.Name, in.Body.Over(SettingsOf(old)), old)
}

func (r routes) put(ctx context.Context, name string, settings IssuerSettings, old *proto.Issuer) (Issuer, error) {
	next, err := settings.Record(name, old)
	if err == nil {
		err = r.keeper.Check(next)
	}
	if err != nil {
		return Issuer{}, api.Invalid("%v", err)
	}
	if err := r.store.Precheck(&proto.Command{Body: &proto.Command_PutIssuer{PutIssuer: &proto.PutIssuer{Issuer: next}}}); err != nil {
		return Issuer{}, metadata.ReasonOnly(err)
	}
	if needsFetch(old, next) {
		if next.Keys, err = r.keeper.Fetch(ctx, next); err != nil {
			return Issuer{}, api.Invalid("the keys of issuer %s can't be fetched, so nothing was saved: %v", name, err)
		}
	}
	if !pb.Equal(old, next) {
		err = r.store.PutIssuer(ctx, next)
	}
	shown := r.show(next)
	api.Record(ctx, name, audited(shown), err)
	return shown, metadata.ReasonOnly(err)
}

// needsFetch is false for a change of the terms alone, which must work while the issuer is away.
func needsFetch(old, next *proto.Issuer) bool {
	sameSource := old.GetUrl() == next.GetUrl() && old.GetCa() == next.GetCa() && old.GetToken() == next.GetToken()
	return next.GetUrl() != "" && (!sameSource || pb.Equal(old, next))
}

// audited says for the audit log whom the cluster trusts.
func audited(i Issuer) string {
	return fmt.Sprintf("%s; audience %s; requires %v; keys %v from %s", i.Kind, i.Audience, i.Require, i.KeyIDs, cmp.Or(i.URL, "the operator"))
}

func (r routes) remove(ctx context.Context, in *NamedIssuer) (Issuer, error) {
	old, err := r.find(ctx, in.Name)
	if err != nil {
		return Issuer{}, err
	}
	shown := r.show(old)
	err = r.store.DeleteIssuer(ctx, old)
	api.Record(ctx, in.Name, audited(shown), err)
	if err == nil {
		shown.Warnings = r.api.Unconfirmed(ctx)
	}
	return shown, err
}
