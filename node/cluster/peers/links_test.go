package peers

import (
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// report is that of a node which has run for so many seconds, has answered so many seconds ago, and misses others for so many.
func report(id string, running, silence int64, misses map[string]int64) Report {
	links := &atoll.Links{SilentMs: map[string]int64{}}
	for other, seconds := range misses {
		links.SilentMs[other] = seconds * 1000
	}
	return Report{ID: id, Silence: time.Duration(silence) * time.Second, Stats: &atoll.HeartbeatResponse{RunningMs: running * 1000, Links: links}}
}

func TestBrokenLinksAreToldFromDeadNodes(t *testing.T) {
	missesB := func(seconds int64) Report { return report("a", 60, 0, map[string]int64{"b": seconds}) }
	for name, test := range map[string]struct {
		a, b         Report
		cut, vouches bool
	}{
		"all is well":               {a: report("a", 60, 0, nil), b: report("b", 60, 0, nil)},
		"a does not reach b":        {a: missesB(9), b: report("b", 60, 1, nil), cut: true},
		"b has just died":           {a: missesB(5), b: report("b", 60, 4, nil)},
		"b is dead":                 {a: missesB(9), b: report("b", 60, 9, nil)},
		"b has just started":        {a: missesB(30), b: report("b", 1, 0, nil)},
		"only a reaches b":          {a: report("a", 60, 0, nil), b: report("b", 60, 6, nil), vouches: true},
		"only a has ever reached b": {a: report("a", 60, 0, nil), b: Report{ID: "b", Silence: time.Minute}, vouches: true},
		"this node has just begun":  {a: report("a", 60, 0, nil), b: Report{ID: "b", Silence: time.Second}},
		"both have just died":       {a: report("a", 60, 4, nil), b: report("b", 60, 5, nil)},
		"a reports no links": {a: Report{ID: "a", Stats: &atoll.HeartbeatResponse{}},
			b: report("b", 60, 30, nil)},
	} {
		if cut, vouches := test.a.IsCutFrom(test.b), test.a.Vouches(test.b); cut != test.cut || test.b.IsCutFrom(test.a) != cut || vouches != test.vouches {
			t.Errorf("%s: cut %t, vouches %t", name, cut, vouches)
		}
	}
}

func TestStaysUnready(t *testing.T) {
	// Each letter is a second: r for ready, u for unready, c for closing, and - for no answer.
	for _, test := range []struct {
		answers string
		running int64
		want    bool
	}{
		{"ruuuuuu", 60, true},
		{"ruuu", 60, false},
		{"uuuuuuur", 60, false},
		{"uuuuruuuu", 60, false},
		{"uuuuuuu", 7, false},
		{"rccccccc", 60, false},
		{"u------u", 60, false},
	} {
		p, start := &Watcher{known: map[string]*peer{}}, time.Now().Add(-time.Duration(len(test.answers))*time.Second)
		for i, letter := range test.answers {
			if letter != '-' {
				answer := &atoll.HeartbeatResponse{Ready: letter == 'r', Closing: letter == 'c', RunningMs: test.running * 1000}
				p.peer("a").hear(answer, start.Add(time.Duration(i)*time.Second))
			}
		}
		if got := p.reportOf("a").StaysUnready(); got != test.want {
			t.Errorf("%s after %d s: %t", test.answers, test.running, got)
		}
	}
}
