package cache

import "time"

// Where room is short, the cache keeps what is requested most often. If it kept what was requested last, each export
// or scan of all images would replace the popular layers by others that nobody pulls again.
//
// So each piece has a demand, which the cache also remembers for pieces that it does not have. A piece that wants to
// enter has a claim: its earlier requests, and those that are certain or expected to come. The request that is being
// served is not among them, so whoever reads everything once has no claim. A piece evicts the least recently used one
// only if its claim exceeds the demand for that one (demand.yieldsTo).
//
// Demand is only in memory. After a start there is none, so that the oldest files give way to any claim.

const (
	// Requests count up to maxRequests, and half as much after each halfLife without one. So a piece that nobody asks
	// for keeps its room for a day at most.
	maxRequests = 8
	halfLife    = 6 * time.Hour
	// maxAbsentPieces bounds the pieces whose demand is remembered without them. So many whole pieces are 128 GiB.
	maxAbsentPieces = 1 << 15
)

// demand is how often a piece was requested, as of its last request.
type demand struct {
	requests int
	last     time.Time
}

// at returns what the requests count for at a time.
func (d demand) at(now time.Time) int { return d.requests >> max(0, now.Sub(d.last)/halfLife) }

// raised returns the demand after one more request.
func (d demand) raised(now time.Time) demand { return demand{min(d.at(now)+1, maxRequests), now} }

// yieldsTo reports whether a piece gives way to another one. The highest claim always wins, or else a new release
// could not replace the last one.
func (d demand) yieldsTo(claim int, now time.Time) bool {
	return claim > d.at(now) || claim >= maxRequests
}
