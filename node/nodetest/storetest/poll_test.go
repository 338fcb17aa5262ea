package storetest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestDutyWithoutWorkSleepsUntilTheStateChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := Open(t).Store
		time.AfterFunc(time.Hour, func() {
			if err := store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.Inventory = new(true) }); err != nil {
				t.Error(err)
			}
		})
		began, looks := time.Now(), 0
		err := store.PollIf(t.Context(), time.Second, func() bool {
			looks++
			return store.LocalSettings().GetInventory()
		})
		if took := time.Since(began); err != nil || looks != 2 || took > time.Hour+2*time.Second {
			t.Errorf("it has looked %d times in %s: %v", looks, took, err)
		}
	})
}
