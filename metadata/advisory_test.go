package metadata

import (
	"errors"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestUsersCannotTakeTheProjectOfTheFeed(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, AdvisoriesLevel)
	k.set(func(s *proto.Settings) { s.SelfService = true })
	put := func(project *proto.Project) error {
		_, err := k.propose(t.Context(), &proto.Command{Body: &proto.Command_PutProject{PutProject: &proto.PutProject{Project: project}}})
		return err
	}
	if err := put(&proto.Project{Name: "atoll", SelfService: true}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "advisories") {
		t.Errorf("got %v", err)
	}
	noError(t, put(&proto.Project{Name: "atoll"}))
}

// After ErrLevel a restore goes on without any history.
func TestLevel2TakesTheHistoryOfLevel3(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, historyLevel), t.Context()
	part := &proto.Import{Changes: []*proto.Change{
		{Serial: 1, Action: proto.ChangeAction_CHANGE_ACTION_ADVISORIES_CHANGED},
		{Serial: 2, Action: proto.ChangeAction_CHANGE_ACTION_VULNERABILITIES_FOUND, Repository: "app", Findings: &proto.NewFindings{Count: 1}},
		{Serial: 3, Action: proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED, Repository: "app"},
		{Serial: 4, Action: proto.ChangeAction_CHANGE_ACTION_MANIFEST_ADMITTED, Repository: "app"},
		{Serial: 5, Action: proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED, Repository: "app", OldDigest: digestOf("m")},
	}}
	noError(t, k.Import(ctx, part))
	if changes, err := k.Trail(ctx, TrailQuery{Repository: "app", Limit: 10}); err != nil || len(changes) != 1 {
		t.Errorf("got %v, %v", changes, err)
	}
	if err := k.Import(ctx, &proto.Import{Settings: &proto.Settings{AdvisoriesMaxAgeMs: new(int64(0))}}); !errors.Is(err, ErrInvalid) {
		t.Errorf("a setting of level 3: %v", err)
	}
}
