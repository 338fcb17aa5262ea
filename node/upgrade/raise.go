package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// Interval is how often the leader checks whether the next level can begin.
const Interval = 5 * time.Second

// RaiseInTime begins the next level if nothing holds it back and the quiet day is over. The leader calls it every Interval.
func (u *Tracker) RaiseInTime(ctx context.Context) error {
	if u.Store.Level() == metadata.NewestLevel {
		return nil
	}
	if plan := u.Plan(time.Now().Add(-peers.HealthyFor)); plan.Next() == 0 || len(plan.Obstacles()) > 0 || plan.Rest() > 0 {
		return nil
	}
	if err := u.raise(ctx); !errors.As(err, new(socket.Refusal)) {
		return err
	}
	return nil // retried at the next interval
}

// Finish begins level after level, up to the newest that all nodes know.
func (u *Tracker) Finish(ctx context.Context) error {
	if err := u.Store.CatchUp(ctx); err != nil {
		return err
	}
	for before := uint32(0); before != u.Store.Level(); {
		before = u.Store.Level()
		if err := u.raise(ctx); err != nil {
			return err
		}
	}
	return nil
}

// raise begins the next level, if there is one. It first asks all members again whether they know it: one that went back to
// the previous release meanwhile could not go on at the new level.
func (u *Tracker) raise(ctx context.Context) error {
	// An older release that joined now could not run at the next level.
	if err := loop.Lock(ctx, &u.Joining); err != nil {
		return err
	}
	defer u.Joining.Unlock()
	nodes, asked := u.Store.LocalNodes(), time.Now()
	u.Peers.AskAll(ctx)
	plan := u.Plan(asked)
	next := plan.Next()
	if next == 0 {
		return nil
	}
	if obstacles := plan.Obstacles(); len(obstacles) > 0 {
		return socket.Refusal(fmt.Sprintf("level %d can't begin yet: %s", next, strings.Join(obstacles, "; ")))
	}
	err := u.Store.RaiseLevel(ctx, next, nodes)
	if errors.Is(err, metadata.ErrLevelHeld) {
		return socket.Refusal(fmt.Sprintf("level %d can't begin: %v", next, err))
	}
	if err != nil {
		return fmt.Errorf("begin level %d: %w", next, err)
	}
	return u.Store.CatchUp(ctx)
}

// SetHold holds the next level back, or releases it. It fails if the level began before the hold took effect.
func (u *Tracker) SetHold(ctx context.Context, held bool) error {
	if err := u.Store.CatchUp(ctx); err != nil {
		return err
	}
	level := u.Store.Level()
	if level >= metadata.HoldLevel {
		if u.Store.LocalSettings().GetUpgradeHeld() == held {
			return nil
		}
		if err := u.Store.ChangeSettings(ctx, func(settings *atoll.Settings) { settings.UpgradeHeld = held }); err != nil {
			return err
		}
		return u.Store.CatchUp(ctx)
	}
	if err := u.Hold.say(held); err != nil || !held {
		return err
	}
	u.Peers.AwaitAsked(ctx, time.Now()) // a node that has not asked by then does not answer, so the level can't begin either
	if err := u.Store.CatchUp(ctx); err != nil {
		return err
	}
	if u.Store.Level() != level {
		return socket.Refusal(fmt.Sprintf("too late: level %d has already begun, so the nodes can't go back to the previous release", u.Store.Level()))
	}
	return nil
}
