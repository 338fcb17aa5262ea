package metadata

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestImportedHashesNeedTheirLevel(t *testing.T) {
	secret, err := ImportedSecret("pbkdf2-sha1:4096:salt:4b007901b765489abead49d926f721d0", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, account := range []*proto.Account{
		{Name: "robot", Secrets: []*proto.AccountSecret{secret}},
		{Name: "user", ImportFingerprint: secret.GetImportFingerprint()},
	} {
		command := &proto.Command{Body: &proto.Command_PutAccount{PutAccount: &proto.PutAccount{Account: account}}}
		if err := checkLevel(command, importedHashesLevel-1); !errors.Is(err, ErrLevel) {
			t.Errorf("%s: %v", account.GetName(), err)
		}
	}
}
