package guard

import (
	"encoding/binary"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/proto"
)

// committedFile names the last command that this node knew to be committed: its term, its log index and when the term began, in 8
// bytes each, and their checksum.
//
// The state reaches the disk up to a second after a command, and Raft keeps its commit index only in memory. Without this file, a node
// that was killed could not tell its last acknowledged writes from entries that may be dropped. The file is never synced, so it
// costs next to nothing. If it is outdated or damaged after a power failure, the state alone counts.
const committedFile = "committed"

// readCommitted returns the file's position; nil if there is none.
func readCommitted(dir string) *proto.LogPosition {
	content, err := os.ReadFile(filepath.Join(dir, committedFile))
	if err == nil {
		content, err = logstore.Unseal([]byte(committedFile), content)
	}
	if err != nil || len(content) != 3*8 {
		return nil
	}
	number := func(n int) uint64 { return binary.BigEndian.Uint64(content[8*n:]) }
	return &proto.LogPosition{Term: number(0), Index: number(1), TermBeganUnixNs: int64(number(2))}
}

// commitWriter is the open file, and the term of the entries that Raft has last handed to the state machine. Only
// the state machine's goroutine uses it.
type commitWriter struct {
	file *os.File // nil until the first write
	// term is that of the last entry, and began when it began.
	term  uint64
	began int64
}

// NoteCommitted is called with committed entries before they are applied. It writes down the last one and where terms start.
func (g *Guard) NoteCommitted(entries []*raft.Log) {
	for _, entry := range entries {
		if entry.Term != g.commits.term {
			g.enter(entry)
		}
	}
	if !g.isOn() {
		return
	}
	if g.commits.file == nil {
		var err error
		if g.commits.file, err = os.OpenFile(filepath.Join(g.cfg.Dir, committedFile), os.O_CREATE|os.O_WRONLY, 0o600); err != nil {
			return // The next entries try again.
		}
	}
	content := make([]byte, 0, 3*8)
	for _, n := range [...]uint64{g.commits.term, entries[len(entries)-1].Index, uint64(g.commits.began)} {
		content = binary.BigEndian.AppendUint64(content, n)
	}
	_, _ = g.commits.file.WriteAt(logstore.Seal([]byte(committedFile), content), 0) // After an error the state alone counts.
}

// enter takes the first entry of a term that this process sees. Each leader begins with a no-op, which does not reach the state
// machine. If the entry follows that, it is the term's first command.
func (g *Guard) enter(entry *raft.Log) {
	previous := g.commits.term
	if index, term := g.cfg.Applied(); previous == 0 && index < entry.Index {
		previous = term
	}
	var first raft.Log
	if err := g.cfg.Log.Cache.GetLog(entry.Index-1, &first); err == nil &&
		first.Type == raft.LogNoop && first.Term == entry.Term && !first.AppendedAt.IsZero() {
		g.learnTerms(&proto.TermStart{Term: first.Term, Index: first.Index, BeganUnixNs: first.AppendedAt.UnixNano(), PreviousTerm: previous})
	}
	now, _ := g.History()
	g.commits.term, g.commits.began = entry.Term, beganAt(now.Terms, entry.Term)
}

// NoteRestored is called when a snapshot has replaced the state. It may have terms that this process has not seen.
func (g *Guard) NoteRestored() { g.commits.term = 0 }
