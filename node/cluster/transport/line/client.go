package line

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maxLines bounds the lines to one node. Further calls go by gRPC, which writes them together.
	maxLines = 16
	// redialPause is how long no line is opened after one has broken, or could not be opened. It grows by as much
	// each time, up to maxFailures times.
	redialPause = time.Second
	maxFailures = 30
	// greetingTimeout bounds the wait for the server's greeting.
	greetingTimeout = 2 * time.Second
)

// Client has the lines to one node. They last as long as the gRPC connection beside them stays ready, so they end with it,
// or with their last call, when the node stops or vanishes, and when it is time for new certificates. Safe for concurrent use.
type Client struct {
	dial func(context.Context) (net.Conn, error)

	mu sync.Mutex // guards what follows, and all bundles
	// ready is nil while the gRPC connection isn't.
	ready    *bundle
	dialling bool
}

// bundle are the lines that were opened while one gRPC connection was ready.
type bundle struct {
	// ctx ends with that.
	ctx  context.Context
	idle []*line
	// count includes those in use.
	count int
	// No line is opened before redial.
	redial   time.Time
	failures int
}

// pause puts the next dial off. Failures during a pause count as one.
func (b *bundle) pause() {
	if now := time.Now(); now.After(b.redial) {
		b.failures = min(b.failures+1, maxFailures)
		b.redial = now.Add(time.Duration(b.failures) * redialPause)
	}
}

// NewClient returns a client without lines. dial has a time-out of its own.
func NewClient(dial func(context.Context) (net.Conn, error)) *Client { return &Client{dial: dial} }

// Follow allows lines whenever conn is ready, until it is closed.
func (c *Client) Follow(conn *grpc.ClientConn) {
	for state := conn.GetState(); state != connectivity.Shutdown; state = conn.GetState() {
		ctx, cancel := context.WithCancel(context.Background())
		if state == connectivity.Ready {
			c.setReady(&bundle{ctx: ctx})
		}
		conn.WaitForStateChange(ctx, state)
		cancel()
		c.setReady(nil)
	}
}

func (c *Client) setReady(b *bundle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ready != nil {
		c.ready.closeIdle()
	}
	c.ready = b
}

func (b *bundle) closeIdle() {
	for _, l := range b.idle {
		l.abort()
	}
	b.idle, b.count = nil, b.count-len(b.idle)
}

// Call makes a call on a free line, and returns the address that it went to, with an error as gRPC has them. If there is no
// free line, it sends nothing and returns neither.
func (c *Client) Call(ctx context.Context, call *proto.LineCall, request, response pb.Message) (to net.Addr, err error) {
	if ctx.Err() != nil {
		return nil, nil
	}
	b, l := c.take()
	if l == nil {
		return nil, nil
	}
	to = l.conn.RemoteAddr()
	stop := context.AfterFunc(ctx, l.abort)
	var answer proto.LineAnswer
	if err = l.send(call, request); err == nil {
		err = l.receive(&answer, maxMessageBytes)
	}
	if err == nil && answer.GetCode() == 0 {
		err = l.receive(response, maxMessageBytes)
	}
	givenUp := !stop()
	if err == nil && !givenUp {
		c.put(b, l)
	} else {
		c.discard(b, l, !givenUp)
	}
	switch {
	case err == nil:
		return to, status.Error(codes.Code(answer.GetCode()), answer.GetError())
	case givenUp:
		return to, status.FromContextError(ctx.Err()).Err()
	}
	return to, status.Errorf(codes.Unavailable, "connection to %s broken: %v", to, err)
}

// take returns a free line. If there is none, it has one opened for later calls.
func (c *Client) take() (*bundle, *line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.ready
	switch {
	case b == nil:
	case len(b.idle) > 0:
		l := b.idle[len(b.idle)-1]
		b.idle = b.idle[:len(b.idle)-1]
		return b, l
	case b.count < maxLines && !c.dialling && time.Now().After(b.redial):
		c.dialling = true
		go c.open(b) // ends with dial
	}
	return nil, nil
}

func (c *Client) open(b *bundle) {
	l, err := c.connect(b.ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dialling = false
	switch {
	case err != nil: // gRPC reports whatever is wrong with the node
		b.pause()
	case c.ready != b:
		l.abort()
	default:
		b.idle, b.count = append(b.idle, l), b.count+1
	}
}

// connect returns a line on which the server has greeted.
func (c *Client) connect(ctx context.Context) (*line, error) {
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	l := newLine(conn)
	err = errors.Join(conn.SetReadDeadline(time.Now().Add(greetingTimeout)), l.receive(&proto.LineAnswer{}, maxHeadBytes), conn.SetReadDeadline(time.Time{}))
	if err != nil {
		l.abort()
	}
	return l, err
}

// put keeps a line for the next call.
func (c *Client) put(b *bundle, l *line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ready != b {
		l.abort()
		return
	}
	b.idle = append(b.idle, l)
}

// discard closes a line and, if all is set, the idle ones: what broke one has probably broken them.
func (c *Client) discard(b *bundle, l *line, all bool) {
	l.abort()
	c.mu.Lock()
	defer c.mu.Unlock()
	b.count--
	b.pause()
	if all {
		b.closeIdle()
	}
}
