package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/configfile"
)

func TestNamesakesInheritNoAccount(t *testing.T) {
	for _, kind := range []string{kindUser, kindRobot} {
		f := newFixture(t)
		with := func(keys string) string { return bare + kind + "s: {Kim: {" + keys + "}}" }
		f.applied(keeping, with("source-id: 1"))
		f.wantChanges(syncing, with("source-id: 1"))
		f.wantRefusal(keeping, with("source-id: 2"), "f:3: "+kind+" Kim: the source has deleted it")
		f.must(f.Store.DeleteAccount(t.Context(), "kim"))
		f.applied(keeping, with("source-id: 2"))
		f.wantChanges(keeping, with("source-id: 2"))
		f.applied(syncing, with(""))
		f.applied(syncing, with("source-id: 3"))
	}
}

func TestSyncAsksBeforeItRemovesMany(t *testing.T) {
	f := newFixture(t)
	users := func(count int) string {
		lines := []string{bare + "users:"}
		for i := range count {
			lines = append(lines, fmt.Sprintf("  u%d: {}", i))
		}
		return strings.Join(lines, "\n")
	}
	f.applied(syncing, users(40))
	f.applied(syncing, users(30))
	f.applied(keeping, users(20))
	wantIn(t, fmt.Sprint(f.applied(configfile.ApplyRequest{Sync: true, DryRun: true}, users(20)).Warnings), "10 of 30 users")
	f.wantRefusal(syncing, users(20), "nothing was changed, since this would remove 10 of")
	f.applied(configfile.ApplyRequest{Sync: true, RemoveMany: true}, users(20))
	wantIn(t, f.dumped(), "u19", "!u20")
}
