package rescue

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

func TestLostRevocationDisablesItsAccount(t *testing.T) {
	old, _ := membertest.OpenStore(t)
	cluster, _ := membertest.OpenStore(t)
	ctx := t.Context()
	file, err := os.Create(filepath.Join(t.TempDir(), reportFile))
	for _, s := range []*metadata.Store{cluster, old} {
		for level := uint32(2); level <= metadata.TombstonesLevel; level++ {
			err = errors.Join(err, s.RaiseLevel(ctx, level, nil))
		}
		for _, name := range []string{"removed", "kept"} {
			err = errors.Join(err, s.PutAccount(ctx, &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil))
		}
	}
	err = errors.Join(err, old.DeleteAccount(ctx, "removed"))
	newest, trailErr := old.Trail(ctx, metadata.TrailQuery{Limit: 1})
	if err := errors.Join(err, trailErr); err != nil {
		t.Fatal(err)
	}
	r := &report{out: io.Discard, file: file, counts: map[outcome]int{}}
	for range 2 { // A rescue can be repeated.
		err = errors.Join(err, repeatRevocations(ctx, old, cluster, fork{lost: []*proto.Change{newest[0].Change}}, r))
	}
	removed, _ := cluster.LocalAccount("removed")
	tombstone, _ := cluster.LocalTombstone(metadata.AccountTombstone("user:removed"))
	if err := errors.Join(err, r.close()); err != nil || !removed.GetDisabled() || tombstone == nil || r.counts[outcomeDisabled] != 1 {
		t.Errorf("the account is %v, its tombstone %v, and the report %v: %v", removed, tombstone, r.counts, err)
	}
}

func TestWhoLogsInAgain(t *testing.T) {
	secrets := []*proto.AccountSecret{{Sha256: []byte("one")}}
	for name, test := range map[string]struct {
		was, is *proto.Account
		want    bool
	}{
		"disabled":         {&proto.Account{Disabled: true}, &proto.Account{}, true},
		"another password": {&proto.Account{PasswordHash: []byte("new")}, &proto.Account{PasswordHash: []byte("old")}, true},
		"a revoked secret": {&proto.Account{}, &proto.Account{Secrets: secrets}, true},
		"a further secret": {&proto.Account{Secrets: secrets}, &proto.Account{}, false},
		"a description":    {&proto.Account{Description: "new", Secrets: secrets}, &proto.Account{Secrets: secrets}, false},
		"created":          {&proto.Account{}, nil, false},
	} {
		if got := logsInAgain(test.was, test.is); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
