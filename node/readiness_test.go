package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/node/operator"
)

// TestFullNodes: a full node is ready only if all are, and does not come and go with each client.
func TestFullNodes(t *testing.T) {
	now := time.Now()
	var taken float64
	var elsewhere bool
	f := &fullness{taken: func() float64 { return taken }, elsewhere: func() bool { return elsewhere }}
	ready := &readiness{crowded: f.crowded}
	ready.joined.Store(true)
	ready.lastRead.Store(&now)
	for i, step := range []struct {
		taken     float64
		elsewhere bool
		full      bool
	}{
		{0.9, true, false},
		{0.96, true, true},
		{0.9, true, true}, // a few have left
		{0.9, false, false},
		{1, false, false},
		{0.7, true, false},
		{0.9, true, false},
	} {
		taken, elsewhere = step.taken, step.elsewhere
		if err := ready.forClients(); errors.Is(err, errFull) != step.full || err != nil && !step.full {
			t.Errorf("step %d, %+v: %v", i, step, err)
		}
	}
}

func TestReadinessForTheBudget(t *testing.T) {
	byOther := operator.BudgetHold{Held: true, OthersServe: true}
	bySelf := operator.BudgetHold{Held: true, BySelf: true, OthersServe: true}
	alone := operator.BudgetHold{Held: true, BySelf: true}
	synctest.Test(t, func(t *testing.T) {
		ready := &readiness{}
		for _, step := range []struct {
			name          string
			later         time.Duration
			hold          operator.BudgetHold
			unready, want error
		}{
			{name: "all is well"},
			{name: "full", unready: errFull, want: errFull},
			{name: "another holds it", hold: byOther},
			{name: "full while another holds it", hold: byOther, unready: errFull},
			{name: "cut off while another holds it", hold: byOther, unready: operator.ErrNoMajority, want: operator.ErrNoMajority},
			{name: "holds it", hold: bySelf, want: errHoldsBudget},
			{name: "just alone", later: time.Hour, hold: alone, want: errHoldsBudget},
			{name: "alone for long", later: aloneAfter, hold: alone},
			{name: "without a quorum", hold: alone, unready: operator.ErrNoMajority, want: operator.ErrNoMajority},
			{name: "the first with a quorum", later: time.Hour, hold: alone, want: errHoldsBudget},
			{name: "the others are back", later: aloneAfter, hold: bySelf, want: errHoldsBudget},
		} {
			synctest.Sleep(step.later)
			ready.budgetHold = func(context.Context) operator.BudgetHold { return step.hold }
			if got := ready.forBudget(t.Context(), step.unready); got != step.want {
				t.Errorf("%s: %v, want %v", step.name, got, step.want)
			}
		}
	})
}
