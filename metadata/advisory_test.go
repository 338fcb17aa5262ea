package metadata

import (
	"errors"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestUsersCannotTakeTheProjectOfTheFeed(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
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
