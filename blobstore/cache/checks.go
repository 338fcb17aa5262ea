package cache

import "time"

// TrustInterval is how long a synced file may be sent without Checks after all of it was checked.
//
// Deprecated: shards are verified at each read.
const TrustInterval = time.Hour

// Checks verify a file while it is sent: each unit of it, such as a block, just before its first byte goes out. The
// kernel sends files without looking at their content, so nobody else compares checksums. Nil Checks trust the file. They
// are for one goroutine.
//
// Deprecated: shards are verified at each read.
type Checks struct {
	size   uint64
	verify func(offset uint64) (bytes uint64, err error)
	intact func(began time.Time)
	// Units from offset first to checked were verified, since began.
	first, checked uint64
	began          time.Time
}

// NewChecks returns the checks of a file with size bytes of content, beginning with the unit at an offset. verify
// checks the unit at an offset and returns its size. When all of the file was verified, intact is called with began, the
// time now.
func NewChecks(size, offset uint64, began time.Time, verify func(offset uint64) (bytes uint64, err error), intact func(began time.Time)) *Checks {
	return &Checks{size: size, verify: verify, intact: intact, first: offset, checked: offset, began: began}
}

// Sendable returns how many bytes from position to end, at least one, can be sent before Sendable must be called again.
// Positions must not go back. It fails if verify does.
func (c *Checks) Sendable(position, end uint64) (bytes uint64, err error) {
	if c == nil {
		return end - position, nil
	}
	if position >= c.checked {
		verified, err := c.verify(c.checked)
		if err != nil {
			return 0, err
		}
		c.checked += verified
		if c.first == 0 && c.checked == c.size {
			c.intact(c.began)
		}
	}
	return min(c.checked, end) - position, nil
}
