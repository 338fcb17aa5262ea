package share

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// noticeableWait is how long a request waits before its pool counts as under pressure, and pressureLasts for how long it then does.
	noticeableWait = time.Second
	pressureLasts  = time.Minute
	// maxNamed bounds the holders that a note names.
	maxNamed = 3
)

// Pressure remembers which limits of a node have lately held requests back. The zero value is ready, and nil remembers nothing.
type Pressure struct {
	mu    sync.Mutex
	notes map[string]note
}

type note struct {
	text string
	at   time.Time
}

// Note records that a limit has held a request back. It calls describe at most once a second for each limit.
func (p *Pressure) Note(limit string, describe func() string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.notes[limit].at) < noticeableWait {
		return
	}
	if p.notes == nil {
		p.notes = map[string]note{}
	}
	p.notes[limit] = note{describe(), time.Now()}
}

// Notes returns a sentence for each such limit.
func (p *Pressure) Notes() (notes []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.notes, func(_ string, n note) bool { return time.Since(n.at) > pressureLasts })
	for _, limit := range slices.Sorted(maps.Keys(p.notes)) {
		notes = append(notes, p.notes[limit].text)
	}
	return notes
}

func (p *Pool) report(delayed Party) {
	if p.name != "" {
		delayed.Pressure.Note(p.name, p.describe)
	}
}

// describe names those who hold most.
func (p *Pool) describe() string {
	amounts := map[string]int64{}
	p.mu.Lock()
	for party, amount := range p.holders {
		amounts[party.String()] += amount
	}
	p.mu.Unlock()
	heaviest := slices.SortedFunc(maps.Keys(amounts), func(a, b string) int { return cmp.Or(cmp.Compare(amounts[b], amounts[a]), cmp.Compare(a, b)) })
	sentence := []string{fmt.Sprintf("in the last minute, requests have met the limit of %d %s at once", p.size, p.name)}
	for _, label := range heaviest[:min(len(heaviest), maxNamed)] {
		sentence = append(sentence, fmt.Sprintf("%s had %d", label, amounts[label]))
	}
	return strings.Join(sentence, "; ") + " (docs/limits.md#how-teams-share-a-node)"
}
