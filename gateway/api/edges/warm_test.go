package edges

import (
	"slices"
	"testing"
)

func TestWarmersLeaveRoom(t *testing.T) {
	fits := func(stored int, next string) bool {
		return checkWarmersRoom(slices.Repeat([]string{"noisy/app"}, stored), next, func(name string) string { return name }) == nil
	}
	if !fits(warmOpen-1, "noisy/web") || fits(warmOpen, "noisy/web") {
		t.Error("one project must get the open places, and no more")
	}
	if !fits(warmOpen, "quiet/app") || fits(warmShared, "quiet/app") {
		t.Error("another project must get the shared places, and not those of operators")
	}
}
