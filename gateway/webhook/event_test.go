package webhook

import "testing"

// Receivers recognize a repeat by its id, also if a leader of another release sends it.
func TestIDsAreThoseOfEveryRelease(t *testing.T) {
	if got, want := idOf("cluster", 7, 2), "69ad9931-0d8e-5ec4-9adc-8ccf921365c5"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
