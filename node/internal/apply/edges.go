package apply

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const kindEdgeGroup = "edge-group"

func edgeGroupOf(record *proto.EdgeGroup) configfile.EdgeGroup {
	group := configfile.EdgeGroup{Open: record.GetOpen(), Warmers: record.GetWarmers()}
	if ms := record.GetOfflineMs(); ms > 0 {
		group.Offline = policy.FormatAge(time.Duration(ms) * time.Millisecond)
	}
	for _, rule := range record.GetRules() {
		group.Warm = append(group.Warm, configfile.WarmRule{Repositories: rule.GetRepositories(), Tags: rule.GetTags(), Newest: uint64(rule.GetNewest())})
	}
	return group
}

func (p *plan) planEdgeGroups() {
	for _, name := range names(p.old.edges) {
		if _, listed := p.in.EdgeGroups[name]; !listed && p.prunes(kindEdgeGroup) {
			delete(p.next.edges, name)
			p.warn("the edges of these groups serve nothing until they get a new token: %s", name)
			p.at(stageRemove, p.note(configfile.Remove, kindEdgeGroup, name, nil), func(ctx context.Context) error { return p.Store.DeleteEdgeGroup(ctx, p.old.edges[name]) })
		}
	}
	for _, name := range names(p.in.EdgeGroups) {
		if at := pathOf(kindEdgeGroup, name); !p.in.Damaged(at) {
			p.planEdgeGroup(at, name)
		}
	}
}

// planEdgeGroup closes repositories early, and opens them once private projects are private.
func (p *plan) planEdgeGroup(at configfile.Path, name string) {
	old, next := p.old.edges[name], metadata.NewEdgeGroup(name)
	given := complete(p, at, p.in.EdgeGroups[name], edgeGroupOf(old))
	next.Open, next.Warmers = given.Open, given.Warmers
	if given.Offline != "" && given.Offline != "0" {
		offline, err := policy.ParseAge(given.Offline)
		p.in.Refuse(at.To("offline"), err)
		next.OfflineMs = offline.Milliseconds()
	}
	for _, rule := range given.Warm {
		next.Rules = append(next.Rules, edges.WarmRule{Repositories: rule.Repositories, Tags: rule.Tags, Newest: uint32(min(rule.Newest, math.MaxUint32))}.Record())
	}
	details := configfile.Differences(edgeGroupOf(old), edgeGroupOf(next))
	if old != nil && len(details) == 0 {
		return
	}
	p.next.edges[name] = next
	p.allows(at, &proto.Command{Body: &proto.Command_PutEdgeGroup{PutEdgeGroup: &proto.PutEdgeGroup{Group: next}}})
	if old == nil {
		p.hasRoom(at, len(p.next.edges), metadata.MaxEdgeGroups, "groups of edges")
	}
	when := stageNarrow
	if slices.ContainsFunc(next.Open, func(pattern string) bool { return !slices.Contains(old.GetOpen(), pattern) }) {
		when = stageConnect
		p.warn("everybody who reaches an edge of these groups may pull more without a login: %s", name)
	}
	p.at(when, p.put(old != nil, kindEdgeGroup, name, details), func(ctx context.Context) error {
		return p.Store.EditEdgeGroup(ctx, name, func(group *proto.EdgeGroup) error {
			group.Open, group.OfflineMs, group.Warmers, group.Rules = next.Open, next.OfflineMs, next.Warmers, next.Rules
			return nil
		})
	})
}
