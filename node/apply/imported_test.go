package apply

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

func TestImportedSecretAfterItsFirstLogin(t *testing.T) {
	const hash = "pbkdf2-sha1:4096:salt:4b007901b765489abead49d926f721d0"
	for secret, fast := range map[string]bool{
		"q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4fG":        true,
		"Passw0rd":                                false,
		"Passw0rdPassw0rdPassw0rdPassw0rd":        false,
		"The-quick-brown-fox-jumps-over-2024-dog": false,
	} {
		r := storetest.Open(t)
		wanted, err := metadata.ImportedSecret(hash, time.Now())
		r.Must(err)
		r.Must(r.Store.PutAccount(t.Context(), &proto.Account{Name: "ci", Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: []*proto.AccountSecret{wanted}}, nil))
		r.Must(r.Store.Rehash(t.Context(), "ci", secret, []byte(hash), []byte("own")))
		robot, err := r.Store.Account(t.Context(), "ci")
		r.Must(err)
		if got := robot.Secrets[0]; (len(got.GetSha256()) > 0) != fast || got.GetId() != metadata.SecretID(hash) {
			t.Errorf("%s is kept as %v", secret, got)
		}
		if _, details := withSecret(robot.GetSecrets(), wanted, true, nil); len(details) > 0 {
			t.Errorf("the same hash changes %v", details)
		}
		if err := r.Store.Rehash(t.Context(), "ci", secret, []byte(hash), []byte("late")); !errors.Is(err, metadata.ErrPrecondition) {
			t.Errorf("replacing a hash that is gone: %v", err)
		}
	}
}
