package policy

import (
	"testing"
	"time"
)

func TestDoubtMinutes(t *testing.T) {
	for age, want := range map[time.Duration]string{
		time.Minute:            "keep is 1m, and m stands for minutes: if you mean months, write 30d",
		6 * time.Minute:        "keep is 6m, and m stands for minutes: if you mean months, write 180d",
		0:                      "",
		500 * time.Millisecond: "",
		90 * time.Second:       "",
		time.Hour:              "",
		90 * time.Minute:       "",
	} {
		if got := DoubtMinutes("keep", age); got != want {
			t.Errorf("%v: %q, want %q", age, got, want)
		}
	}
}
