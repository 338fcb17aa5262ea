package nodetest

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// A restored cluster gets the old administrator at once, and the old backups' folder when it is told to.
func TestSuccessor(t *testing.T) {
	needtest.Slow(t, "runs the schedules of two clusters")
	t.Parallel()
	old, successor := newNights(t, Start(t, 1)), newNights(t, Start(t, 1))
	successor.cfg.To = old.cfg.To
	home := successor.c.Members[0].Config.Home()
	for _, n := range []*nights{old, successor} {
		for name, description := range map[string]string{"admin": access.MadeByInit, "changed": access.MadeByInit, "alice": ""} {
			_, err := n.c.Members[0].Call(t.Context(), access.CreateAccount, api.WithBody(access.NewAccount{
				Name: name, Kind: access.KindUser, Description: description,
			}))
			n.must(err)
		}
	}
	_, err := remote.Call(t.Context(), home, access.ChangeAccount, access.ChangeAccountInput{
		Name: "changed", Body: access.AccountChange{Kind: access.KindUser, Password: new(access.Secret)},
	})
	old.must(err)
	blob, _ := old.blob(1000)
	old.pass("", "good")
	if _, err := old.location().TakeOver(t.Context(), home, false); !errors.Is(err, backup.ErrOtherCluster) {
		t.Fatalf("taking over before the restore: %v", err)
	}

	var warnings string
	_, err = old.location().Restore(t.Context(), home, backup.RestoreOptions{Warn: func(warning string) { warnings += warning }})
	old.must(err)
	for name, want := range map[string]bool{"admin": true, "changed": false, "alice": false} {
		before, err := old.c.Members[0].running().Metadata().Account(t.Context(), name)
		old.must(err)
		after, err := successor.c.Members[0].running().Metadata().Account(t.Context(), name)
		old.must(err)
		if restored := string(before.PasswordHash) == string(after.PasswordHash); restored != want || strings.Contains(warnings, name) == want {
			t.Errorf("%s has its old password: %t, with the warnings %q", name, restored, warnings)
		}
	}

	later := backup.Location{Path: t.TempDir()}
	old.blob(2000)
	_, err = later.Backup(t.Context(), old.c.Members[0].Config.Home(), true, false)
	old.must(err)
	if _, err := later.TakeOver(t.Context(), home, false); !errors.Is(err, backup.ErrOtherCluster) {
		t.Errorf("taking over a later backup than was restored: %v", err)
	}

	successor.pass("--take-over", "good")
	// The old cluster has left a backup by hand at every log index that its successor may have.
	var byHand []string
	state := old.state(0)
	for index := range 100 {
		byHand = append(byHand, fmt.Sprintf("%s/metadata-%020d.atoll", old.cfg.To, index))
		old.must(os.Link(state, byHand[index]))
	}
	summary, err := old.location().TakeOver(t.Context(), home, false)
	if err != nil || summary.Blobs != 1 || summary.Copied != 0 || !strings.Contains(summary.Metadata, summary.Cluster) {
		t.Fatalf("taking over: %+v, %v", summary, err)
	}
	for _, file := range byHand {
		old.must(os.Remove(file))
	}
	successor.pass("", "manual good")
	successor.has(true, blob)
	old.pass("another cluster's backup", "manual good")
}
