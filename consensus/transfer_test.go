package consensus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// SendState sends a snapshot after its size.
func (j *diary) SendState(_ context.Context, to io.Writer) error {
	state, size, _, err := j.Snapshot()
	if err != nil {
		return err
	}
	defer state.Close()
	if err := binary.Write(to, binary.BigEndian, size); err != nil {
		return err
	}
	if j.whileSending != nil {
		if err := j.whileSending(); err != nil {
			return err
		}
	}
	_, err = io.Copy(to, state)
	return err
}

func (j *diary) ReceiveState(from io.Reader) (ReceivedState, error) {
	var size int64
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	content := make([]byte, size)
	_, err := io.ReadFull(from, content)
	return receivedDiary{j, content}, err
}

type receivedDiary struct {
	into    *diary
	content []byte
}

func (r receivedDiary) Install() error { return r.into.Restore(bytes.NewReader(r.content)) }
func (r receivedDiary) Discard()       { r.into.discarded.Add(1) }

func TestTransfers(t *testing.T) {
	for name, test := range map[string]struct {
		firstAttempt func(context.Context) error
		wantAttempts int32
	}{
		"broken off": {firstAttempt: func(context.Context) error { return errors.New("cut") }, wantAttempts: 2},
		"stalled": {firstAttempt: func(ctx context.Context) error { return loop.Sleep(ctx, 15*time.Second) },
			wantAttempts: 2},
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			c := form(t, 3, eager)
			var attempts atomic.Int32
			c.leader().machine.whileSending = func() error {
				if attempts.Add(1) > 1 {
					return nil
				}
				return test.firstAttempt(t.Context())
			}
			lagging := without(c.ids(), c.leader().id)[0]
			c.leaveBehind(lagging)
			node := c.start(lagging)
			waittest.For(t, time.Minute, "the received state is released", func() bool {
				return node.machine.discarded.Load() == 1
			})
			c.agree()
			if attempts.Load() != test.wantAttempts {
				t.Errorf("%d attempts, want %d", attempts.Load(), test.wantAttempts)
			}
		})
	}
}

func TestLogIsHeldOnlyWhileANodeGains(t *testing.T) { nettest.Run(t, testLogIsHeldOnlyWhileANodeGains) }

func testLogIsHeldOnlyWhileANodeGains(t *testing.T) {
	c := form(t, 3, eager)
	leader, stuck := c.leader(), c.followers()[0]
	c.leaveBehind(stuck.id)
	needed := leader.raft.LastIndex()
	leader.holdLogFor(raft.Server{ID: raft.ServerID(stuck.id), Address: raft.ServerAddress(stuck.address)}, leader.raft.CurrentTerm())
	began := time.Now()
	waittest.For(t, time.Minute, "the log is cut", func() bool {
		c.insist(leader, "add y")
		time.Sleep(100 * time.Millisecond)
		first, _ := leader.storage.FirstIndex()
		return first > needed
	})
	if held := time.Since(began); held < stallTimeouts*leader.cfg.NetworkTimeout {
		t.Errorf("the log was held for only %s", held)
	}
}

// A former leader still has calls under way to nodes that are silent, one of which needs the state.
func TestCloseEndsCallsToSilentNodes(t *testing.T) {
	for _, silentFor := range []time.Duration{0, time.Second, 3 * time.Second} {
		nettest.Subtest(t, silentFor.String(), func(t *testing.T) {
			c := form(t, 3, eager)
			leader := c.leader()
			c.leaveBehind(c.followers()[0].id)
			c.network.partition(c.ids())
			waittest.For(t, time.Minute, "the leader steps down", func() bool { return !leader.IsLeader() })
			time.Sleep(silentFor)
			began := time.Now()
			if err := leader.Close(t.Context()); err != nil || time.Since(began) > 10*queueDrainTime {
				t.Errorf("Close took %s: %v", time.Since(began), err)
			}
		})
	}
}
