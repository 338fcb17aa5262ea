package loop

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacerRestsInProportion(t *testing.T) {
	for name, test := range map[string]struct {
		steps      int
		step, want time.Duration
	}{
		"short work":  {4, time.Millisecond, 4 * time.Millisecond},
		"many steps":  {1000, time.Millisecond, 4 * time.Second},
		"a long wait": {1, time.Minute, time.Minute + 3*maxStretch},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			pacer := NewPacer(3)
			for range test.steps {
				if err := errors.Join(Sleep(t.Context(), test.step), pacer.Rest(t.Context())); err != nil {
					t.Fatal(err)
				}
			}
			if got, want := pacer.Worked(), time.Duration(test.steps)*test.step; got != want {
				t.Errorf("%s: worked for %s, want %s", name, got, want)
			}
			if took := time.Since(began); took != test.want {
				t.Errorf("%s: took %s, want %s", name, took, test.want)
			}
		})
	}
}

func TestPacerReportsTheEnd(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := NewPacer(3).Rest(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
