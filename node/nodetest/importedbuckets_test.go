package nodetest

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// These are the rows of TestEveryBucketIsRestored for logins that come from Harbor.
func init() {
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		secret, err := metadata.ImportedSecret("pbkdf2-sha1:4096:salt:4b007901b765489abead49d926f721d0", time.Now())
		if err != nil {
			return err
		}
		robot := &atoll.Account{Name: "moved-robot", Kind: atoll.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: []*atoll.AccountSecret{secret}}
		user := &atoll.Account{Name: "moved-user", Kind: atoll.AccountKind_ACCOUNT_KIND_USER, PasswordHash: secret.SlowHash, ImportFingerprint: secret.ImportFingerprint}
		return errors.Join(
			store.PutAccount(ctx, robot, nil),
			store.PutAccount(ctx, user, nil),
			store.ChangeSettings(ctx, func(s *atoll.Settings) { s.StaleAsAnonymous = true }))
	})
}
