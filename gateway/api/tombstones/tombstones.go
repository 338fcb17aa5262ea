// Package tombstones has the routes by which operators see what was taken away, and let it come back.
package tombstones

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Tombstone says that something was taken away, so that no file, import, mirror, cache or restore brings it back.
type Tombstone struct {
	Kind    string    `json:"kind" enum:"image,name,account,secret,password"`
	Name    string    `json:"name" doc:"Like shop/web@sha256:HEX, shop/web or user:ann. A secret or a password has its account's name."`
	Created time.Time `json:"created"`
	By      string    `json:"by,omitempty"`
}

// Choice names some tombstones.
type Choice struct {
	Kind string `query:"kind" enum:"image,name,account,secret,password" doc:"By default, the kind follows from the name."`
	Name string `query:"name" maxLength:"512" doc:"An image with its digest, a repository, a pattern like shop/**, or an account like user:ann."`
}

// ListInput is the input of List. Without a kind, it has all kinds that fit the name.
type ListInput struct {
	api.Page
	Choice
}

// Lifted says how many tombstones are gone.
type Lifted struct {
	Kind  string `json:"kind"`
	Count int    `json:"count"`
}

// The routes about tombstones.
var (
	List = api.Op[ListInput, api.List[Tombstone]]{ID: "listTombstones", Method: "GET", Path: "/tombstones", Needs: api.NeedsOperate,
		Summary: "The images, names, accounts, secrets and passwords that were taken away, by kind."}
	Lift = api.Op[Choice, Lifted]{ID: "liftTombstones", Method: "DELETE", Path: "/tombstones", Needs: api.NeedsOperate,
		Audit: "tombstone lift", Summary: "Let something come back that was taken away. That of a name releases it to the default upstream."}
)

// Register adds the routes to the API.
func Register(g api.Group) {
	List.Handle(g, func(ctx context.Context, in *ListInput) (api.List[Tombstone], error) { return list(ctx, g.Store, in) })
	Lift.Handle(g, func(ctx context.Context, in *Choice) (Lifted, error) { return lift(ctx, g.Store, in) })
}

// list counts its place instead of naming it, since the keys of secrets and passwords have their hashes.
func list(ctx context.Context, store *metadata.Store, in *ListInput) (api.List[Tombstone], error) {
	page := api.List[Tombstone]{Items: []Tombstone{}}
	skipped, err := strconv.Atoi(cmp.Or(in.After, "0"))
	if err != nil || skipped < 0 {
		return page, api.Invalid("after is no place in the list: give the value of next from the previous page")
	}
	chosen, err := parseName(in.Name)
	if err != nil {
		return page, err
	}
	seen := 0
	err = chosen.visit(metadata.WithBarrier(ctx), store, in.Kind, func(t *proto.Tombstone) bool {
		if len(page.Items) == in.Limit {
			page.Next = strconv.Itoa(seen)
			return false
		}
		if seen++; seen > skipped {
			page.Items = append(page.Items, show(t))
		}
		return true
	})
	return page, err
}

func show(t *proto.Tombstone) Tombstone {
	shown := Tombstone{Kind: metadata.TombstoneKind(t.GetKind()), Name: t.GetSubject(), Created: api.Time(t.GetCreatedUnixMs()), By: t.GetCreatedBy()}
	if t.GetKind() == proto.Tombstone_IMAGE {
		shown.Name += "@" + t.GetId()
	}
	return shown
}

func lift(ctx context.Context, store *metadata.Store, in *Choice) (Lifted, error) {
	if strings.TrimSpace(in.Name) == "" {
		return Lifted{}, api.Invalid("name what may come back: an image with its digest, a repository, a pattern, or an account like user:ann")
	}
	chosen, err := parseName(in.Name)
	if err != nil {
		return Lifted{}, err
	}
	lifted := Lifted{Kind: cmp.Or(in.Kind, metadata.TombstoneKind(chosen.kinds[0]))}
	var found []*proto.Tombstone
	otherKind := ""
	err = chosen.visit(metadata.WithBarrier(ctx), store, "", func(t *proto.Tombstone) bool {
		if kind := metadata.TombstoneKind(t.GetKind()); kind == lifted.Kind {
			found = append(found, t)
		} else {
			otherKind = kind
		}
		return true
	})
	if err != nil {
		return lifted, err
	}
	if len(found) == 0 {
		return lifted, unknown(in.Name, lifted.Kind, otherKind)
	}
	lifted.Count = len(found)
	err = store.LiftTombstones(ctx, lifted.Kind+" "+strings.TrimSpace(in.Name), found)
	api.Record(ctx, in.Name, fmt.Sprint(lifted.Count, " of the kind ", lifted.Kind), err)
	return lifted, err
}

func unknown(name, kind, otherKind string) error {
	advice := "an account is written like user:ann or robot:ci, and 'atoll cluster tombstone list' shows all"
	if otherKind != "" {
		advice = "it has some of the kind " + otherKind + ", so give --kind " + otherKind + " if you mean those"
	}
	return &api.Error{Status: http.StatusNotFound, Code: "tombstone_unknown", Message: fmt.Sprintf("%s has no tombstone of the kind %s: %s", name, kind, advice)}
}
