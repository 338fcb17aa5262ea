package api

import "time"

// Time converts a time of a record to UTC. It returns the zero time for 0, which means never or unknown.
func Time(unixMS int64) time.Time {
	if unixMS == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMS).UTC()
}

// OptionalTime is like Time, but returns nil for 0.
func OptionalTime(unixMS int64) *time.Time {
	if unixMS == 0 {
		return nil
	}
	return new(Time(unixMS))
}
