package nodetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/api/cluster/entries"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

func init() {
	apiRoles = append(apiRoles, roleRequest{"POST /refuse", "/refuse", "{}", operators, ""})
}

func pushesBadTag(command *atoll.Command) bool {
	return slices.Contains(command.GetPutManifest().GetTags(), "bad")
}

func panicAtBadTag(command *atoll.Command) error {
	if pushesBadTag(command) {
		panic("oops")
	}
	return nil
}

// startWithBug forms a cluster of three voters, with a spare. bug runs after each command on the three.
func startWithBug(t *testing.T, bug func(*Member, *atoll.Command) error) (*Cluster, *Member) {
	c, spares := StartWithSpares(t, 3, 1)
	c.WaitWhole()
	for _, m := range c.Members {
		m.Stop()
		m.Options = []node.Option{node.WithSeams(node.Seams{AfterCommand: func(command *atoll.Command) error { return bug(m, command) }})}
		m.Start()
		m.WaitReady()
	}
	c.WaitWhole()
	if _, err := c.PushImage("app", "before", [][]byte{Bytes(1, 100)}, c.Members[0]); err != nil {
		t.Fatal(err)
	}
	return c, spares[0]
}

// pushBadTag returns the entry that the status then advises to refuse.
func (m *Member) pushBadTag() string {
	if _, err := m.cluster.PushImage("app", "bad", [][]byte{Bytes(2, 100)}, m); err == nil {
		m.cluster.t.Fatal("the push was acknowledged")
	}
	return m.waitHalted()
}

func (m *Member) waitHalted() (entry string) {
	m.cluster.Eventually(FormTimeout, "the status names the command", func() error {
		status, err := m.Status()
		if err != nil {
			return err
		}
		found := regexp.MustCompile(`'atoll cluster refuse (\S+)'`).FindStringSubmatch(status.Remedy)
		if found == nil {
			return fmt.Errorf("its remedy is %q", status.Remedy)
		}
		entry = found[1]
		return nil
	})
	return entry
}

// refuseEntry is 'atoll cluster refuse', whose answer must contain want.
func (m *Member) refuseEntry(want, entry string, without ...string) {
	t := m.cluster.t
	t.Helper()
	body, _ := json.Marshal(entries.EntryToRefuse{Entry: entry, Without: without})
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://atoll/api/v1/refuse", bytes.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	answer, err := requesttest.Read(socket.Do(m.Config.Home(), request))
	if err != nil || !strings.Contains(answer.Text, want) {
		t.Fatalf("the answer is %s (%v), want %s", answer.Text, err, want)
	}
}

// wantRefused checks that the bad tag is missing, and that the trail says why.
func (m *Member) wantRefused(entry string) {
	t := m.cluster.t
	t.Helper()
	m.WaitReady()
	if _, _, err := m.expect(http.StatusNotFound, http.MethodGet, "/v2/app/manifests/bad", nil); err != nil {
		t.Error(err)
	}
	trail, err := m.running().Metadata().Trail(t.Context(), metadata.TrailQuery{Limit: 100})
	if !slices.ContainsFunc(trail, func(change metadata.RecordedChange) bool { return change.GetSubject() == entry }) {
		t.Errorf("the trail of %s lacks the refusal (%v)", m.Config.Name, err)
	}
}

// A push halts three nodes. One is restarted, and one is away during the refusal and returns with a mended program, as does a new one.
func TestBugInApplyIsSurvived(t *testing.T) { nettest.Run(t, testBugInApplyIsSurvived) }

func testBugInApplyIsSurvived(t *testing.T) {
	c, spare := startWithBug(t, func(_ *Member, command *atoll.Command) error { return panicAtBadTag(command) })
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	entry := n1.pushBadTag()
	n3.waitHalted()
	if _, _, err := n2.expect(http.StatusOK, http.MethodGet, "/v2/app/blobs/"+Digest(Bytes(1, 100)), nil); err != nil {
		t.Errorf("pull by digest during the halt: %v", err)
	}
	for _, m := range c.Members {
		m.Stop()
	}
	n1.Start()
	n2.Start()
	n1.waitHalted()
	n2.waitHalted()

	n1.refuseEntry("another entry", "1"+entry, "n3")
	n1.refuseEntry("node n3 does not answer", entry)
	n1.refuseEntry(`["n1","n2"]`, entry, "n3")
	n2.refuseEntry(`["n1","n2"]`, entry, "n3")
	n1.wantRefused(entry)

	n3.Options = nil
	n3.Start()
	n3.wantRefused(entry)
	c.Add(spare)
	spare.wantRefused(entry)
	if _, err := c.PushImage("app", "after", [][]byte{Bytes(3, 100)}, n3); err != nil {
		t.Fatal(err)
	}
	c.Check()
}

func TestLeaderThatHaltsAloneEnds(t *testing.T) { nettest.Run(t, testLeaderThatHaltsAloneEnds) }

func testLeaderThatHaltsAloneEnds(t *testing.T) {
	var leader atomic.Pointer[Member]
	c, _ := startWithBug(t, func(m *Member, command *atoll.Command) error {
		if m == leader.Load() {
			return panicAtBadTag(command)
		}
		return nil
	})
	m := c.Leader()
	leader.Store(m)
	_, _ = c.PushImage("app", "bad", [][]byte{Bytes(2, 100)}, m) // Its outcome is unknown.
	if err := m.WaitEnd(); !errors.Is(err, metadata.ErrHalted) {
		t.Fatalf("the node ended with %v", err)
	}
	leader.Store(nil)
	m.Start()
	m.WaitReady()
	c.Check()
}

func TestNodeThatHasAppliedARefusedEntryEnds(t *testing.T) {
	nettest.Run(t, testNodeThatHasAppliedARefusedEntryEnds)
}

func testNodeThatHasAppliedARefusedEntryEnds(t *testing.T) {
	var mended atomic.Pointer[Member]
	c, _ := startWithBug(t, func(m *Member, command *atoll.Command) error {
		if m == mended.Load() && pushesBadTag(command) {
			m.cluster.Isolate(m)
			return nil
		}
		return panicAtBadTag(command)
	})
	leader := c.Leader()
	absent := c.Members[(slices.Index(c.Members, leader)+1)%3]
	mended.Store(absent)
	entry := leader.pushBadTag()
	leader.refuseEntry(`"nodes"`, entry, absent.Config.Name)
	leader.wantRefused(entry)
	c.Rejoin(absent)
	if err := absent.WaitEnd(); !errors.Is(err, metadata.ErrDiverged) {
		t.Errorf("the node ended with %v", err)
	}
	leader.wantRefused(entry)
}

func TestRecoveryRefusesAnEntry(t *testing.T) { nettest.Run(t, testRecoveryRefusesAnEntry) }

func testRecoveryRefusesAnEntry(t *testing.T) {
	c, _ := startWithBug(t, func(_ *Member, command *atoll.Command) error { return panicAtBadTag(command) })
	n1 := c.Members[0]
	entry := n1.pushBadTag()
	for _, m := range c.Members {
		m.Stop()
	}
	recoverWith := func(refusable string) error {
		recovery := n1.openRecovery(false)
		defer n1.closeRecovery(recovery)
		recovery.AfterCommand = panicAtBadTag
		if err := recovery.AllowRefusal(refusable); err != nil {
			return err
		}
		_, err := recovery.Recover(anyStep)
		return err
	}
	if err := recoverWith("1" + entry); !strings.Contains(fmt.Sprint(err), "its log ends at") {
		t.Fatalf("error is %v", err)
	}
	otherTerm := strings.Replace(entry, ":", ":1", 1)
	if err := recoverWith(otherTerm); !strings.Contains(fmt.Sprint(err), "--refuse "+entry) {
		t.Fatalf("error is %v", err)
	}
	if err := recoverWith(entry); err != nil {
		t.Fatal(err)
	}
	n1.Start()
	n1.wantRefused(entry)
}
