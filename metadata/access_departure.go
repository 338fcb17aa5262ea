package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Rights belong to an account, not to its name, and so does what the account has set up. Apply stops the latter with the removal. The
// policy is also a text, which Apply can't edit, so whoever removes an account ends its rules first.

// EndRules takes accounts like user:ann out of the policy, and out of those who may warm images. It returns the policy's changes as
// policy.Diff does. Errors: those of PutPolicy and PutEdgeGroup.
func (s *Store) EndRules(ctx context.Context, subjects ...string) (changes string, _ error) {
	return s.endRules(ctx, subjects[0], func(subject string) bool { return slices.Contains(subjects, subject) })
}

// EndRulesOf is EndRules for all spellings of one name.
func (s *Store) EndRulesOf(ctx context.Context, who policy.Subject) (changes string, _ error) {
	return s.endRules(ctx, who.String(), who.IsNamedBy)
}

func (s *Store) endRules(ctx context.Context, whose string, leaves func(subject string) bool) (changes string, _ error) {
	err := retryOn(ErrChanged, changeRounds, func() error {
		current, err := s.Policy(ctx)
		if err != nil {
			return err
		}
		next, err := policy.WithoutSubjects(current, leaves)
		if err != nil || next == current {
			return err
		}
		changes = policy.Diff(current, next)
		return s.PutPolicy(ctx, current.GetRevision(), next)
	})
	if err != nil {
		return "", fmt.Errorf("end the rules of the policy for %s: %w", whose, err)
	}
	return changes, s.endWarming(ctx, whose, leaves)
}

// EndWarming is EndRules for groups of edges alone.
func (s *Store) EndWarming(ctx context.Context, who policy.Subject) error {
	return s.endWarming(ctx, who.String(), who.IsNamedBy)
}

func (s *Store) endWarming(ctx context.Context, whose string, isLeaving func(subject string) bool) error {
	leaves := func(written string) bool {
		subject, _ := policy.ParseMember(written) // Apply has checked it.
		return isLeaving(subject)
	}
	for _, group := range s.LocalEdgeGroups() {
		if !slices.ContainsFunc(group.GetWarmers(), leaves) {
			continue
		}
		next := pb.CloneOf(group)
		next.Warmers = slices.DeleteFunc(next.Warmers, leaves)
		if err := s.PutEdgeGroup(ctx, next); err != nil {
			return fmt.Errorf("take %s out of the warmers of group %s: %w", whose, group.GetName(), err)
		}
	}
	return nil
}

// RemoveOutsider is DeleteAccount for a user who has none. Errors: ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RemoveOutsider(ctx context.Context, who policy.Subject) error {
	return s.submit(ctx, &proto.DeleteAccount{Name: strings.TrimPrefix(who.Compared(), "user:"), Outsider: who.Name})
}

func (c *commandTx) removeOutsider(command *proto.DeleteAccount) error {
	removal := AccountTombstone("user:" + command.GetName())
	if err := checkTombstones([]*proto.Tombstone{removal}); err != nil {
		return err
	}
	return errors.Join(c.leaveTombstone(removal), c.stopWorkOf("user:"+command.GetOutsider()))
}

// stopWorkOf pauses the webhooks and mirrors that some accounts have set up, revokes their join tokens, and leaves their
// reporters to operators.
func (c *commandTx) stopWorkOf(subjects ...string) error {
	if c.level < TombstonesLevel {
		return nil
	}
	leaves := setOf(subjects)
	return errors.Join(c.pauseWebhooksOf(leaves), c.pauseMirrorsOf(leaves), c.revokeJoinTokensOf(leaves), c.disownReportersOf(leaves))
}

// pausedDetail is part of the state, so it may change only with the level.
func pausedDetail(account string) []string { return []string{"paused, along with " + account} }

func (c *commandTx) pauseWebhooksOf(leaves map[string]bool) error {
	hooks, err := c.view.recordsIn[*proto.Webhook](webhookTable.bucket, span{})
	for _, hook := range hooks {
		if err != nil || !leaves[hook.GetAccount()] || hook.GetPaused() {
			continue
		}
		hook.Paused, hook.Revision = true, c.At.LogIndex
		err = errors.Join(webhookTable.put(c, hook), c.recordChange(&proto.Change{
			Action: proto.ChangeAction_CHANGE_ACTION_WEBHOOK_CHANGED, Subject: hook.GetName(), Project: hook.GetProject(), Details: pausedDetail(hook.GetAccount()),
		}))
	}
	return err
}

func (c *commandTx) pauseMirrorsOf(leaves map[string]bool) error {
	mirrors, err := c.view.recordsIn[*proto.Mirror](mirrorTable.bucket, span{})
	for _, mirror := range mirrors {
		if err != nil || !leaves[mirror.GetAccount()] || mirror.GetPaused() {
			continue
		}
		mirror.Paused, mirror.Confirmed, mirror.Revision = true, "", c.At.LogIndex
		err = errors.Join(mirrorTable.put(c, mirror), c.recordChange(&proto.Change{
			Action: proto.ChangeAction_CHANGE_ACTION_MIRROR_CHANGED, Subject: mirror.GetName(), Details: pausedDetail(mirror.GetAccount()),
		}))
	}
	return err
}

func (c *commandTx) revokeJoinTokensOf(leaves map[string]bool) error {
	tokens, err := c.view.recordsIn[*proto.JoinToken](bucketJoinTokens, span{})
	for _, token := range tokens {
		if err == nil && leaves[token.GetCreatedBy()] {
			err = c.Remove(bucketJoinTokens, keyOf(token.GetId()))
		}
	}
	return err
}

func (c *commandTx) disownReportersOf(leaves map[string]bool) error {
	reporters, err := c.view.recordsIn[*proto.Reporter](reporterTable.bucket, span{})
	for _, reporter := range reporters {
		if err == nil && leaves[reporter.GetAccount()] {
			reporter.Account, reporter.Revision = "", c.At.LogIndex
			err = reporterTable.put(c, reporter)
		}
	}
	return err
}

// keeperAfter returns who answers for a webhook or a mirror after a command. Whoever resumes one of a removed account takes it over.
func (c *commandTx) keeperAfter(keeper string, resumes bool) (string, error) {
	if !resumes || keeper == "" {
		return keeper, nil
	}
	if removed, err := c.tombstone(AccountTombstone(keeper)); removed == nil {
		return keeper, err
	}
	return c.account, nil
}
