package proxies

import (
	"fmt"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// noteLife is how long a note stands after its cause was last seen.
const noteLife = time.Hour

// Notes collects misconfigurations between a node and the proxies in front of it. Clients can cause notes too, so there
// is at most one of each kind, logged when it is new. The zero value is ready to use.
type Notes struct {
	mu    sync.Mutex // guards notes
	notes [noteKinds]note
}

// Kinds of notes.
const (
	NoteForwarded = iota // Forwarded headers from an untrusted peer
	NotePassword         // passwords in clear text
	NoteHeader           // refused PROXY headers
	noteKinds
)

type note struct {
	text string
	// seen is when the cause was last seen; zero for never.
	seen time.Time
}

// Texts returns the current notes.
func (n *Notes) Texts() (texts []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, note := range n.notes {
		if note.stands(time.Now()) {
			texts = append(texts, note.text)
		}
	}
	return texts
}

func (n note) stands(now time.Time) bool {
	return !n.seen.IsZero() && now.Sub(n.seen) < noteLife
}

// Add records the cause for a note.
func (n *Notes) Add(kind int, log zerolog.Logger, format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	note, now := &n.notes[kind], time.Now()
	if !note.stands(now) {
		note.text = fmt.Sprintf(format, args...)
		log.Warn().Msg(note.text)
	}
	note.seen = now
}
