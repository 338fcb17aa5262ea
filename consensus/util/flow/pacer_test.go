package flow

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// testLink is a network link with an endless queue, in virtual time.
type testLink struct {
	ctx            context.Context
	pacer          *Pacer
	bytesPerSecond float64
	running        sync.WaitGroup

	mu sync.Mutex
	// free is when the queue will be empty, and longest the longest that it has been.
	free    time.Time
	longest time.Duration
}

// onLink lets the senders that start adds work for ten seconds.
func onLink(t *testing.T, bytesPerSecond float64, start func(*testLink)) *testLink {
	l := &testLink{bytesPerSecond: bytesPerSecond}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		l.ctx = ctx
		l.pacer = NewPacer()
		start(l)
		l.pacer.Run(ctx, l.queueDelay)
		l.running.Wait()
	})
	return l
}

func (l *testLink) queueDelay(_ context.Context, limit time.Duration) time.Duration {
	l.mu.Lock()
	delay := min(limit, max(0, time.Until(l.free)))
	l.mu.Unlock()
	time.Sleep(delay)
	return delay
}

// testSocket has a receiver behind the link.
type testSocket struct {
	net.Conn
	link                    *testLink
	roundTrip               time.Duration
	stalled                 bool
	unacknowledged, arrived atomic.Int64
}

func (s *testSocket) Write(p []byte) (int, error) {
	l := s.link
	if s.stalled || l.ctx.Err() != nil {
		<-l.ctx.Done()
		return 0, net.ErrClosed
	}
	s.unacknowledged.Add(int64(len(p)))
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := max(0, time.Until(l.free)) + time.Duration(float64(len(p))/l.bytesPerSecond*float64(time.Second))
	l.free = time.Now().Add(queue)
	l.longest = max(l.longest, queue)
	time.AfterFunc(queue+s.roundTrip, func() {
		s.unacknowledged.Add(-int64(len(p)))
		s.arrived.Add(int64(len(p)))
	})
	return len(p), nil
}

// connect returns a connection to a node or, without a name, to a client.
func (l *testLink) connect(node string, s *testSocket) *Conn {
	s.link = l
	c := NewConn(s)
	c.state = func() (socketState, bool) {
		if s.stalled {
			return socketState{unacknowledged: 1 << 20}, true
		}
		return socketState{acknowledged: uint64(s.arrived.Load()), unacknowledged: int(s.unacknowledged.Load()), room: 1 << 30, roundTrip: s.roundTrip}, true
	}
	l.pacer.JoinClients(c)
	if node != "" {
		l.pacer.JoinNode(c, node, "shards")
	}
	return c
}

// flood sends as much as it may.
func (l *testLink) flood(node string, s *testSocket) *testSocket {
	c := l.connect(node, s)
	l.running.Go(func() {
		for err := error(nil); err == nil; {
			_, err = c.Write(content)
		}
	})
	return s
}

var content = make([]byte, 256<<10)

// share returns the part of the link that the sockets have had.
func (l *testLink) share(sockets ...*testSocket) (share float64) {
	for _, s := range sockets {
		share += float64(s.arrived.Load()) / l.bytesPerSecond / 10
	}
	return share
}

func TestCrowdLeavesRoomForNodes(t *testing.T) {
	for _, bytesPerSecond := range []float64{5e6, 125e6} {
		var crowd []*testSocket
		var shard *testSocket
		l := onLink(t, bytesPerSecond, func(l *testLink) {
			for range 300 {
				crowd = append(crowd, l.flood("", &testSocket{}))
			}
			shard = l.flood("n2", &testSocket{})
		})
		clients := l.share(crowd...)
		node := l.share(shard)
		if clients < 0.2 || node < 0.4 || clients+node < 0.97 || l.longest > 400*time.Millisecond {
			t.Errorf("at %g bytes/s clients get %.2f of the link and a node %.2f, with a queue of %s", bytesPerSecond, clients, node, l.longest)
		}
		if slices.ContainsFunc(crowd, func(s *testSocket) bool { return s.arrived.Load() == 0 }) {
			t.Errorf("at %g bytes/s a client starves", bytesPerSecond)
		}
	}
}

func TestDistantReceiversFillTheLink(t *testing.T) {
	for _, node := range []string{"", "n2"} {
		var far *testSocket
		l := onLink(t, 50e6, func(l *testLink) { far = l.flood(node, &testSocket{roundTrip: 150 * time.Millisecond}) })
		if share := l.share(far); share < 0.7 {
			t.Errorf("the receiver in lane %q gets %.2f of the link", node, share)
		}
	}
}

func TestStalledClientsHoldNobodyUp(t *testing.T) {
	var fast *testSocket
	l := onLink(t, 5e6, func(l *testLink) {
		for range 900 {
			l.flood("", &testSocket{stalled: true})
		}
		fast = l.flood("", &testSocket{})
	})
	if share := l.share(fast); share < 0.9 {
		t.Errorf("the fast client gets %.2f of the link", share)
	}
}

func TestFullLaneLetsAnswersPassAndCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() { _, _ = far.Write([]byte("?")) }()
		c := NewConn(near)
		c.state = func() (socketState, bool) { return socketState{unacknowledged: 1 << 30, room: 1 << 30}, true }
		NewPacer().JoinClients(c)
		time.AfterFunc(time.Second, func() { c.Close() })
		_, filled := c.Write(content[:minWindowBytes])
		_, asked := c.Read(make([]byte, 1))
		n, err := c.Write(content)
		if filled != nil || asked != nil || n != promptBytes || !errors.Is(err, net.ErrClosed) {
			t.Errorf("%d bytes pass a full lane: %v", n, errors.Join(filled, asked, err))
		}
		time.Sleep(2 * lastPoll) // The lane stops polling.
	})
}

func TestSmallTransferThatCrawlsFillsItsLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pacer := NewPacer()
		for node, room := range map[string]int{"slow link": 1 << 20, "slow disk": 0} {
			c := NewConn(nil)
			c.state = func() (socketState, bool) { return socketState{unacknowledged: 20_000, room: room}, true }
			pacer.JoinNode(c, node, "shards")
			c.lane.tryTurn(c, 20_000)
		}
		_, early := pacer.TakeFull(0)
		time.Sleep(time.Second)
		if _, late := pacer.TakeFull(0); len(early) > 0 || len(late) != 1 || !late["slow link"] {
			t.Errorf("full at once: %v; a second later: %v", early, late)
		}
	})
}

func TestYieldingShortensTheQueue(t *testing.T) {
	var shard *testSocket
	l := onLink(t, 5e6, func(l *testLink) {
		l.pacer.Yield(true)
		shard = l.flood("n2", &testSocket{})
	})
	if l.longest > 60*time.Millisecond || l.share(shard) < 0.95 {
		t.Errorf("the queue reaches %s, and %.2f of the link is used", l.longest, l.share(shard))
	}
}

func TestUnusedTurnDoesNotWidenTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewConn(nil)
		c.state = func() (socketState, bool) { return socketState{room: 1 << 20}, true }
		NewPacer().JoinClients(c)
		c.lane.tryTurn(c, minWindowBytes)
		time.Sleep(2 * creditLife)
		c.lane.settle()
		if c.lane.window() != minWindowBytes || c.lane.load != 0 || c.credit.Load() != 0 {
			t.Errorf("the window is %d, the load %d, and the credit %d", c.lane.window(), c.lane.load, c.credit.Load())
		}
	})
}

// An upload has the link measured again and again, while nothing is sent to clients.
func TestSlackDoesNotGrowWithoutLoad(t *testing.T) {
	clients := NewPacer().clients
	for range 1000 {
		clients.adjustSlack(true)
	}
	if window := clients.window(); window < minWindowBytes || window > 2*minWindowBytes {
		t.Errorf("the window has %d bytes", window)
	}
}

func TestUploadsPauseOnlyBehindALongQueue(t *testing.T) {
	for queue, wantPause := range map[time.Duration]bool{brakeDelay / 2: false, brakeDelay: true} {
		synctest.Test(t, func(t *testing.T) {
			pacer := NewPacer()
			go pacer.Run(t.Context(), func(context.Context, time.Duration) time.Duration { return queue })
			c := NewConn(nil)
			pacer.JoinClients(c)
			pacer.noteRead(c, brakeBytes)
			time.Sleep(2 * echoInterval)
			began := time.Now()
			pacer.noteRead(c, brakeBytes)
			if pause := time.Since(began); (pause > 0) != wantPause {
				t.Errorf("behind a queue of %s, an upload pauses for %s", queue, pause)
			}
		})
	}
}

// slowReader is a socket whose receiver has room for so many bytes, and takes none of them.
type slowReader struct {
	net.Conn
	room, written atomic.Int64
	deadline      time.Time
}

func (s *slowReader) SetWriteDeadline(deadline time.Time) error {
	s.deadline = deadline
	return nil
}

func (s *slowReader) Write(p []byte) (int, error) {
	if !time.Now().Before(s.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	s.written.Add(int64(len(p)))
	return len(p), nil
}

func (s *slowReader) state() (socketState, bool) {
	return socketState{room: int(s.room.Load()), unacknowledged: int(s.written.Load()), segment: 1000}, true
}

// The kernel sends what waits in a socket without a turn, so many slow clients that read at the same moment would flood the link.
func TestFewSocketsHoldMoreThanTheirReceiversTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pacer := NewPacer()
		for client := range 2 * maxBackedUp {
			socket := &slowReader{}
			socket.room.Store(100)
			time.AfterFunc(time.Second, func() { socket.room.Store(200) })
			c := NewConn(socket)
			c.state = socket.state
			pacer.JoinClients(c)
			_ = c.SetWriteDeadline(time.Now().Add(time.Minute))
			pacer.clients.settle()
			n, err := c.Write(content[:10_000])
			if client < maxBackedUp && err != nil || client >= maxBackedUp && (n != 201 || !errors.Is(err, os.ErrDeadlineExceeded)) {
				t.Fatalf("client %d got %d bytes into its socket: %v", client, n, err)
			}
		}
	})
}

func TestPacerThatIsOffOnlyCounts(t *testing.T) {
	for _, off := range []bool{false, true} {
		onLink(t, 1e6, func(l *testLink) {
			l.pacer.Off = off
			began := time.Now()
			_, err := l.connect("", &testSocket{}).Write(content)
			waited := time.Since(began)
			if sent, _ := l.pacer.Totals(); err != nil || sent != uint64(len(content)) || (waited == 0) != off {
				t.Errorf("off is %t: %d bytes are counted after %s (%v)", off, sent, waited, err)
			}
		})
	}
}
