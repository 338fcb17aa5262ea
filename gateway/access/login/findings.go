package login

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

const (
	// findingLife is how long the status reports what one login has shown.
	findingLife = time.Hour
	// findingPause is the shortest time between two log lines about the same kind of finding.
	findingPause = time.Minute
)

// findings are things about recent logins that an operator should know. It keeps the last one of each kind.
type findings struct {
	mu     sync.Mutex
	byKind map[string]finding
}

type finding struct {
	text string
	// problem is false for what may be as intended.
	problem    bool
	at, logged time.Time
}

// add remembers and logs a finding. There are few kinds, and clients don't choose them.
func (f *findings) add(log zerolog.Logger, kind, text string, problem bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := finding{text: text, problem: problem, at: time.Now(), logged: f.byKind[kind].logged}
	if next.at.Sub(next.logged) >= findingPause {
		next.logged = next.at
		log.Warn().Msg(text)
	}
	if f.byKind == nil {
		f.byKind = make(map[string]finding)
	}
	f.byKind[kind] = next
}

// soften turns a problem into a note.
func (f *findings) soften(kind string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known, found := f.byKind[kind]; found {
		known.problem = false
		f.byKind[kind] = known
	}
}

// recent returns the findings that are still reported.
func (f *findings) recent() (problems, notes []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, kind := range slices.Sorted(maps.Keys(f.byKind)) {
		switch known := f.byKind[kind]; {
		case time.Since(known.at) >= findingLife:
		case known.problem:
			problems = append(problems, known.text)
		default:
			notes = append(notes, known.text)
		}
	}
	return problems, notes
}
