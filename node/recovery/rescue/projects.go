package rescue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// bringBackProjects adds the projects whose creation is among the lost changes. Other changes are left to the operator, but without its
// project, an image that comes back would be open to all whom the policy lets in.
func bringBackProjects(ctx context.Context, old, cluster *metadata.Store, changes []*proto.Change, report *report) error {
	var lost []*proto.Project
	err := old.VisitLocalProjects(func(p *proto.Project) {
		created := func(change *proto.Change) bool {
			return change.GetProject() == p.GetName() && change.GetTimeUnixMs() == p.GetCreatedUnixMs()
		}
		if slices.ContainsFunc(changes, created) {
			lost = append(lost, p)
		}
	})
	if err != nil {
		return fmt.Errorf("read the old state's projects: %w", err)
	}
	for _, p := range lost {
		switch err := cluster.RestoreProject(ctx, p); {
		case err == nil:
			report.line(outcomeBack, "project "+p.GetName(), "without its robots and webhooks")
		case !errors.Is(err, metadata.ErrChanged): // which says that the cluster has it
			return fmt.Errorf("bring back project %s, without which its images might be open to others: %w", p.GetName(), err)
		}
	}
	return nil
}

// contrastProjects says what would make the cluster's project like that of the old state.
func contrastProjects(name string, old, cluster *metadata.Store) (string, error) {
	was, oldErr := old.LocalProject(name)
	is, err := cluster.LocalProject(name)
	if err := errors.Join(oldErr, err); err != nil || was == nil {
		return "", err
	}
	lines := policy.DiffProjects(is, was)
	if len(lines) == 0 {
		return sides(nil, nil), nil
	}
	return "the old state has: " + strings.Join(lines, "; "), nil
}
