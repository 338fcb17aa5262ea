package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// membersOf returns voters with one-letter names. Each word of the story is a fact: "a-b" says that a gets no answer from b, "a<b" that
// it sends to b slowly, "a#b" that large packets from b are lost, "a~b" that its lane to b is full, "a!" that it is busy, "a*" that
// it has just started, "a?" that it is not heard from, "a_" that its disk reads slowly, and "a^" that its disk is fast.
func membersOf(names, story string) (members []member) {
	for name := range strings.SplitSeq(names, "") {
		links := &atoll.Links{SilentMs: map[string]int64{}, Faults: map[string]*atoll.LinkFault{}, BytesPerSecond: 1e6}
		members = append(members, member{id: name, name: name, voter: true, running: time.Hour, links: links})
	}
	for fact := range strings.FieldsSeq(story) {
		m := &members[strings.Index(names, fact[:1])]
		switch other := fact[2:]; fact[1] {
		case '-':
			m.links.SilentMs[other] = 6000
		case '<':
			m.links.Faults[other] = &atoll.LinkFault{Kind: atoll.LinkFault_KIND_SLOW, Receiving: true, BytesPerSecond: 1.25e6, UsualBytesPerSecond: 125e6}
		case '#':
			m.links.Faults[other] = &atoll.LinkFault{Kind: atoll.LinkFault_KIND_LOSES_LARGE_PACKETS, Sending: true}
		case '~':
			m.links.Congested = append(m.links.Congested, other)
		case '_':
			m.links.SlowDisk = &atoll.SlowDisk{Folder: "/data", Reading: true, BytesPerSecond: 1e6}
		case '^':
			m.links.DiskBytesPerSecond = 200e6
		case '!':
			m.links.Busy = true
		case '*':
			m.running = time.Second
		case '?':
			m.links = nil
		}
	}
	return members
}

func TestVerdicts(t *testing.T) {
	for _, test := range []struct{ name, nodes, story, aside, isolated, says string }{
		{"all is well", "abc", "", "", "", ""},
		{"busy", "abc", "a! b!", "", "", "busy: transfers fill the network link of a, b"},
		{"dead", "abc", "a-c b-c c?", "", "", ""},
		{"just back", "abc", "a-c b-c c*", "", "", ""},
		{"firewall", "abc", "b-a c-a", "a", "", "connections from b, c to a fail"},
		{"can't call out", "abc", "a-b a-c", "", "a", "connections from a to b fail"},
		{"large packets", "abc", "a-c b-c a#c b#c c?", "c", "", "large packets from c to a, b are lost"},
		{"large packets pass again", "abc", "a#c b#c", "", "", ""},
		{"slow", "abc", "a<c b<c", "c", "", "from a, b to c carries 10.0 Mbit/s, and other links 1000"},
		{"one word is not enough", "abc", "a<c", "", "", "from a to c carries"},
		{"nor is that of a minority", "abcde", "a<e b<e", "", "", "from a, b to e"},
		{"needed for the quorum", "abcde", "a<c b<c d? e?", "", "", "from a, b to c"},
		{"all accuse all", "abc", "a<b a<c b<a b<c c<a c<b", "a", "", "node a is set aside"},
		{"slow disk", "abc", "a^ b^ c_", "c", "", "disk /data of c is reading at most 1.0 MB/s, and those of other nodes 200 MB/s"},
		{"its own word does not count", "abc", "a^ c^ c_", "", "", "disk /data of c"},
		{"nothing to compare a disk with", "abc", "c_", "", "", ""},
		{"slow disk that the quorum needs", "abcde", "a^ b^ c_ d? e?", "", "", "disk /data of c"},
		{"two rooms and a witness", "abcdw", "a-c a-d b-c b-d c-a c-b d-a d-b", "", "", ""},
	} {
		verdicts := judge(membersOf(test.nodes, test.story))
		var aside, isolated string
		for name := range strings.SplitSeq(test.nodes, "") {
			if verdicts[name].setAside {
				aside += name
			}
			if verdicts[name].isolatedFor >= failedAfter {
				isolated += name
			}
		}
		says := strings.Join(slices.Concat(describe(verdicts)), "\n")
		if aside != test.aside || isolated != test.isolated || !strings.Contains(says, test.says) || test.says == "" && says != "" {
			t.Errorf("%s: %q is set aside, %q is isolated, and the status says %q", test.name, aside, isolated, says)
		}
	}
}

func TestWhenANodeIsProbed(t *testing.T) {
	for _, test := range []struct {
		name, story string
		expected    uint64
		want        bool
	}{
		{"idle", "", 100e6, false},
		{"all are busy alike", "a! b! c! a~c", 1e6, false},
		{"a third node waits for it", "b~c", 100e6, true},
		{"it moves what it can", "a~c", 1.2e6, false},
		{"it was much faster", "a~c", 100e6, true},
		{"it is accused", "b<c", 1e6, true},
	} {
		members := membersOf("abc", test.story)
		if got := isDoubtful(members[2], members, test.expected); got != test.want {
			t.Errorf("%s: doubtful is %t", test.name, got)
		}
	}
}

func TestSlowNodeStaysSlowUntilItIsFaster(t *testing.T) {
	slow := probeResult{found: time.Now(), fault: &atoll.LinkFault{Kind: atoll.LinkFault_KIND_SLOW, UsualBytesPerSecond: 10e6}}
	for next, want := range map[probeResult]bool{
		{at: slow.found}:                                     true,
		{at: slow.found, bytesPerSecond: 1e6}:                true,
		{at: slow.found, bytesPerSecond: 9e6}:                false,
		{at: slow.found.Add(faultLife), bytesPerSecond: 1e6}: false,
	} {
		if got := next.after(slow).fault != nil; got != want {
			t.Errorf("after %+v, slow is %t", next, got)
		}
	}
}

func TestDistanceIsNoFault(t *testing.T) {
	const usual = 500e6
	slow := probeResult{found: time.Now(), fault: &atoll.LinkFault{Kind: atoll.LinkFault_KIND_SLOW, UsualBytesPerSecond: usual}}
	for next, want := range map[probeResult]bool{
		{distance: time.Millisecond, bytesPerSecond: 12e6}:        true,
		{distance: 100 * time.Millisecond, bytesPerSecond: 12e6}:  false,
		{distance: 200 * time.Millisecond, bytesPerSecond: 3e6}:   false,
		{distance: 200 * time.Millisecond, bytesPerSecond: 1.2e6}: true,
	} {
		next.at = slow.found
		found := isSlowAt(next.distance, next.bytesPerSecond, usual)
		if stays := next.after(slow).fault != nil; found != want || stays != want {
			t.Errorf("%d bytes a second at %s: found slow %t, stays slow %t", next.bytesPerSecond, next.distance, found, stays)
		}
	}
}

func TestProbeThatDisagreesIsRepeatedOnce(t *testing.T) {
	accused := judge(membersOf("abc", "b<c"))["c"]
	first := probeResult{at: time.Now()}.after(probeResult{})
	second := probeResult{at: time.Now()}.after(first)
	got := [...]bool{first.mayRepeat(verdict{}), first.mayRepeat(accused), second.mayRepeat(accused)}
	if got != [...]bool{false, true, false} {
		t.Errorf("repeated without a complaint, with one, and once more: %v", got)
	}
}
