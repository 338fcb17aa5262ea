package signers

import (
	"slices"
	"time"
)

// Work is counted in units that stand for a few microseconds of a processor, so that a call gets as far on a busy node as on an idle one.
const (
	// verifyWork and verifyTime bound a call of Verify, and the next two a call of Signatures.
	verifyWork, verifyTime = 400_000, 10 * time.Second
	listWork, listTime     = 400_000, 3 * time.Second
	// listShares is into how many shares a list's budget is cut at least.
	listShares = 20

	entryWork       = 1   // a look into the cache
	imageWork       = 10  // the reads that tell what is attached to an image
	readWork        = 10  // a record
	keyWork         = 30  // a check against a key
	certificateWork = 600 // a check of a chain of certificates
	// bytesPerWork is how many bytes are parsed or hashed for a unit.
	bytesPerWork = 1 << 10

	// pageLength is how many entries of a list are read at once.
	pageLength = 256
)

// budget is the work and time that a call, or a part of it, has left.
type budget struct {
	work  int
	until time.Time
	// whole is the budget that this is a share of.
	whole *budget
}

func newBudget(work int, limit time.Duration) *budget {
	return &budget{work: work, until: time.Now().Add(limit)}
}

// share returns one nth of the work that is left. What the share does not use stays with b.
func (b *budget) share(n int) *budget { return &budget{work: b.work / n, until: b.until, whole: b} }

func (b *budget) spend(work int) {
	for ; b != nil; b = b.whole {
		b.work -= work
	}
}

func (b *budget) isSpent() bool { return b.work <= 0 || b.isLate() }

func (b *budget) isLate() bool { return time.Now().After(b.until) }

// list is something that a pusher can make as long as they like: referrers, indexes or layers.
type list struct {
	// page returns the entries after one, in byte order, and whether there are more.
	page func(after string) (entries []string, more bool, err error)
	// has reports whether an entry of an earlier call is still there.
	has   func(entry string) (bool, error)
	visit func(b *budget, entry string) (Result, error)
}

// place is where a call has stopped in a list.
type place struct {
	after string
	// good are the entries that had something verified.
	good []string
}

// goRound visits each entry of a list once, or as many as the budget allows. If that ends first, the next call visits the good entries
// that are known, goes on after the last one, and starts over at the list's end. Each call gets at least one entry further.
func (s *search) goRound(b *budget, key cacheKey, l list) (result Result, err error) {
	start, resumed := s.places.Get(key)
	next := place{after: start.after}
	visit := func(entry string) error {
		b.spend(entryWork)
		found, err := l.visit(b, entry)
		if result.add(found) {
			next.good = append(next.good, entry)
		}
		return err
	}
	for _, entry := range start.good {
		there, err := l.has(entry)
		if there {
			err = visit(entry)
		}
		if err != nil {
			return result, err
		}
	}
	moved := false
	whole, err := l.from(start.after, func(entry string) (goOn bool, err error) {
		if moved && b.isSpent() {
			return false, nil
		}
		if next.after = entry; slices.Contains(start.good, entry) {
			return true, nil
		}
		moved = true
		return true, visit(entry)
	})
	result.Incomplete = result.Incomplete || !whole
	if err == nil && (resumed || !whole) {
		s.places.Add(key, next)
	}
	return result, err
}

// from yields the entries after start, and then those up to it. It reports whether yield has taken them all.
func (l list) from(start string, yield func(entry string) (goOn bool, err error)) (whole bool, err error) {
	for after, wrapped := start, false; ; {
		entries, more, err := l.page(after)
		if err != nil {
			return false, err
		}
		for _, after = range entries {
			if wrapped && after > start {
				return true, nil
			}
			if goOn, err := yield(after); !goOn || err != nil {
				return false, err
			}
		}
		switch {
		case more:
		case wrapped || start == "":
			return true, nil
		default:
			after, wrapped = "", true
		}
	}
}
