package projects

import "testing"

func TestAnAddedGateEnforcesUnlessItSaysReport(t *testing.T) {
	for mode, want := range map[string]bool{"": true, "enforce": true, "report": false} {
		if got := (GateEntry{Mode: mode}).record("shop").GetEnforce(); got != want {
			t.Errorf("with the mode %q, it enforces: %v", mode, got)
		}
	}
}
