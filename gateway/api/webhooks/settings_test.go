package webhooks

import (
	"slices"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func TestTeamsLeaveRoomForOperators(t *testing.T) {
	hooks := slices.Repeat([]*proto.Webhook{{}}, metadata.MaxWebhooks-operatorsWebhooks)
	none := func(*proto.Webhook) bool { return false }
	if checkTeamRoom(hooks[1:], none) != nil || checkTeamRoom(hooks, none) == nil {
		t.Error("teams must get all places but those of operators")
	}
}
