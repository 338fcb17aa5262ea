package node

import "testing"

func TestTemporaryFilesLeaveTheReserve(t *testing.T) {
	for _, c := range []struct{ free, total, reserve, want uint64 }{
		{100, 1000, 0, 50}, {40, 1000, 0, 0}, {100, 1000, 10, 90}, {5 << 30, 1 << 40, 0, 1 << 30},
	} {
		if got := beyondReserve(c.free, c.total, c.reserve); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
