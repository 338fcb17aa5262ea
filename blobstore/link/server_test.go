package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/proto"
)

const testServerID = "self"

// testServer is a disk behind a LinkServer on a TCP port.
type testServer struct {
	disk    *disk.Disk
	server  *Service
	links   *LinkServer
	address string
	end     func()
}

// testConfig is a configuration for tests of one disk.
func testConfig(dir string) disk.Config {
	return disk.Config{
		Dir: filepath.Join(dir, "shards"), Logger: zerolog.Nop(), ReserveBytes: 1,
		ProbeInterval: 10 * time.Second, Grace: time.Minute, MaxShardWriters: 1024, MaxOpenShards: 256,
	}
}

func startTestServer(t testing.TB, cfg disk.Config) *testServer {
	t.Helper()
	d, err := disk.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	s := &testServer{disk: d, address: "127.0.0.1:0"}
	s.server = NewService(testServerID, &disk.Disks{All: []*disk.Disk{s.disk}}, buffer.NewPool(64<<20), 32, nil, nil)
	s.serveAgain(t)
	t.Cleanup(func() { s.end() })
	return s
}

// serve answers on the address that the server had before, until end is called.
func (s *testServer) serve(t testing.TB) (end func()) {
	t.Helper()
	listener, err := nettest.SocketsOf(t, "server").Listen(s.address)
	if err != nil {
		t.Fatal(err)
	}
	s.address = listener.Addr().String()
	s.links = NewLinkServer(s.server, func(_ net.Conn, clusterID string) error {
		if clusterID != "" {
			return status.Error(codes.PermissionDenied, "another cluster")
		}
		return nil
	})
	links, ended := s.links, make(chan error, 1)
	go func() { ended <- links.Serve(listener) }()
	return sync.OnceFunc(func() {
		_ = listener.Close()
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Errorf("serve: %v", err)
		}
		hardStop(links)
	})
}

// hardStop breaks all links of a server.
func hardStop(links *LinkServer) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	links.Shutdown(ctx)
}

// soloCluster is one node that is elsewhere.
type soloCluster struct {
	t                  testing.TB
	address, clusterID string
	dials              *int
}

func (s soloCluster) ClusterID() string { return s.clusterID }

func (s soloCluster) Dial(ctx context.Context, _ string) (net.Conn, error) {
	if s.dials != nil {
		*s.dials++
	}
	return nettest.SocketsOf(s.t, "client").Dial(ctx, "tcp", s.address)
}

// connect returns links to the server.
func (s *testServer) connect(t testing.TB) *Links {
	t.Helper()
	l := NewLinks(soloCluster{t: t, address: s.address})
	t.Cleanup(l.Close)
	return l
}

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// shardMessage is a message of a write.
type shardMessage struct {
	data    []byte
	trailer *proto.ShardTrailer
}

func (m shardMessage) send(l *link) error {
	if m.trailer == nil {
		return l.send(nil, m.data)
	}
	return l.send(m.trailer, m.data)
}

// send writes a shard by messages and returns the answer.
func send(t testing.TB, links *Links, node string, header *proto.ShardHeader, messages ...shardMessage) (*proto.ShardAnswer, error) {
	t.Helper()
	call, err := links.call(testContext(t), node, &proto.ShardCall{Write: header}, &Progress{})
	if err != nil {
		return nil, err
	}
	for _, message := range messages {
		if err := message.send(call.link.link); err != nil {
			break // The answer says why.
		}
	}
	answer := &proto.ShardAnswer{}
	if _, _, err := call.link.receive(answer, maxHeadBytes); err != nil {
		call.abort()
		return nil, err
	}
	if answer.GetCode() != 0 {
		call.abort()
		return nil, answerError(answer)
	}
	call.end()
	return answer, nil
}

// messages returns those of a shard, in pieces.
func messagesOf(s *disktest.Shard, pieceBytes int) (messages []shardMessage) {
	for piece := range slices.Chunk(s.Data, pieceBytes) {
		messages = append(messages, shardMessage{data: piece})
	}
	return append(messages, shardMessage{trailer: s.Trailer()})
}

// checkRemote reads cells over a link.
func checkRemote(ctx context.Context, links *Links, s *disktest.Shard, first, cells int) error {
	call, err := links.call(ctx, testServerID, &proto.ShardCall{Read: &proto.ReadShardRequest{
		ExtentId: s.Header.GetExtentId(), ShardNumber: s.Header.GetShardNumber(), FirstCell: uint32(first), Cells: uint32(cells),
	}}, &Progress{})
	if err != nil {
		return err
	}
	data := make([]byte, call.bulkBytes)
	if err := call.link.receiveBulk(data); err != nil {
		call.abort()
		return call.fault(err)
	}
	call.end()
	if !bytes.Equal(data, s.Cells(first, cells)) || !slices.Equal(call.answer.GetCellChecksums(), s.Sums[first:first+cells]) {
		return fmt.Errorf("cells %d+%d differ", first, cells)
	}
	return nil
}

func TestServerTakesAndGives(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	links := s.connect(t)
	for i, size := range []int{1, 1000, 256 << 10, 3<<20 + 1} {
		shard := disktest.NewShard(byte(i), 256<<10, size)
		answer, err := send(t, links, testServerID, shard.Header, messagesOf(shard, 1<<20)...)
		if err != nil {
			t.Fatalf("%d bytes: %v", size, err)
		}
		if want := layout.ShardFileBytes(shard.Layout); answer.GetFileBytes() != uint64(want) {
			t.Errorf("%d bytes: file of %d, want %d", size, answer.GetFileBytes(), want)
		}
		if err := shard.Check(s.disk, 0, shard.Layout.Stripes()); err != nil {
			t.Error(err)
		}
		for first := 0; first < shard.Layout.Stripes(); first += 4 {
			if err := checkRemote(testContext(t), links, shard, first, min(4, shard.Layout.Stripes()-first)); err != nil {
				t.Errorf("%d bytes: %v", size, err)
			}
		}
	}
}

// TestServerTakesOneMessage: a small shard comes in a single message.
func TestServerTakesOneMessage(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	shard := disktest.NewShard(1, 256<<10, 700)
	if _, err := send(t, s.connect(t), testServerID, shard.Header, shardMessage{data: shard.Data, trailer: shard.Trailer()}); err != nil {
		t.Fatal(err)
	}
	if err := shard.Check(s.disk, 0, 1); err != nil {
		t.Error(err)
	}
}

func TestServerRefusesShards(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	links := s.connect(t)
	shard := disktest.NewShard(1, 16, 40)
	all := messagesOf(shard, 16)
	data, trailer := all[:len(all)-1], all[len(all)-1]
	tests := []struct {
		name     string
		node     string
		header   *proto.ShardHeader
		messages []shardMessage
		want     error
	}{
		{"impossible header", testServerID, &proto.ShardHeader{}, nil, layout.ErrInvalid},
		{"trailer too early", testServerID, shard.Header, []shardMessage{data[0], trailer}, layout.ErrChecksum},
		{"wrong bytes", testServerID, shard.Header, append(append([]shardMessage{}, data[1:]...), shardMessage{data: []byte("wrong")}, trailer), layout.ErrChecksum},
		{"trailer of nothing", testServerID, shard.Header, append(append([]shardMessage{}, data...), shardMessage{trailer: &proto.ShardTrailer{ExtentSize: 1}}), layout.ErrChecksum},
		{"another node", "other", shard.Header, nil, errUnavailable},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := send(t, links, test.node, test.header, test.messages...)
			if !errors.Is(err, test.want) && (test.want != errUnavailable || status.Code(err) != codes.Unavailable) {
				t.Errorf("got %v, want %v", err, test.want)
			}
			disktest.WaitFor(t, "the shard to go", func() bool {
				shards, unfinished := disktest.Files(t, s.disk.Dir())
				return len(shards)+len(unfinished) == 0
			})
		})
	}
	foreign := NewLinks(soloCluster{t: t, address: s.address, clusterID: "another"})
	defer foreign.Close()
	if _, err := send(t, foreign, testServerID, shard.Header, all...); status.Code(err) != codes.PermissionDenied {
		t.Errorf("somebody who may not: %v", err)
	}
}

var errUnavailable = errors.New("unavailable")

// TestServerEndsNonsense: who speaks no such protocol is cut off, and leaves nothing behind.
func TestServerEndsNonsense(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	shard := disktest.NewShard(1, 16, 40)
	encode := func(head pb.Message, bulk ...[]byte) []byte {
		var out bytes.Buffer
		if err := newLink(bufferConn{Writer: &out}).send(head, bulk...); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	write := encode(&proto.ShardCall{NodeId: testServerID, Write: shard.Header})
	for name, sent := range map[string][]byte{
		"no call":            []byte("GET / HTTP/1.1\r\n\r\n"),
		"head beyond all":    {0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0},
		"bulk beyond all":    append(slices.Clone(write), 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff),
		"bulk with the call": encode(&proto.ShardCall{NodeId: testServerID, Write: shard.Header}, shard.Data),
		"no protobuf":        {0, 0, 0, 4, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff},
		"a call in a write":  append(slices.Clone(write), encode(&proto.ShardCall{NodeId: "abc"})...),
	} {
		t.Run(name, func(t *testing.T) {
			conn := nettest.Dial(t, s.address)
			_ = conn.SetDeadline(time.Now().Add(time.Minute))
			if _, err := conn.Write(sent); err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, conn); isTimeout(err) {
				t.Error("the connection is still open")
			}
			disktest.WaitFor(t, "the shard to go", func() bool {
				shards, unfinished := disktest.Files(t, s.disk.Dir())
				return len(shards)+len(unfinished) == 0
			})
		})
	}
	links := s.connect(t)
	call, err := links.call(testContext(t), testServerID, &proto.ShardCall{}, &Progress{})
	if !errors.Is(err, layout.ErrInvalid) || call != nil {
		t.Errorf("neither a read nor a write: %v", err)
	}
	if _, err := send(t, links, testServerID, shard.Header, messagesOf(shard, 16)...); err != nil {
		t.Errorf("after all that: %v", err)
	}
}

// bufferConn is a connection that is written to memory.
type bufferConn struct {
	net.Conn
	io.Writer
}

func (b bufferConn) Write(p []byte) (int, error) { return b.Writer.Write(p) }

func TestServerRefusesReads(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	links := s.connect(t)
	shard := disktest.NewShard(1, 256<<10, 2<<20)
	if _, err := disktest.Write(s.disk, shard); err != nil {
		t.Fatal(err)
	}
	if err := checkRemote(testContext(t), links, shard, 0, 5); !errors.Is(err, layout.ErrInvalid) {
		t.Errorf("more than fits into an answer: %v", err)
	}
	if err := checkRemote(testContext(t), links, shard, 8, 1); !errors.Is(err, layout.ErrInvalid) {
		t.Errorf("beyond the end: %v", err)
	}
	if err := checkRemote(testContext(t), links, disktest.NewShard(2, 16, 1), 0, 1); !errors.Is(err, disk.ErrShardUnknown) {
		t.Errorf("unknown shard: %v", err)
	}
}

// TestServerDropsAbandonedShards: a client that goes away in the middle leaves
// nothing behind, on a node that goes on.
func TestServerDropsAbandonedShards(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.MaxShardWriters = 1
	s := startTestServer(t, cfg)
	shard := disktest.NewShard(1, 256<<10, 2<<20)
	for name, abandon := range map[string]func(call *shardCall, cancel context.CancelFunc){
		"cancelled":       func(_ *shardCall, cancel context.CancelFunc) { cancel() },
		"connection lost": func(call *shardCall, _ context.CancelFunc) { call.abort() },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(testContext(t))
			defer cancel()
			links := s.connect(t)
			call, err := links.call(ctx, testServerID, &proto.ShardCall{Write: shard.Header}, &Progress{})
			if err != nil {
				t.Fatal(err)
			}
			if err := messagesOf(shard, 1<<20)[0].send(call.link.link); err != nil {
				t.Fatal(err)
			}
			disktest.WaitFor(t, "the shard to begin", func() bool {
				_, unfinished := disktest.Files(t, s.disk.Dir())
				return len(unfinished) == 1
			})
			if _, err := send(t, links, testServerID, shard.Header, messagesOf(shard, 1<<20)...); !errors.Is(err, disk.ErrBusy) {
				t.Errorf("beyond the bound of writers: got %v, want ErrBusy", err)
			}
			abandon(call, cancel)
			disktest.WaitFor(t, "room for another writer", func() bool { // That comes only after the file has gone.
				writer, err := s.disk.Create(shard.Header)
				if err == nil {
					writer.Abort()
				}
				return err == nil
			})
			disktest.WaitFor(t, "the shard to go", func() bool {
				shards, unfinished := disktest.Files(t, s.disk.Dir())
				return len(shards)+len(unfinished) == 0
			})
		})
	}
	if _, err := send(t, s.connect(t), testServerID, shard.Header, messagesOf(shard, 1<<20)...); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

// TestServerSaysNoSpace: a full disk is not taken for a dead node, however much is still on its way to it.
func TestServerSaysNoSpace(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	s.disk.Calls.Space = func(string) (uint64, uint64, error) { return 1 << 17, 1 << 30, nil }
	shard := disktest.NewShard(1, 256<<10, 32<<20)
	if _, err := send(t, s.connect(t), testServerID, shard.Header, messagesOf(shard, 2<<20)...); !errors.Is(err, layout.ErrNoSpace) {
		t.Errorf("got %v, want ErrNoSpace", err)
	}
}

// TestServerBoundsReads: reads beyond the bound wait, and give up with their
// caller.
func TestServerBoundsReads(t *testing.T) {
	cfg := testConfig(t.TempDir())
	reading, answered := make(chan struct{}, 3), make(chan struct{})
	cfg.WatchReads = func(_ string, isLookup bool) {
		if !isLookup {
			reading <- struct{}{}
			<-answered
		}
	}
	s := startTestServer(t, cfg)
	s.server.reader = s.server.disks.NewReader(1)
	links := s.connect(t)
	shard := disktest.NewShard(1, 16, 40)
	if _, err := disktest.Write(s.disk, shard); err != nil {
		t.Fatal(err)
	}
	go func() { // It takes the only place.
		if _, cells, _ := s.server.readShard(t.Context(), &proto.ReadShardRequest{ExtentId: shard.Header.GetExtentId(), ShardNumber: 1, Cells: 1}, nil); cells != nil {
			cells.Release()
		}
	}()
	<-reading
	ctx, cancel := context.WithTimeout(testContext(t), 50*time.Millisecond)
	defer cancel()
	if err := checkRemote(ctx, links, shard, 0, 1); !errors.Is(err, context.DeadlineExceeded) && status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("got %v, want DeadlineExceeded", err)
	}
	hungUp, hangUp := context.WithCancel(testContext(t))
	waiting := make(chan error, 1)
	go func() { waiting <- checkRemote(hungUp, links, shard, 0, 1) }()
	disktest.WaitFor(t, "the read to wait", func() bool { return s.busy() == 1 })
	hangUp()
	if err := <-waiting; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want Canceled", err)
	}
	disktest.WaitFor(t, "the server to notice", func() bool { return s.busy() == 0 })
	ended := make(chan error, 1)
	go func() { ended <- checkRemote(testContext(t), links, shard, 0, 1) }()
	disktest.WaitFor(t, "the read to wait", func() bool { return s.busy() == 1 })
	close(answered)
	if err := <-ended; err != nil {
		t.Errorf("after its turn came: %v", err)
	}
	if err := checkRemote(testContext(t), links, shard, 1, 1); err != nil {
		t.Errorf("the next one on the same link: %v", err)
	}
}

// busy counts the calls under way.
func (s *testServer) busy() (calls int) {
	s.links.mu.Lock()
	defer s.links.mu.Unlock()
	for _, busy := range s.links.conns {
		if busy {
			calls++
		}
	}
	return calls
}

// TestLinksAreKept: calls one after the other need one connection, which is not used when it is old, and a new one when the
// server has gone meanwhile.
func TestLinksAreKept(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	shard := disktest.NewShard(1, 16, 40)
	dials := 0
	end := s.serveAgain(t)
	links := NewLinks(soloCluster{t: t, address: s.address, dials: &dials})
	defer links.Close()
	read := func(want int) {
		t.Helper()
		if err := checkRemote(testContext(t), links, shard, 0, 3); err != nil {
			t.Error(err)
		}
		if dials != want {
			t.Errorf("%d connections were made, want %d", dials, want)
		}
	}
	if _, err := send(t, links, testServerID, shard.Header, messagesOf(shard, 16)...); err != nil {
		t.Fatal(err)
	}
	read(1)
	if err := checkRemote(testContext(t), links, shard, 7, 1); !errors.Is(err, layout.ErrInvalid) {
		t.Errorf("a read that is refused: %v", err)
	}
	read(1)
	links.idle[testServerID][0].opened = time.Now().Add(-2 * linkAge)
	read(2)
	links.idle[testServerID][0].used = time.Now().Add(-2 * linkIdle)
	read(3)
	end()
	if err := checkRemote(testContext(t), links, shard, 0, 1); status.Code(err) != codes.Unavailable || !IsNodeFault(err) {
		t.Errorf("with nobody there: %v", err)
	}
	links.prolong(t, testServerID)
	if err := checkRemote(testContext(t), links, shard, 0, 1); status.Code(err) != codes.Unavailable || dials != 4 {
		t.Errorf("with nobody there, a moment later: %v, %d connections", err, dials)
	}
	links.mu.Lock()
	clear(links.failed)
	links.mu.Unlock()
	s.serveAgain(t)
	disktest.WaitFor(t, "the server to be back", func() bool { return checkRemote(testContext(t), links, shard, 0, 3) == nil })
	before := dials
	end = s.serveAgain(t) // breaks the link that is kept
	read(before + 1)
	end()
}

// serveAgain ends the server's links and has it serve anew at the same address.
func (s *testServer) serveAgain(t testing.TB) (end func()) {
	t.Helper()
	if s.end != nil {
		s.end()
	}
	s.end = s.serve(t)
	return s.end
}

// TestShutdown: links without a call end at once, others with their call, and all when time is over.
func TestShutdown(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	links := s.connect(t)
	shard := disktest.NewShard(1, 256<<10, 2<<20)
	begin := func() *shardCall {
		t.Helper()
		call, err := links.call(testContext(t), testServerID, &proto.ShardCall{Write: shard.Header}, &Progress{})
		if err != nil {
			t.Fatal(err)
		}
		return call
	}
	idle, busy, late := begin(), begin(), begin()
	if err := (shardMessage{data: shard.Data, trailer: shard.Trailer()}).send(idle.link.link); err != nil {
		t.Fatal(err)
	}
	if _, _, err := idle.link.receive(idle.answer, maxHeadBytes); err != nil {
		t.Fatal(err)
	}
	disktest.WaitFor(t, "a link without a call", func() bool { return s.busy() == 2 })
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	over := make(chan struct{})
	go func() {
		s.links.Shutdown(ctx)
		close(over)
	}()
	if _, _, err := idle.link.receive(idle.answer, maxHeadBytes); err == nil || isTimeout(err) {
		t.Errorf("a link without a call: %v", err)
	}
	if err := (shardMessage{data: shard.Data, trailer: shard.Trailer()}).send(busy.link.link); err != nil {
		t.Fatal(err)
	}
	if _, _, err := busy.link.receive(busy.answer, maxHeadBytes); err != nil || busy.answer.GetCode() != 0 {
		t.Errorf("the call under way: %v, %v", err, busy.answer)
	}
	if _, _, err := busy.link.receive(busy.answer, maxHeadBytes); err == nil {
		t.Error("a link stays open after its call")
	}
	select {
	case <-over:
		t.Error("Shutdown did not wait for a call")
	default:
	}
	cancel()
	<-over
	if _, _, err := late.link.receive(late.answer, maxHeadBytes); err == nil {
		t.Error("a call goes on after its time")
	}
	for _, call := range []*shardCall{idle, busy, late} {
		call.abort()
	}
}

// TestServerUnderLoad writes and reads many shards at once.
func TestServerUnderLoad(t *testing.T) {
	s := startTestServer(t, testConfig(filepath.Dir(disktest.NewDir(t))))
	links := s.connect(t)
	var all sync.WaitGroup
	for worker := range 16 {
		all.Go(func() {
			random := rand.New(rand.NewPCG(uint64(worker), 0))
			for i := range 4 {
				shard := disktest.NewShard(byte(worker*4+i), 32<<10, 1+random.IntN(1<<20))
				if _, err := send(t, links, testServerID, shard.Header, messagesOf(shard, 1+random.IntN(1<<20))...); err != nil {
					t.Error(err)
					return
				}
				for range 8 {
					first := random.IntN(shard.Layout.Stripes())
					cells := 1 + random.IntN(min(32, shard.Layout.Stripes()-first))
					if err := checkRemote(testContext(t), links, shard, first, cells); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	all.Wait()
	disktest.WaitFor(t, "the buffers to come back", func() bool { return s.server.buffers.Used.Load() == 0 })
	if _, unfinished := disktest.Files(t, s.disk.Dir()); len(unfinished) > 0 {
		t.Errorf("left behind: %v", unfinished)
	}
}
