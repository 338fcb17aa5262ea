package operator

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// sketch makes the nodes n1, n2, ... of words like "a* b c-". A word begins with the zone, or _ for none. Then * makes the
// leader, - a node that is unreachable, x one that is down, n a non-voter, w a witness, r a node that is rolled back,
// ! one with lost writes, u one that stays unready, and ~ one that answers only other nodes. The links
// between nodes with < and nodes with > are broken.
func sketch(words string) (nodes []assessedNode) {
	fields := strings.Fields(words)
	for i, word := range fields {
		has := func(mark string) bool { return strings.Contains(word[1:], mark) }
		name := fmt.Sprint("n", i+1)
		n := assessedNode{
			ID: name, UUID: name, Zone: strings.Trim(word[:1], "_"), State: cluster.StateActive, Leader: has("*"),
			Voter:   !has("n") && !has("r"),
			Witness: has("w"), RolledBack: has("r"), suspended: has("r"), unready: has("u"), runs: has("~"),
		}
		for j, other := range fields {
			if has("<") && strings.Contains(other, ">") || has(">") && strings.Contains(other, "<") {
				n.cutFrom = append(n.cutFrom, fmt.Sprint("n", j+1))
			}
		}
		if !n.Witness {
			n.Shards, n.FreeBytes, n.CapacityBytes = 1, 10, 100
		}
		if has("-") || has("~") {
			n.State = cluster.StateUnreachable
		} else if has("x") {
			n.State = cluster.StateDown
		}
		if has("!") {
			n.LostWrites = &time.Time{}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

var (
	errCutOff = fmt.Errorf("%w for 15s", ErrNoMajority)
	tooFew    = layout.ErrInsufficientNodes
)

var outages = []struct {
	name, nodes string
	blobs       cluster.BlobCounts
	in          situation
	health      cluster.Health
	// remedy is the beginning of the remedy, and problem a part of a problem. No problem matches never.
	condition, summary, remedy, problem, never string
}{
	{name: "all is well", nodes: "_* _ _", health: cluster.HealthOK, condition: "ok", summary: "pulls and pushes work"},
	{
		name: "one of three is down", nodes: "_* _ _x", blobs: cluster.BlobCounts{Degraded: 10},
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		problem: "being rebuilt",
	},
	{
		name: "the leader has just died", nodes: "_ _ _-",
		health: cluster.HealthDegraded, condition: "electing",
		summary: "tags and pushes wait for an election; pulls by digest work", never: "can't serve",
	},
	{
		name: "two of three are away", nodes: "_ _- _x",
		blobs: cluster.BlobCounts{Degraded: 1, Lost: 10, OutOfReach: 10},
		in:    situation{writes: errCutOff, placement: tooFew}, health: cluster.HealthLosing, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work, except for 10 blobs that are out of reach; " +
			"no blob is known to be gone",
		remedy: "start n2 and n3 again", problem: "reaches 1 of 3 voters", never: "rebuilt|lost|atoll node remove|progress",
	},
	{
		name: "two of three are away, and readiness lags behind", nodes: "_ _- _-", in: situation{placement: tooFew},
		health: cluster.HealthDegraded, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "start n2 and n3 again", problem: "can't serve tags or pushes", never: "rebuilt",
	},
	{
		name: "tags are read without a quorum", nodes: "_ _- _-", in: situation{writes: errCutOff, placement: tooFew, staleTags: true},
		health: cluster.HealthReadOnly, condition: "read-only",
		summary: "without a quorum, pushes fail at this node, and its tags may be out of date; pulls work",
		remedy:  "start n2 and n3 again", problem: "can't serve pushes",
	},
	{
		name: "all answer, and none is elected", nodes: "_ _ _", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "check that the voters reach each other", problem: "cluster.election-timeout",
	},
	{
		name: "a quorum, but too few shards", nodes: "_* _ _ _x _x", blobs: cluster.BlobCounts{Lost: 2, OutOfReach: 2},
		health: cluster.HealthLosing, condition: "partly-available",
		summary: "pushes work; pulls work, except for 2 blobs that are out of reach; no blob is known to be gone",
		remedy:  "start n4 and n5 again", problem: "don't wipe or remove", never: "being rebuilt|atoll node remove",
	},
	{
		name: "some blobs are gone, and others out of reach", nodes: "_* _ _-",
		blobs:  cluster.BlobCounts{Lost: 3, OutOfReach: 2},
		health: cluster.HealthLosing, condition: "losing",
		summary: "pushes work; pulls work, except for 1 blobs that are gone and 2 that are out of reach",
		remedy:  "start n3 again", problem: "1 blobs are lost",
	},
	{
		name: "blobs are gone", nodes: "_* _ _", blobs: cluster.BlobCounts{Lost: 3},
		health: cluster.HealthLosing, condition: "losing",
		summary: "pushes work; pulls work, except for 3 blobs that are gone", remedy: "run 'atoll cluster refill'",
	},
	{
		name: "one data node and a witness are left", nodes: "a* bx cw", blobs: cluster.BlobCounts{Degraded: 2},
		in:     situation{placement: tooFew},
		health: cluster.HealthDegraded, condition: "read-only", summary: "pushes of new layers fail; pulls work",
		remedy: "start n2 again", problem: "no other node can take its shards", never: "rebuilt|progress",
	},
	{
		name: "the witness is down", nodes: "a* b cwx",
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		problem: "holds no shards", never: "rebuilt",
	},
	{
		name: "a zone is away", nodes: "a- a- b* b c",
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		problem: "no node of zone a answers (n1, n2)",
	},
	{
		name: "a node catches up after a rollback", nodes: "_* _r _",
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		problem: "n2 was rolled back",
	},
	{
		name: "a rolled-back node waits for a silent one", nodes: "_- _r _", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "start n1 again, with the same data; if that is impossible for good, run 'atoll cluster continue --without n1' on the machine of n2",
		problem: "it waits for n1", never: "cluster recover|see docs/recover",
	},
	{
		name: "it waits for two", nodes: "_- _r _ _ _-", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "start n1 and n5 again", problem: "'atoll cluster continue --without n1,n5'",
	},
	{
		name: "too few answer to continue", nodes: "_- _r _-", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "start n1 and n3 again", problem: "docs/recover.md", never: "atoll cluster continue",
	},
	{
		name: "a node has lost writes", nodes: "_x! _* _",
		health: cluster.HealthDegraded, condition: "needs-rescue", summary: "pulls and pushes work",
		remedy: "run 'atoll node rescue' on the machine of n1", problem: "n1 has stopped", never: "start it|atoll node remove|empty data folder",
	},
	{
		name: "a quorum comes before a rescue", nodes: "_x! _- _", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "needs-rescue",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "start n2 again", problem: "atoll node rescue",
	},
	{
		name: "a node stays unready", nodes: "_* _u _",
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		problem: "n2 answers, but stays unready",
	},
	{
		name: "without a quorum, no node is blamed for being unready", nodes: "_ _u _u", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "check that the voters reach each other", never: "stays unready",
	},
	{
		name: "the witness does not reach a room", nodes: "a* a b< b< _w>",
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		problem: "separates n3 and n4 from n5,", never: "n5 from",
	},
	{
		name: "a split, at the witness", nodes: "a*< a< bu> bu> _w",
		health: cluster.HealthDegraded, condition: "degraded", summary: "pulls and pushes work",
		remedy: "mend the link that separates n1 and n2 from n3 and n4", problem: "n4 answers, but stays unready",
	},
	{
		name: "a split, in the room without a quorum", nodes: "a~ a~ b bu _w", in: situation{writes: errCutOff},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "without a quorum, tags and pushes fail at this node; pulls by digest work",
		remedy:  "mend the link from this node to n1 and n2", problem: "but answers others", never: "start |election-timeout|power",
	},
	{
		name: "a split, and a node is dead", nodes: "a~ a- b* b _w", blobs: cluster.BlobCounts{Lost: 1, OutOfReach: 1},
		health: cluster.HealthLosing, condition: "partly-available",
		summary: "pushes work; pulls work, except for 1 blobs that are out of reach; no blob is known to be gone",
		remedy:  "start n2 again, with the same data, and mend the link from this node to n1,",
	},
	{
		name: "the audit log fails", nodes: "_* _ _", in: situation{unaudited: true},
		health: cluster.HealthOK, condition: "read-only",
		summary: "without its audit log, this node refuses pushes; pulls work",
	},
	{
		name: "pulls need it too", nodes: "_* _ _", in: situation{unaudited: true, auditsPulls: true},
		health: cluster.HealthOK, condition: "unavailable",
		summary: "without its audit log, this node refuses pulls and pushes",
	},
	{
		name: "this node stops", nodes: "_* _ _", in: situation{writes: errors.New("shutting down")},
		health: cluster.HealthReadOnly, condition: "unavailable",
		summary: "tags and pushes fail at this node; pulls by digest work",
	},
}

func TestOutages(t *testing.T) {
	role := regexp.MustCompile(` (leader|voter) `)
	for _, test := range outages {
		t.Run(test.name, func(t *testing.T) {
			s := &assessment{Nodes: sketch(test.nodes), Blobs: test.blobs}
			s.judge(test.in)
			s.conclude(test.in)
			if s.Health != test.health || s.Condition != test.condition || s.Summary != test.summary {
				t.Errorf("%s, %s: %s\nwant %s, %s: %s", s.Health, s.Condition, s.Summary, test.health, test.condition, test.summary)
			}
			if !strings.HasPrefix(s.Remedy, test.remedy) || (s.Remedy == "") != (test.remedy == "") {
				t.Errorf("the remedy is %q, want %q", s.Remedy, test.remedy)
			}
			problems := strings.Join(s.Problems, "\n")
			if !strings.Contains(problems, test.problem) || test.never != "" && regexp.MustCompile(test.never).MatchString(problems) {
				t.Errorf("want %q and never %q in:\n%s", test.problem, test.never, problems)
			}
			if text := problems + s.Summary + s.Remedy; role.MatchString(text) {
				t.Errorf("a script that counts voters would count a line of:\n%s", text)
			}
		})
	}
}

func TestSpaceCountsOnlyDataNodesThatAnswer(t *testing.T) {
	got, want := *spaceOf(sketch("a* a b- bx cw")), (cluster.Space{Nodes: 2, FreeBytes: 20, CapacityBytes: 200})
	if got != want {
		t.Errorf("space is %+v, want %+v", got, want)
	}
}
