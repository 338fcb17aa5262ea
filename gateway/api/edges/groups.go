package edges

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// DefaultTokenLife is how long a token lasts unless another time is given.
const DefaultTokenLife = 30 * 24 * time.Hour

// EdgeGroup is a group of edges.
type EdgeGroup struct {
	Name           string      `json:"name"`
	Open           []string    `json:"open"`
	OfflineSeconds int64       `json:"offline_seconds"`
	Warmers        []string    `json:"warmers"`
	Rules          []WarmRule  `json:"rules"`
	Tokens         []EdgeToken `json:"tokens" doc:"Those that are valid."`
	KeyCreated     time.Time   `json:"key_created,omitzero" doc:"When its key was made. It is missing for a key from before level 4."`

	Warnings []string `json:"warnings,omitempty" doc:"In the answer to a change: patterns that match nothing."`
}

// Offline returns for how long its edges serve without the cluster.
func (g EdgeGroup) Offline() time.Duration { return time.Duration(g.OfflineSeconds) * time.Second }

// EdgeGroupSettings change a group. What is left out stays.
type EdgeGroupSettings struct {
	Open           *[]string `json:"open,omitempty" doc:"Patterns of the repositories that everybody may pull who reaches one of its edges."`
	OfflineSeconds *int64    `json:"offline_seconds,omitempty" minimum:"0" maximum:"315360000" doc:"For how long an edge that is cut off goes on serving those."`
	Warmers        *[]string `json:"warmers,omitempty" doc:"The users, robots and groups that may warm the images which they may pull, like robot:ci."`
}

// EdgeToken lets any number of edges enrol in a group.
type EdgeToken struct {
	ID        uint64    `json:"id"`
	Token     string    `json:"token,omitempty" doc:"The secret. Only the answer that makes it has it."`
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"created_by"`
	Expires   time.Time `json:"expires"`
}

// NewEdgeToken is a token to make.
type NewEdgeToken struct {
	Seconds int64 `json:"seconds,omitempty" minimum:"0" maximum:"315360000" doc:"How long it lasts: 30 days by default, and ten years at most."`
}

func showToken(t *proto.EdgeToken) EdgeToken {
	return EdgeToken{ID: t.GetSerial(), Created: time.UnixMilli(t.GetCreatedUnixMs()).UTC(), CreatedBy: t.GetCreatedBy(), Expires: time.UnixMilli(t.GetExpiresUnixMs()).UTC()}
}

func showGroup(g *proto.EdgeGroup) EdgeGroup {
	shown := EdgeGroup{
		Name: g.GetName(), Open: append([]string{}, g.GetOpen()...), OfflineSeconds: g.GetOfflineMs() / 1000,
		Warmers: append([]string{}, g.GetWarmers()...), Rules: []WarmRule{}, Tokens: []EdgeToken{},
	}
	if created := g.GetKeyCreatedUnixMs(); created != 0 {
		shown.KeyCreated = time.UnixMilli(created).UTC()
	}
	for _, rule := range g.GetRules() {
		shown.Rules = append(shown.Rules, showRule(rule))
	}
	for _, record := range g.GetTokens() {
		if token := showToken(record); token.Expires.After(time.Now()) {
			shown.Tokens = append(shown.Tokens, token)
		}
	}
	return shown
}

func (r *routes) listGroups(ctx context.Context, page *api.Page) (api.List[EdgeGroup], error) {
	if err := r.store.CatchUpForContent(ctx); err != nil {
		return api.List[EdgeGroup]{}, err
	}
	show := func(group *proto.EdgeGroup) (EdgeGroup, error) { return showGroup(group), nil }
	return api.PageOf(*page, r.store.LocalEdgeGroups(), (*proto.EdgeGroup).GetName, show)
}

func (r *routes) getGroup(ctx context.Context, in *NamedGroup) (EdgeGroup, error) {
	group, err := r.find(ctx, in.Group)
	return showGroup(group), err
}

// SetEdgeGroupInput is the input of SetEdgeGroup.
type SetEdgeGroupInput struct {
	Group string `path:"group" maxLength:"64"`
	Body  EdgeGroupSettings
}

func (r *routes) setGroup(ctx context.Context, in *SetEdgeGroupInput) (shown EdgeGroup, err error) {
	err = r.edit(ctx, in.Group, true, func(group *proto.EdgeGroup) (string, error) {
		if in.Body.Open != nil {
			if group.Open = *in.Body.Open; len(group.Open) == 0 {
				group.OfflineMs = 0 // Closing must not fail for the sake of this.
			}
		}
		if in.Body.OfflineSeconds != nil {
			group.OfflineMs = *in.Body.OfflineSeconds * 1000
		}
		if in.Body.Warmers != nil {
			group.Warmers = *in.Body.Warmers
		}
		shown = showGroup(group)
		return fmt.Sprintf("open %v; offline %v; warmers %v", shown.Open, shown.Offline(), shown.Warmers), nil
	})
	shown.Warnings = r.api.DoubtPatterns(ctx, r.store, shown.Open...)
	return shown, err
}

func (r *routes) removeGroup(ctx context.Context, in *NamedGroup) (EdgeGroup, error) {
	group, err := r.find(ctx, in.Group)
	if err != nil {
		return EdgeGroup{}, err
	}
	err = r.store.DeleteEdgeGroup(ctx, group)
	api.Record(ctx, in.Group, "", err)
	return showGroup(group), err
}

// RotateEdgeGroupInput is the input of RotateEdgeGroup.
type RotateEdgeGroupInput struct {
	Group  string `path:"group" maxLength:"64"`
	Revoke bool   `query:"revoke" doc:"After a theft: end all earlier keys and all tokens at once. Every edge then needs a new token."`
}

func (r *routes) rotateGroup(ctx context.Context, in *RotateEdgeGroupInput) (shown EdgeGroup, err error) {
	replace, what := r.store.RotateEdgeKey, "new key"
	if in.Revoke {
		replace, what = r.store.ResetEdgeKey, "new key; earlier keys and all tokens revoked"
	}
	err = r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		replace(group)
		shown = showGroup(group)
		return what, nil
	})
	return shown, err
}

// CreateEdgeTokenInput is the input of CreateEdgeToken.
type CreateEdgeTokenInput struct {
	Group string `path:"group" maxLength:"64"`
	Body  NewEdgeToken
}

func (r *routes) createToken(ctx context.Context, in *CreateEdgeTokenInput) (shown EdgeToken, err error) {
	life := cmp.Or(time.Duration(in.Body.Seconds)*time.Second, DefaultTokenLife)
	err = r.edit(ctx, in.Group, true, func(group *proto.EdgeGroup) (string, error) {
		secret, token := metadata.AddEdgeToken(group, api.CallerOf(ctx).Name(), time.Now(), life)
		shown = showToken(token)
		shown.Token = secret
		return fmt.Sprintf("token %d, until %s", shown.ID, shown.Expires.Format(time.RFC3339)), nil
	})
	return shown, err
}

// RevokeEdgeTokenInput is the input of RevokeEdgeToken.
type RevokeEdgeTokenInput struct {
	Group       string `path:"group" maxLength:"64"`
	ID          uint64 `path:"id" minimum:"1"`
	RemoveEdges bool   `query:"remove_edges" doc:"Also remove all edges that have enrolled with it, even if it is no longer valid."`
}

func (r *routes) revokeToken(ctx context.Context, in *RevokeEdgeTokenInput) (shown EdgeGroup, err error) {
	err = r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		what := fmt.Sprint("token ", in.ID)
		if in.ID > group.GetLastToken() {
			return what, unknown("edge_token", "group %s has no %s: 'atoll edge tokens --group %[1]s' lists them", in.Group, what)
		}
		group.Tokens = slices.DeleteFunc(group.Tokens, func(t *proto.EdgeToken) bool { return t.GetSerial() == in.ID })
		if shown = showGroup(group); in.RemoveEdges {
			metadata.AddEdgeRemoval(group, "", in.ID, time.Now())
			what += ", and its edges"
		}
		return what, nil
	})
	return shown, err
}
