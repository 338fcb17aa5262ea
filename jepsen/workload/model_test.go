package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/model"
)

// Op makes an operation of a history by hand: its times are in seconds. An outcome of its own is
// given as the output "unknown" or "fail".
func op(call, end int, kind, input, output string) history.Op {
	one := history.Op{Workload: "w", Kind: kind, Key: "k", Input: input, Output: output, Node: "n0", Outcome: history.OK}
	one.Call, one.Return = time.Duration(call)*time.Second, time.Duration(end)*time.Second
	if output == string(history.Unknown) || output == string(history.Fail) {
		one.Outcome, one.Output = history.Outcome(output), ""
	}
	return one
}

// TestSearchEnds shows that keys are replaced early enough: a history as long and uncertain as a key's may
// get is judged fast, also if it is wrong.
func TestSearchEnds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, wrong := range []bool{false, true} {
		ops := uncertain(random, wrong)
		wantUncertain(t, ops)
		got, err := model.Linearizable(model.Register(), model.RegisterOperations(ops), model.SearchBound)
		if err != nil || got == wrong {
			t.Errorf("wrong %v: linearizable is %v, %v", wrong, got, err)
		}
		ops = uncertainSet(random, wrong)
		wantUncertain(t, ops)
		got, err = model.Linearizable(model.Set(), model.SetOperations(ops), model.SearchBound)
		if err != nil || got == wrong {
			t.Errorf("set, wrong %v: linearizable is %v, %v", wrong, got, err)
		}
	}
}

// wantUncertain fails unless a history has as many unknown outcomes as a key may get.
func wantUncertain(t *testing.T, ops []history.Op) {
	t.Helper()
	unknown := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Outcome != history.Unknown })
	if len(unknown) < model.UnknownPerKey {
		t.Errorf("%d unknown outcomes were drawn, want at least %d", len(unknown), model.UnknownPerKey)
	}
}

// TestSearchEndsWithoutOrder has as many writes of unknown outcome at the beginning of a key as there may be, which may
// be done at any time, and a stale read at its end.
func TestSearchEndsWithoutOrder(t *testing.T) {
	const bound = 20 * time.Second
	// A tag of quorumless has one writer, and a long life.
	var long []history.Op
	for i := range model.UnknownPerKey {
		long = append(long, op(0, 1, model.Put, fmt.Sprintf("u%d", i), "unknown"))
	}
	for i := range quorumlessOperations / 10 {
		value := fmt.Sprintf("v%d", i)
		long = append(long, op(4*i+2, 4*i+3, model.Put, value, model.Done))
		for client := range 9 {
			read := op(4*i+4, 4*i+5, model.Get, "", value)
			read.Client, read.Call, read.Return = client, read.Call+time.Duration(client), read.Return+time.Duration(client)
			long = append(long, read)
		}
	}
	long = append(long, op(1000, 1001, model.Get, "", "v0"))
	if ok, err := model.Linearizable(model.Register(), model.RegisterOperations(long), bound); ok || err != nil {
		t.Errorf("a long register: linearizable is %v, %v", ok, err)
	}
	var ops, set []history.Op
	for i := range model.MaxUncertain {
		ops = append(ops, op(0, 1, model.Put, fmt.Sprintf("u%d", i), "unknown"))
		set = append(set, op(0, 1, model.Put, model.Member(i), "unknown"))
	}
	for i := range (model.OperationsPerKey - model.MaxUncertain) / 2 {
		value := fmt.Sprintf("v%d", i)
		ops = append(ops, op(4*i+2, 4*i+3, model.Put, value, model.Done), op(4*i+4, 4*i+5, model.Get, "", value))
		set = append(set, op(4*i+2, 4*i+3, model.Put, model.Member(15), model.Done), op(4*i+4, 4*i+5, model.List, "", model.Member(15)))
	}
	ops = append(ops, op(1000, 1001, model.Get, "", "v0"))
	set = append(set, op(1000, 1001, model.List, "", ""))
	if ok, err := model.Linearizable(model.Register(), model.RegisterOperations(ops), bound); ok || err != nil {
		t.Errorf("register: linearizable is %v, %v", ok, err)
	}
	if ok, err := model.Linearizable(model.Set(), model.SetOperations(set), bound); ok || err != nil {
		t.Errorf("set: linearizable is %v, %v", ok, err)
	}
}

// uncertain returns what a register told that did its operations one by one, each of
// which lasted as long as four others. The wrong one ends with a read of what was never there.
func uncertain(random *rand.Rand, wrong bool) []history.Op {
	var ops []history.Op
	state, unknown := model.Absent, 0
	for i := range model.OperationsPerKey {
		one := op(i, i+4, model.Get, "", state)
		value := fmt.Sprintf("v%d", i)
		switch n := random.IntN(10); {
		case n < 3:
			one = op(i, i+4, model.Put, value, model.Done)
			state = value
		case n < 5:
			one = op(i, i+4, model.Swap, state+" "+value, model.Done)
			state = value
		case n < 6 && state != model.Absent:
			one = op(i, i+4, model.Delete, "", model.Done)
			state = model.Absent
		}
		if unknown < model.UnknownPerKey+4 && one.Kind != model.Get && random.IntN(3) == 0 {
			unknown++
			one.Outcome, one.Output = history.Unknown, ""
		}
		ops = append(ops, one)
	}
	if wrong {
		ops = append(ops, op(300, 301, model.Get, "", "nothing"))
	}
	return ops
}

// uncertainSet is uncertain for a set.
func uncertainSet(random *rand.Rand, wrong bool) []history.Op {
	var ops []history.Op
	var state [listingTags]bool
	unknown := 0
	for i := range model.OperationsPerKey {
		n := random.IntN(listingTags)
		one := op(i, i+4, model.List, "", "")
		switch which := random.IntN(10); {
		case which < 3:
			one = op(i, i+4, model.Put, model.Member(n), model.Done)
			state[n] = true
		case which < 5 && state[n]:
			one = op(i, i+4, model.Delete, model.Member(n), model.Done)
			state[n] = false
		default:
			for m, there := range state {
				if there && one.Output != "" {
					one.Output += ","
				}
				if there {
					one.Output += model.Member(m)
				}
			}
		}
		if unknown < model.UnknownPerKey+4 && one.Kind != model.List && random.IntN(3) == 0 {
			unknown++
			one.Outcome, one.Output = history.Unknown, ""
		}
		ops = append(ops, one)
	}
	if wrong {
		ops = append(ops, op(300, 301, model.List, "", model.Member(0)), op(302, 303, model.List, "", ""), op(304, 305, model.Delete, model.Member(15), model.Done))
	}
	return ops
}
