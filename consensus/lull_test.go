package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestLullHoldsOnlyRepetitions(t *testing.T) {
	type message = raft.AppendEntriesRequest
	told := message{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7}
	nothing := func(*lull) {}
	for _, test := range []struct {
		name    string
		between func(*lull)
		next    message
		want    time.Duration
	}{
		{"a repetition", nothing, told, time.Minute},
		{"after a heartbeat", func(l *lull) { l.sent("a", &message{Term: 2}, true) }, told, time.Minute},
		{"until the log grows", func(l *lull) { time.AfterFunc(time.Second, func() { l.storing(8) }) }, told, time.Second},
		{"the log has grown", func(l *lull) { l.storing(8) }, told, 0},
		{"after a failure", func(l *lull) { l.sent("a", &told, false) }, told, 0},
		{"until a heartbeat fails", func(l *lull) { time.AfterFunc(time.Second, func() { l.sent("a", &message{Term: 2}, false) }) }, told, time.Second},
		{"a heartbeat", nothing, message{Term: 2}, 0},
		{"entries", nothing, message{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7, Entries: []*raft.Log{{}}}, 0},
		{"a new commit index", func(l *lull) { l.storing(8) }, message{Term: 2, PrevLogEntry: 8, LeaderCommitIndex: 8}, 0},
		{"a new term", nothing, message{Term: 3, PrevLogEntry: 7, LeaderCommitIndex: 7}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, began := newLull(time.Minute, nil), time.Now()
			l.storing(7)
			l.sent("a", &told, true)
			test.between(l)
			l.hold("b", &test.next) // was told nothing
			l.hold("a", &test.next)
			if held := time.Since(began); held != test.want {
				t.Errorf("%s: held for %s, want %s", test.name, held, test.want)
			}
		})
	}
}
