package cache

import "time"

const (
	wearPeriod = 24 * time.Hour
	// backgroundShare is the part of a day's bytes, one in so many, after which only clients add pieces. So a large
	// import can't keep a roll-out from being cached.
	backgroundShare = 2
)

// wear bounds what the cache writes in a day, since an SSD survives only so many writes. A start begins a new day.
type wear struct {
	// allowed is Config.DailyBytes, and written what fills have taken of it since the day began.
	allowed, written uint64
	began            time.Time
}

// allow sets the bound, and begins a new day if one is due.
func (w *wear) allow(bytes uint64, now time.Time) {
	w.allowed = bytes
	if now.Sub(w.began) >= wearPeriod {
		w.began, w.written = now, 0
	}
}

func (w *wear) left() uint64 { return w.allowed - min(w.allowed, w.written) }

// permits reports whether so many more bytes may be written today.
func (w *wear) permits(bytes uint64, background bool) bool {
	if background {
		return w.written+bytes <= w.allowed/backgroundShare
	}
	return bytes <= w.left()
}
