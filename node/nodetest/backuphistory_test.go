package nodetest

import (
	"errors"
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup"
)

// A restored cluster has the times, history and trail of the old one, sends no events for them, and runs no rules.
func TestBackupBringsHistory(t *testing.T) { nettest.Run(t, testBackupBringsHistory) }

func testBackupBringsHistory(t *testing.T) {
	c, to, ctx := Start(t, 1), t.TempDir(), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	old := c.Members[0].running().Metadata()
	pushAllKinds(t, c, 1)
	kept, err := c.PushImage("kept", "v1", [][]byte{Bytes(7, 100)}, c.Members...)
	must(nil, err)
	old.CountPull("", "kept", "v1", kept)
	deleted := []string{"a/image", "b", "large"}
	for _, repository := range deleted {
		must(nil, old.DeleteRepository(ctx, repository))
	}
	must(nil, old.FlushPulls(ctx))
	must(c.Members[0].Call(ctx, access.SetPolicy, api.WithBody(access.NewPolicy{
		Text: "rules: []\nquotas: [{repositories: [kept], bytes: 1}]",
	})))
	must(backupAt(to).Backup(ctx, c.Members[0].Config.Home(), true, false))

	restored := Start(t, 1)
	store := restored.Members[0].running().Metadata()
	describe := func(s *metadata.Store) string {
		usage, usageErr := s.Usage(ctx, "**")
		repositories, _, listErr := s.Repositories(ctx, "", 10)
		trail, trailErr := s.Trail(ctx, metadata.TrailQuery{Repository: "b", Limit: 100})
		images, _, imagesErr := s.DeletedImages(ctx, "a/image", "", 10)
		inventory, err := s.Inventory(ctx, "kept")
		must(nil, errors.Join(usageErr, listErr, trailErr, imagesErr, err))
		return fmt.Sprintln(usage, repositories, len(trail), images, inventory.Tags, inventory.Images)
	}
	for _, resume := range []bool{false, true} {
		summary, err := backupAt(to).Restore(ctx, restored.Members[0].Config.Home(), backup.RestoreOptions{Resume: resume})
		if err != nil || summary.FaultCount > 0 || !resume && summary.DeletedManifests != 5 {
			t.Fatalf("restore: %+v %v", summary, err)
		}
		if got, want := describe(store), describe(old); got != want {
			t.Errorf("resumed %v: the cluster has\n%sthe old one had\n%s", resume, got, want)
		}
	}
	if events, _, _, err := store.ChangesAfter(metadata.ChangePlace{}, 10); err != nil || len(events) > 0 {
		t.Errorf("events of the restore: %v, %v", events, err)
	}
	if !store.LocalSettings().GetRetentionPaused() {
		t.Error("retention is not paused")
	}
	for _, repository := range deleted {
		must(store.RestoreRepository(ctx, repository))
	}
	for _, acked := range c.Acked() {
		must(nil, restored.Members[0].Read(acked))
	}
}
