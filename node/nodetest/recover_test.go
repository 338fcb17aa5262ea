package nodetest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/recovery"
	"github.com/atollregistry/atoll/node/recovery/lineage"
	"github.com/atollregistry/atoll/node/recovery/verify"
)

// openRecovery opens the data folder of a stopped member.
func (m *Member) openRecovery(rejoin bool) *recovery.Recovery {
	m.cluster.t.Helper()
	opened, err := recovery.OpenWithDialer(m.Config, rejoin, zerolog.Nop(), clientNetwork(m.cluster.t).Dial)
	if err != nil {
		m.cluster.t.Fatalf("open recovery of %s: %v", m.Config.Name, err)
	}
	return opened
}

func (m *Member) closeRecovery(recovery *recovery.Recovery) {
	m.cluster.t.Helper()
	if err := recovery.Close(); err != nil {
		m.cluster.t.Errorf("close recovery of %s: %v", m.Config.Name, err)
	}
}

// survey is what the operator is told before a recovery.
func (m *Member) survey(rejoin bool) *recovery.Survey {
	m.cluster.t.Helper()
	recovery := m.openRecovery(rejoin)
	defer m.closeRecovery(recovery)
	survey, err := recovery.Survey(m.cluster.t.Context(), rejoin)
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	return survey
}

// recoverCluster is atoll cluster recover --yes, and returns the id that the cluster got.
func (m *Member) recoverCluster(done func(step string)) string {
	m.cluster.t.Helper()
	if refusal := m.survey(false).Refusal(); refusal != nil {
		m.cluster.t.Fatalf("recover %s: %v", m.Config.Name, refusal)
	}
	recovery := m.openRecovery(false)
	defer m.closeRecovery(recovery)
	id, err := recovery.Recover(done)
	if err != nil {
		m.cluster.t.Fatalf("recover %s: %v", m.Config.Name, err)
	}
	return id
}

// rejoin is atoll cluster recover --rejoin --yes.
func (m *Member) rejoin(done func(step string)) {
	m.cluster.t.Helper()
	survey := m.survey(true)
	if refusal := survey.Refusal(); refusal != nil {
		m.cluster.t.Fatalf("rejoin %s: %v", m.Config.Name, refusal)
	}
	recovery := m.openRecovery(true)
	defer m.closeRecovery(recovery)
	if err := recovery.Rejoin(survey.Recovered.ID, done); err != nil {
		m.cluster.t.Fatalf("rejoin %s: %v", m.Config.Name, err)
	}
}

func anyStep(string) {}

// wantSuperseded fails unless the node ends by itself since its cluster was recovered.
func (m *Member) wantSuperseded() {
	m.cluster.t.Helper()
	err := m.WaitEnd()
	if !errors.Is(err, lineage.ErrSuperseded) || !strings.Contains(err.Error(), "atoll cluster recover --rejoin") {
		m.cluster.t.Errorf("node %s of the cluster as it was ended with %v", m.Config.Name, err)
	}
}

// lost lists what the cluster can't read back.
func (m *Member) lost() []string {
	m.cluster.t.Helper()
	var digests []string
	err := verify.Verify(m.cluster.t.Context(), m.Config.Home(), 0, func(v verify.Verified) error {
		if v.Found != nil {
			digests = append(digests, v.Found.Digest)
		}
		return nil
	})
	if err != nil {
		m.cluster.t.Errorf("verify: %v", err)
	}
	return digests
}

// Two of three nodes are gone, one with its disk. The third is recovered, the second
// rejoins with its shards, and a new one takes the place of the lost one.
func TestRecoverFromLossOfQuorum(t *testing.T) { nettest.Run(t, testRecoverFromLossOfQuorum) }

func testRecoverFromLossOfQuorum(t *testing.T) {
	c := Start(t, 3, quickExpiry)
	push(t, c, "a/image", "v1", 1, c.Members...) // what can't be read takes 3 s each to be given up
	chosen, second, gone := c.Members[0], c.Members[1], c.Members[2]
	_, err := recovery.OpenRecovery(chosen.Config, false, zerolog.Nop())
	wantError(t, err, "in use by another atoll process")
	chosen.Crash()
	wantError(t, chosen.survey(false).Refusal(), "node n2 at "+second.Config.Cluster.Address+" runs")
	second.Crash()
	gone.Crash()
	gone.Wipe()
	wantError(t, second.survey(true).Refusal(), "no node answers from a cluster that was recovered")

	id := chosen.recoverCluster(anyStep)
	wantError(t, chosen.survey(false).Refusal(), "the only voter")
	// A voter of the cluster as it was runs already, and does not keep it from starting.
	second.Start()
	chosen.Start()
	second.wantSuperseded()
	chosen.WaitReady()
	status, err := chosen.Status()
	if err != nil || status.Cluster != id || status.Health != cluster.HealthLosing || len(status.Nodes) != 3 ||
		len(status.Notes) != 1 {
		t.Errorf("status of the recovered node is %+v, %v", status, err)
	}
	if lost := chosen.lost(); uint64(len(lost)) != status.Blobs.Lost {
		t.Errorf("verify finds %d blobs that can't be read, status says %d", len(lost), status.Blobs.Lost)
	}

	tags := slices.DeleteFunc(c.Acked(), func(a Acked) bool { return a.Tag == "" })
	chosen.readsMeanwhile(tags[0], func() {
		second.Start()
		second.wantSuperseded()
	})
	wantError(t, second.survey(false).Refusal(), "run 'atoll cluster recover --rejoin' here")
	second.rejoin(anyStep)
	wantError(t, second.survey(true).Refusal(), "already belongs to the recovered cluster")
	second.Start()
	second.WaitReady()
	if lost := append(chosen.lost(), second.lost()...); len(lost) > 0 {
		t.Errorf("with both nodes, these can't be read: %v", lost)
	}
	for _, acked := range c.Acked() {
		for _, m := range []*Member{chosen, second} {
			if err := m.Read(acked); err != nil {
				t.Errorf("acknowledged content is not there: %v", err)
			}
		}
	}
	push(t, c, "a/image", "after", 5, chosen, second)
	gone.Start()
	gone.WaitReady()
	c.Check()
}

// readsMeanwhile reads a tag from a member again and again while something happens. No
// read may fail.
func (m *Member) readsMeanwhile(tag Acked, happens func()) {
	m.cluster.t.Helper()
	over, reads := make(chan struct{}), make(chan int)
	go func() { // ends when it has happened; received from below
		for n := 0; ; n++ {
			select {
			case <-over:
				reads <- n
				return
			case <-time.After(10 * time.Millisecond):
			}
			if _, _, err := m.expect(http.StatusOK, "HEAD", "/v2/"+tag.Repository+"/manifests/"+tag.Tag, nil); err != nil {
				m.cluster.t.Errorf("read meanwhile: %v", err)
			}
		}
	}()
	happens()
	close(over)
	m.cluster.t.Logf("%d reads meanwhile", <-reads)
}

// Three of five nodes are gone with their disks, and are given up. What the others can't
// read is known, and heals by being pushed again.
func TestRecoverTwoOfFive(t *testing.T) { nettest.Run(t, testRecoverTwoOfFive) }

func testRecoverTwoOfFive(t *testing.T) {
	needtest.Slow(t, "loses a whole cluster")
	c := Start(t, 5, quickExpiry)
	push(t, c, "a/image", "v1", 1, c.Members...)
	for _, m := range c.Members {
		m.Crash()
	}
	for _, m := range c.Members[2:] {
		m.Wipe()
	}
	survivors := slices.Clone(c.Members[:2])
	slices.SortFunc(survivors, func(a, b *Member) int {
		x, y := a.survey(false), b.survey(false)
		return cmp.Or(cmp.Compare(y.LastTerm, x.LastTerm), cmp.Compare(y.LastIndex, x.LastIndex))
	})
	chosen, second := survivors[0], survivors[1]
	chosen.recoverCluster(anyStep)
	chosen.Start()
	chosen.WaitReady()
	second.rejoin(anyStep)
	second.Start()
	second.WaitReady()
	status, err := chosen.Status()
	if err != nil || status.Health != cluster.HealthLosing {
		t.Fatalf("status is %+v, %v", status, err)
	}
	lost := second.lost()
	if len(lost) == 0 {
		t.Error("two of five nodes have all shards")
	}
	for _, acked := range c.Acked() {
		if slices.Contains(lost, acked.Digest) {
			continue
		}
		if err := chosen.Read(acked); err != nil {
			t.Errorf("verify did not find: %v", err)
		}
	}
	for _, m := range c.Members[2:] { // one after the other: none waits for the voters that are lost
		removal, err := removeNode(t.Context(), chosen.Config.Home(), m.Config.Name, true)
		if err != nil || !removal.Removed {
			t.Errorf("removal of a lost node is %+v, %v", removal, err)
		}
		m.Start()
		m.WaitReady()
	}
	push(t, c, "a/image", "v1", 1, c.Members...)
	c.Check()
}

// A node with another URL waits for a quorum to record it. It ends like any other when its cluster is recovered without it.
func TestNodeThatWaitsToJoinIsSuperseded(t *testing.T) {
	nettest.Run(t, testNodeThatWaitsToJoinIsSuperseded)
}

func testNodeThatWaitsToJoinIsSuperseded(t *testing.T) {
	c := Start(t, 3)
	chosen, waiting := c.Members[0], c.Members[1]
	for _, m := range c.Members {
		m.Crash()
	}
	chosen.recoverCluster(anyStep)
	waiting.Config.Registry.URL = "http://moved.test"
	waiting.Config.Registry.Unchecked = true // That name is not to be looked up.
	waiting.Start()
	c.Eventually(FormTimeout, "the node to announce its URL", func() error {
		identity, err := os.ReadFile(filepath.Join(waiting.Config.Home(), "node.json"))
		if err == nil && !strings.Contains(string(identity), "announcing") {
			err = fmt.Errorf("its folder says %s", identity)
		}
		return err
	})
	chosen.Start()
	waiting.wantSuperseded()
}

// A node is recovered while the others, which it does not reach, have a quorum. As soon as
// they hear of each other, the cluster as it was ends.
func TestRecoverTooEarly(t *testing.T) { nettest.Run(t, testRecoverTooEarly) }

func testRecoverTooEarly(t *testing.T) {
	c := Start(t, 3, quickExpiry)
	push(t, c, "a/image", "v1", 1, c.Members...)
	hasty, others := c.Members[0], c.Members[1:]
	hasty.Crash()
	c.Isolate(hasty)
	recovery := hasty.openRecovery(false)
	if _, err := recovery.Recover(anyStep); err != nil {
		t.Fatal(err)
	}
	hasty.closeRecovery(recovery)
	hasty.Start()
	hasty.WaitReady()
	if _, err := c.PushBlob("b", Bytes(9, 1000), others...); err != nil {
		t.Fatal(err)
	}
	c.Forget(Digest(Bytes(9, 1000))) // it is what the operator gives up
	// The first of them is back while the other still runs as a node of the cluster as it was.
	for _, m := range others {
		c.Heal(hasty, m)
		m.wantSuperseded()
		if survey := m.survey(true); len(survey.Warnings) != 1 || !strings.Contains(survey.Warnings[0], "has more than the recovered cluster started with") {
			t.Errorf("%s is warned of %q", m.Config.Name, survey.Warnings)
		}
		m.rejoin(anyStep)
		slices.Reverse(m.Config.Join) // so that it asks the cluster as it was first
		m.Start()
		m.WaitReady()
	}
	c.Check()
}

// Two nodes are recovered, each without the other. The one that went on from less, or
// later, gives way.
func TestRecoverTwice(t *testing.T) { nettest.Run(t, testRecoverTwice) }

func testRecoverTwice(t *testing.T) {
	c := Start(t, 3, quickExpiry)
	push(t, c, "a/image", "v1", 1, c.Members...)
	for _, m := range c.Members {
		m.Crash()
	}
	first, second, third := c.Members[0], c.Members[1], c.Members[2]
	if a, b := first.survey(false), second.survey(false); cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex)) < 0 {
		first, second = second, first
	}
	first.recoverCluster(anyStep)
	second.recoverCluster(anyStep)
	first.Start()
	second.Start()
	first.WaitReady()
	second.wantSuperseded()
	// What is left of the third is its shards.
	if err := os.RemoveAll(filepath.Join(third.Config.Home(), "raft")); err != nil {
		t.Fatal(err)
	}
	if survey := third.survey(true); !strings.Contains(survey.Fault, "the Raft log is lost") {
		t.Errorf("survey of a node without its log is %+v", survey)
	}
	third.rejoin(anyStep)
	third.Start()
	third.WaitReady()
	if survey := second.survey(true); len(survey.Warnings) != 1 || !strings.Contains(survey.Warnings[0], "was itself recovered") {
		t.Errorf("it is warned of %q", survey.Warnings)
	}
	second.rejoin(anyStep)
	second.Start()
	second.WaitReady()
	c.Check()
}

// A crash after any step of a recovery or of a rejoin keeps the node from starting until
// the same command has completed it.
func TestCrashWhileRecovering(t *testing.T) { nettest.Run(t, testCrashWhileRecovering) }

func testCrashWhileRecovering(t *testing.T) {
	needtest.Slow(t, "recovers at each step anew")
	c := Start(t, 2, quickExpiry)
	push(t, c, "a/image", "v1", 1, c.Members...)
	chosen, second := c.Members[0], c.Members[1]
	chosen.Crash()
	second.Crash()
	var id string
	c.atEachStep(chosen, func(done func(string)) {
		again := chosen.recoverCluster(done)
		if id != "" && again != id {
			t.Errorf("completed, the cluster is called %s, not %s", again, id)
		}
		id = again
	}, "atoll cluster recover --yes")
	chosen.Start()
	chosen.WaitReady()
	c.atEachStep(second, func(done func(string)) { second.rejoin(done) }, "atoll cluster recover --rejoin --yes")
	second.Start()
	second.WaitReady()
	c.Check()
}

// atEachStep runs an operator's command on a stopped member, then from what a crash after
// each of its steps would have left.
func (c *Cluster) atEachStep(m *Member, run func(done func(string)), command string) {
	t := c.t
	t.Helper()
	images := t.TempDir()
	var steps []string
	run(func(step string) {
		steps = append(steps, step)
		if err := copyFolder(m.Config.Home(), filepath.Join(images, fmt.Sprint(len(steps)))); err != nil {
			t.Fatal(err)
		}
	})
	for i, step := range steps {
		t.Logf("%s: crash after: %s", m.Config.Name, step)
		if err := errors.Join(os.RemoveAll(m.Config.Home()), os.Rename(filepath.Join(images, fmt.Sprint(i+1)), m.Config.Home())); err != nil {
			t.Fatal(err)
		}
		m.Start()
		if err := m.WaitEnd(); err == nil || !strings.Contains(err.Error(), "a recovery was interrupted: run '"+command+"' again") {
			t.Errorf("the node ended with %v", err)
		}
		run(anyStep)
	}
	if len(steps) < 3 {
		t.Errorf("steps are %q", steps)
	}
}

// copyFolder copies folders and files, and nothing else, such as sockets.
func copyFolder(from, to string) error {
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		switch {
		case entry.IsDir():
			return os.MkdirAll(target, 0o700)
		case !entry.Type().IsRegular():
			return nil
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(target, content, 0o600)
	})
}
