package access

import (
	"context"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// leakWarnings names what outlasts an account's old password or secret, and may be in the hands of whoever had that.
func (o *Access) leakWarnings(ctx context.Context, record *atoll.Account) (warnings []string) {
	made, err := o.madeBy(ctx, record)
	if err != nil {
		return []string{fmt.Sprintf("what %s has created can't be listed now, so repeat this after a leak: %v", record.Name, err)}
	}
	for _, kind := range []struct {
		what, remedy string
		names        []string
	}{
		{"the secrets of these robots", "rotate them with --keep 0", made.robots},
		{"these users", "give them new passwords", made.users},
		{"these tokens", "revoke them", made.tokens},
		{"these webhooks", "check where they send events", made.webhooks},
	} {
		if len(kind.names) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s or its robots have created %s, which stay valid: %s; after a leak, %s",
				record.Name, kind.what, strings.Join(kind.names, ", "), kind.remedy))
		}
	}
	return warnings
}

// creations has the names of what an account and its robots have created, as far as the caller manages it.
type creations struct{ robots, users, tokens, webhooks []string }

func (o *Access) madeBy(ctx context.Context, record *atoll.Account) (made creations, _ error) {
	q, err := o.inquire(ctx, metadata.SubjectOf(record))
	if err != nil {
		return made, err
	}
	left := &access.Leftovers{}
	o.addRobots(left, q)
	made.robots = left.EnabledRobots()
	for _, hook := range o.leftWebhooks(q) {
		made.webhooks = append(made.webhooks, hook.Name)
	}
	if o.team != nil {
		return made, nil
	}
	for _, other := range q.accounts {
		if kindWord(other.Kind) == access.KindUser && !other.Disabled && q.isTheirs(other.CreatedBy) {
			made.users = append(made.users, other.Name)
		}
	}
	made.tokens, err = o.leftTokens(ctx, q)
	return made, err
}

// leftTokens names their tokens that have not expired. One without a creator may be any operator's.
func (o *Access) leftTokens(ctx context.Context, q *inquiry) (names []string, _ error) {
	add := func(name, creator string, expiresUnixMs int64) {
		switch {
		case expiresUnixMs != 0 && expiresUnixMs <= q.now.UnixMilli():
		case q.isTheirs(creator):
			names = append(names, name)
		case creator == "" && o.Store.LocalPolicy().Operates(q.who):
			names = append(names, "perhaps "+name)
		}
	}
	joinTokens, err := o.Store.JoinTokens(ctx)
	for _, token := range joinTokens {
		add("join token "+token.Id, token.CreatedBy, token.ExpiresUnixMs)
	}
	for _, token := range o.Store.LocalStandbyTokens() {
		add("standby token "+token.Name, token.CreatedBy, 0)
	}
	for _, group := range o.Store.LocalEdgeGroups() {
		for _, token := range group.Tokens {
			add(fmt.Sprintf("token %d of edge group %s", token.Serial, group.Name), token.CreatedBy, token.ExpiresUnixMs)
		}
	}
	return names, err
}
