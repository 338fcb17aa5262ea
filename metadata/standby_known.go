package metadata

import (
	"context"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// Each token lists the sites that have used it. Tokens are followed, so whichever site is promoted knows all the others.

// noteSites lists a standby under its token, and the primary too unless a token has it.
func (c *commandTx) noteSites(report *proto.StandbyReport) error {
	primary := report.GetPrimary()
	tokens, err := c.view.recordsIn[*proto.StandbyToken](standbyTokenTable.bucket, span{})
	if err != nil || primary == nil {
		return err
	}
	wanted := []*proto.KnownSite{{Cluster: report.GetName(), Url: report.GetUrl()}}
	hasPrimary := func(token *proto.StandbyToken) bool {
		return slices.ContainsFunc(token.GetSites(), isSite(primary.GetCluster()))
	}
	if !slices.ContainsFunc(tokens, hasPrimary) {
		wanted = append(wanted, primary)
	}
	for _, site := range wanted {
		if err := c.moveSite(tokens, site, report.GetToken()); err != nil {
			return err
		}
	}
	return nil
}

func isSite(cluster string) func(*proto.KnownSite) bool {
	return func(site *proto.KnownSite) bool { return site.GetCluster() == cluster }
}

// moveSite lists a site under one token alone, or with an empty name under none.
func (c *commandTx) moveSite(tokens []*proto.StandbyToken, site *proto.KnownSite, name string) error {
	for _, token := range tokens {
		at := slices.IndexFunc(token.GetSites(), isSite(site.GetCluster()))
		switch belongs := token.GetName() == name; {
		case !belongs && at < 0, belongs && at >= 0 && pb.Equal(token.GetSites()[at], site):
			continue
		case !belongs:
			token.Sites = slices.Delete(token.Sites, at, at+1)
		case at >= 0:
			token.Sites[at] = site
		default:
			token.Sites = append(token.Sites[max(0, len(token.Sites)-maxStandbys):], site)
		}
		if err := standbyTokenTable.put(c, token); err != nil {
			return err
		}
	}
	return nil
}

func init() { declareCommand((*commandTx).forgetSite, commandKind{level: RescueLevel}) }

func (c *commandTx) forgetSite(command *proto.ForgetSite) error {
	if !isName(command.GetCluster()) {
		return invalid("cluster %.80q", command.GetCluster())
	}
	tokens, err := c.view.recordsIn[*proto.StandbyToken](standbyTokenTable.bucket, span{})
	if err != nil {
		return err
	}
	var known []*proto.KnownSite
	for _, token := range tokens {
		known = append(known, token.GetSites()...)
	}
	at := slices.IndexFunc(known, isSite(command.GetCluster()))
	for _, site := range known {
		if at >= 0 && site.GetUrl() == known[at].GetUrl() { // The clusters that it has replaced would show again.
			if err := c.moveSite(tokens, site, ""); err != nil {
				return err
			}
			if err := standbyReportTable.remove(c, site.GetCluster()); err != nil {
				return err
			}
		}
	}
	return standbyReportTable.remove(c, command.GetCluster())
}

// ForgetSite forgets a cluster that is gone. Its token stays valid. Errors: ErrStandby, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ForgetSite(ctx context.Context, cluster string) error {
	return s.submit(ctx, &proto.ForgetSite{Cluster: cluster})
}
