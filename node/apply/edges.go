package apply

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const kindEdgeGroup = "edge-group"

func edgeGroupOf(record *proto.EdgeGroup) configfile.EdgeGroup {
	group := configfile.EdgeGroup{Open: record.GetOpen(), Warmers: record.GetWarmers()}
	group.Offline = ageOf(record.GetOfflineMs() > 0, record.GetOfflineMs())
	for _, rule := range record.GetRules() {
		group.Warm = append(group.Warm, configfile.WarmRule{Repositories: rule.GetRepositories(), Tags: rule.GetTags(), Newest: uint64(rule.GetNewest())})
	}
	return group
}

// planEdgeGroups closes repositories early, and opens them once private projects are private.
func (p *plan) planEdgeGroups() {
	stored := byName(p.Store.LocalEdgeGroups())
	removed := p.removeUnnamed(stageRemove, kindEdgeGroup, stored, p.Store.DeleteEdgeGroup)
	p.warn("the edges of these groups serve nothing until they get a new token: %s", removed...)
	for _, e := range p.edits(kindEdgeGroup, p.in.EdgeGroups, stored, edgeGroupOf) {
		e.given.Warmers = slices.DeleteFunc(slices.Clone(e.given.Warmers), func(written string) bool {
			subject, err := policy.ParseMember(written)
			return err == nil && (p.losesRules(subject) || p.isRemoved(subject))
		})
		next := metadata.NewEdgeGroup(e.name)
		p.in.Refuse(e.at.To("offline"), setEdgeGroup(next, e.given))
		p.checkNewWarmTags(e.at.To("warm"), e.old, next)
		details := configfile.Differences(edgeGroupOf(e.old), edgeGroupOf(next))
		if e.old != nil && len(details) == 0 {
			continue
		}
		p.allows(e.at, &proto.Command{Body: &proto.Command_PutEdgeGroup{PutEdgeGroup: &proto.PutEdgeGroup{Group: next}}})
		p.hasRoom(e.at, e.count, metadata.MaxEdgeGroups, "groups of edges")
		when := stageNarrow
		if slices.ContainsFunc(next.Open, func(pattern string) bool { return !slices.Contains(e.old.GetOpen(), pattern) }) {
			when = stageConnect
			p.warn("everybody who reaches an edge of these groups may pull more without a login: %s", e.name)
		}
		p.at(when, p.put(e.old != nil, kindEdgeGroup, e.name, details), func(ctx context.Context) error {
			return p.Store.EditEdgeGroup(ctx, e.name, func(group *proto.EdgeGroup) error { return setEdgeGroup(group, e.given) })
		})
	}
}

// checkNewWarmTags checks the patterns of tags that a group does not have yet, as the route for a rule does.
func (p *plan) checkNewWarmTags(at configfile.Path, old, next *proto.EdgeGroup) {
	for _, rule := range next.GetRules() {
		isStored := slices.ContainsFunc(old.GetRules(), func(stored *proto.WarmRule) bool { return stored.GetTags() == rule.GetTags() })
		if !isStored {
			p.in.Refuse(at, policy.CheckNewTags(rule.GetTags()))
		}
	}
}

// setEdgeGroup sets only what files can say, so the group keeps its tokens.
func setEdgeGroup(group *proto.EdgeGroup, given configfile.EdgeGroup) error {
	group.Open = given.Open
	group.Warmers = given.Warmers
	group.Rules = nil
	for _, rule := range given.Warm {
		newest := uint32(min(rule.Newest, math.MaxUint32))
		group.Rules = append(group.Rules, edges.WarmRule{Repositories: rule.Repositories, Tags: rule.Tags, Newest: newest}.Record())
	}
	offline, err := policy.ParseAge(cmp.Or(given.Offline, "0"))
	group.OfflineMs = offline.Milliseconds()
	return err
}
