package loop

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTicksKeepTheirPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 35*time.Second)
		defer cancel()
		began := time.Now()
		var seconds []float64
		for now := range Ticks(ctx, 10*time.Second) {
			seconds = append(seconds, now.Sub(began).Seconds())
			time.Sleep(3 * time.Second)
		}
		if !slices.Equal(seconds, []float64{10, 20, 30}) {
			t.Errorf("ticks came after %v seconds", seconds)
		}
	})
}
