package node

import (
	"context"
	"crypto/fips140"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// accountUseInterval is how often a node writes down which accounts were used.
const accountUseInterval = time.Minute

// accountUseCapability records when accounts were last used.
func accountUseCapability(c *core) capability {
	return capability{
		work:      func(ctx context.Context) error { return reportAccountUse(ctx, c) },
		restorers: map[string]restorer{metadata.DefinesAccountUse: restoreWith(c.store, restoreAccountUse)},
	}
}

func reportAccountUse(ctx context.Context, c *core) error {
	for loop.Sleep(ctx, accountUseInterval) == nil {
		if err := c.store.FlushAccountUse(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn().Err(err).Msg("could not save when accounts were last used")
		}
	}
	return nil
}

func restoreAccountUse(ctx context.Context, store *metadata.Store, batch *atoll.RecordAccountUse) error {
	return store.RecordAccountUse(ctx, batch)
}

// maxHashesNamed bounds the accounts that passwordHashCapability names.
const maxHashesNamed = 10

// passwordHashCapability says in FIPS mode whose passwords have to be set again.
func passwordHashCapability(c *core) capability {
	if !fips140.Enabled() {
		return capability{}
	}
	return capability{problems: func(context.Context) (problems, notes []string, err error) {
		var names []string
		err = c.store.VisitLocalAccounts(func(account *atoll.Account) {
			if metadata.HasUnapprovedHash(account) && !account.GetDisabled() {
				names = append(names, account.GetName())
			}
		})
		if len(names) > 0 {
			notes = append(notes, "GODEBUG=fips140=only refuses passwords from before the FIPS build (docs/fips.md): set new ones for "+
				strings.Join(brief.List(names, maxHashesNamed, "%d more"), ", "))
		}
		return nil, notes, err
	}}
}
