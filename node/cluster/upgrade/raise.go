package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// servedPoll is the pause between two looks at the level of an outdated state.
	servedPoll = 100 * time.Millisecond
	// outdatedLogInterval is how often a node logs why it does not serve.
	outdatedLogInterval = 10 * time.Second
)

// AwaitServed waits until this node's state is no longer outdated. It returns false if ctx ends first.
func (u *Tracker) AwaitServed(ctx context.Context, log zerolog.Logger) bool {
	var logged time.Time
	for u.Store.IsOutdated() {
		if time.Since(logged) >= outdatedLogInterval {
			logged = time.Now()
			log.Warn().Strs("waiting", u.CurrentPlan().Waits()).
				Msg("this node serves nothing until the cluster's data of an older release are upgraded")
		}
		if loop.Sleep(ctx, servedPoll) != nil {
			return false
		}
	}
	if !logged.IsZero() {
		log.Info().Uint32("cluster_level", u.Store.Level()).Msg("the cluster's data are upgraded, and this node serves")
	}
	return true
}

// CurrentPlan is Plan by the latest heartbeats.
func (u *Tracker) CurrentPlan() *Plan { return u.Plan(time.Now().Add(-peers.HealthyFor)) }

// RaiseInTime begins the levels that nothing holds back: those up to metadata.ServedLevel at once, and the next one
// after the quiet day. The leader calls it again and again.
func (u *Tracker) RaiseInTime(ctx context.Context) error {
	for u.Store.Level() < metadata.NewestLevel {
		plan := u.CurrentPlan()
		if !plan.isDue() {
			return nil
		}
		switch err := u.raise(ctx, plan.Next()); {
		case errors.As(err, new(socket.Refusal)):
			return nil // The next call tries again.
		case err != nil:
			return err
		}
	}
	return nil
}

// Finish begins level after level, up to the newest that all nodes know. An outdated cluster stops at
// metadata.ServedLevel, where its operator can still go back to the last release.
func (u *Tracker) Finish(ctx context.Context) error {
	if err := u.Store.CatchUp(ctx); err != nil {
		return err
	}
	highest := metadata.NewestLevel
	if u.Store.IsOutdated() {
		highest = metadata.ServedLevel
	}
	for before := uint32(0); before != u.Store.Level() && u.Store.Level() < highest; {
		before = u.Store.Level()
		if err := u.raise(ctx, before+1); err != nil {
			return err
		}
	}
	return nil
}

// raise begins a level, if that is the next one. It first asks all members again whether they know it: one that went
// back to the previous release meanwhile could not go on at the new level.
func (u *Tracker) raise(ctx context.Context, next uint32) error {
	// An older release that joined now could not run at the next level.
	if err := loop.Lock(ctx, &u.Joining); err != nil {
		return err
	}
	defer u.Joining.Unlock()
	nodes, asked := u.Store.LocalNodes(), time.Now()
	u.Peers.AskAll(ctx)
	plan := u.Plan(asked)
	if plan.Next() != next {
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

// SetHold holds the next level back, or releases it.
func (u *Tracker) SetHold(ctx context.Context, held bool) error {
	if err := u.Store.CatchUp(ctx); err != nil {
		return err
	}
	if u.Store.LocalSettings().GetUpgradeHeld() == held {
		return nil
	}
	if held && u.Store.IsOutdated() {
		return socket.Refusal(fmt.Sprintf("the cluster has level %d, and a hold would keep it from serving: "+
			"hold the upgrade once it has reached level %d", u.Store.Level(), metadata.ServedLevel))
	}
	err := u.Store.ChangeSettings(ctx, func(settings *atoll.Settings) { settings.UpgradeHeld = held })
	if err != nil {
		return err
	}
	return u.Store.CatchUp(ctx)
}
