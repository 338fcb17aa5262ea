package metadata

import (
	"errors"
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func TestOthersLeaveRoomForRulings(t *testing.T) {
	var full []*proto.Ruling
	for i := range gate.MaxRulings {
		full = append(full, &proto.Ruling{Project: fmt.Sprint("team", i/gate.MaxProjectRulings)}, &proto.Ruling{})
	}
	for _, test := range []struct {
		level   uint32
		project string
		ban     bool
		room    int
	}{
		{reservesLevel - 1, "pay", true, 0}, {reservesLevel - 1, "", true, 0},
		{reservesLevel, "pay", true, 100}, {reservesLevel, "team0", true, 100}, {reservesLevel, "", true, 2000},
		{reservesLevel, "pay", false, 10}, {reservesLevel, "team0", false, 0}, {reservesLevel, "", false, 0},
	} {
		c, stored, next := &commandTx{}, full, &proto.Ruling{Project: test.project, Ban: test.ban}
		c.level = test.level
		for len(stored) < 2*len(full) && c.checkRoomForRuling(stored, next) == nil {
			stored = append(stored, next)
		}
		if room := len(stored) - len(full); room != test.room {
			t.Errorf("%+v has room for %d", test, room)
		}
	}
}

func TestUsersLeaveProjectsToOperators(t *testing.T) {
	var all []*policy.Project
	for i := range MaxProjects - operatorsProjects {
		all = append(all, &policy.Project{Name: fmt.Sprint("team", i)})
	}
	c, settings := &commandTx{}, &proto.Settings{SelfService: true}
	c.level = reservesLevel
	c.policy = policy.Compile(nil).WithProjects(policy.NewProjects(all))
	noError(t, c.checkSelfService(&proto.Project{Name: "pay"}, settings))
	if c.checkSelfService(&proto.Project{Name: "pay", SelfService: true}, settings) == nil {
		t.Error("a user takes an operator's place")
	}
}

func TestOthersLeaveRoomForWebhooks(t *testing.T) {
	s, log := openWithProjects(t, "pay")
	noError(t, update(log.machine, func(c *commandTx) (err error) {
		for i := range MaxProjectWebhooks {
			key := keyOf(fmt.Sprintf("team%04d+hook", i))
			err = errors.Join(err, c.PutValue(webhookTable.bucket, key, nil))
		}
		return err
	}))
	raiseTo(t, s, reservesLevel-1)
	if err := addWebhook(t, s, "pay+first"); !errors.Is(err, ErrInvalid) {
		t.Errorf("below the level: %v", err)
	}
	raiseTo(t, s, reservesLevel)
	noError(t, addWebhook(t, s, "pay+first"))
	noError(t, addWebhook(t, s, "pay+second"))
	third := &proto.PutWebhook{Webhook: &proto.Webhook{Name: "pay+third", Project: "pay"}}
	if err := s.PutWebhook(t.Context(), third); !errors.Is(err, ErrInvalid) {
		t.Errorf("beyond the reserve: %v", err)
	}
	noError(t, s.PutWebhook(FromBackup(t.Context()), third))
}
