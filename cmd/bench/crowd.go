package bench

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// storingClients push what a crowd will pull.
	storingClients = 8
	// recordBytes is the most that one read of TLS returns.
	recordBytes = 16 << 10
	// deathGrace is how long after a node's death the others may still redirect to it.
	deathGrace = 5 * time.Second
	// retryPause comes before the repetition of an operation whose node has died.
	retryPause = 200 * time.Millisecond
)

// Crowd is clients that count their failures and go on. Each has connections of its own, and all share one token.
type Crowd struct {
	tags *tags
	// config is that of all images that are pushed.
	config Layer
	absent atomic.Pointer[absence]
}

// absence is a node that clients don't ask. died is zero if it is alive.
type absence struct {
	url  string
	died time.Time
}

// Layer is a blob that a crowd has stored.
type Layer struct{ blob blob }

// Operation is something that a client of a crowd does.
type Operation struct {
	// begin is called once for each operation. What it returns is repeated if a node dies.
	begin func() attempt
}

// attempt works in the repository with the URL base.
type attempt func(ctx context.Context, own *client, base string) error

// always returns an operation that is the same each time.
func always(do attempt) Operation { return Operation{func() attempt { return do }} }

// NewCrowd logs in and pushes a tag. An operation fails if it takes longer than timeout.
func NewCrowd(ctx context.Context, registry Registry, timeout time.Duration) (*Crowd, error) {
	if err := registry.validate(Workload{Name: "a crowd"}); err != nil {
		return nil, err
	}
	t, err := newTarget(ctx, &Config{Size: mixBlobBytes, Clients: storingClients, Tags: 1, Timeout: timeout, Repository: "bench"}, registry)
	if err != nil {
		return nil, err
	}
	defer t.client.http.CloseIdleConnections()
	c := &Crowd{tags: &tags{target: t}}
	c.absent.Store(&absence{})
	configs, err := c.Store(ctx, 1, configBytes)
	if err != nil {
		return nil, err
	}
	c.config = configs[0]
	return c, c.tags.prepare(ctx)
}

// Store pushes new layers of one size.
func (c *Crowd) Store(ctx context.Context, count int, size int64) ([]Layer, error) {
	t := c.tags
	defer t.client.http.CloseIdleConnections()
	f, err := t.content.family(max(size, MinSize))
	if err != nil {
		return nil, err
	}
	layers := make([]Layer, count)
	return layers, t.each(ctx, count, func(ctx context.Context, i int) (err error) {
		if layers[i].blob, err = t.newBlob(f); err != nil {
			return err
		}
		return t.push(ctx, t.base(uint64(i)), &layers[i].blob, putWhole)
	})
}

// Avoid has clients ask only the other nodes from now on. They still follow redirects to this one. If it is dying, an
// operation whose connection to it breaks is repeated, and is no failure.
func (c *Crowd) Avoid(url string, dying bool) {
	absent := &absence{url: url}
	if dying {
		absent.died = time.Now()
	}
	c.absent.Store(absent)
}

// Pull reads and verifies the next of the layers each time.
func (c *Crowd) Pull(layers []Layer) Operation {
	var next atomic.Uint64
	return Operation{func() attempt {
		b := &layers[next.Add(1)%uint64(len(layers))].blob
		return func(ctx context.Context, own *client, base string) error {
			_, err := own.get(ctx, fetch{url: base + "/blobs/" + b.digest, end: b.bytes, expect: b})
			return err
		}
	}}
}

// Push pushes a new image with a layer of 2 MiB.
func (c *Crowd) Push() Operation {
	return always(func(ctx context.Context, own *client, base string) error {
		b, err := c.tags.newBlob(c.tags.blobs)
		if err != nil {
			return err
		}
		u, err := own.startUpload(ctx, base)
		if err != nil {
			return err
		}
		if err := putWhole(ctx, u, &b); err != nil {
			return err
		}
		manifest, err := manifestOf([]blob{c.config.blob, b})
		if err != nil {
			return err
		}
		_, _, err = own.exchange(ctx, manifestCall(base, tagName(1), manifest))
		return err
	})
}

// ReadTag gets a manifest by its tag.
func (c *Crowd) ReadTag() Operation {
	return always(func(ctx context.Context, own *client, base string) error {
		_, _, err := own.exchange(ctx, call{
			method: http.MethodGet, url: base + "/manifests/" + tagName(0), header: []string{"Accept", manifestType}, want: []int{http.StatusOK},
		})
		return err
	})
}

// Burst has clients, spread evenly over the nodes, do an operation count times between them.
func (c *Crowd) Burst(ctx context.Context, operation Operation, clients, count int) Outcome {
	var repeated atomic.Int64
	return c.run(ctx, operation, clients, func(time.Time) bool { return repeated.Add(1) <= int64(count-clients) })
}

// Repeat has each client begin an operation at most once in an interval, until stop is closed. Running ones are finished.
func (c *Crowd) Repeat(ctx context.Context, operation Operation, clients int, interval time.Duration, stop <-chan struct{}) Outcome {
	return c.run(ctx, operation, clients, func(began time.Time) bool {
		select {
		case <-stop:
			return false
		case <-time.After(max(mixRest, interval-time.Since(began))):
			return true
		}
	})
}

// run has each client work once, and then for as long as again says. Operations that ctx cuts short don't count.
func (c *Crowd) run(ctx context.Context, operation Operation, clients int, again func(began time.Time) bool) Outcome {
	record := outcomeRecord{began: time.Now()}
	var group sync.WaitGroup
	for number := range clients {
		group.Go(func() {
			own := c.newClient(&net.Dialer{})
			defer own.http.CloseIdleConnections()
			for {
				began := time.Now()
				broken, err := c.operate(ctx, operation.begin(), own, number)
				if ctx.Err() != nil {
					return
				}
				record.add(time.Since(began), broken, err)
				if !again(began) {
					return
				}
			}
		})
	}
	group.Wait()
	return record.outcome()
}

// operate does an operation at a client's node, and reports whether a connection to a dying node broke meanwhile.
func (c *Crowd) operate(ctx context.Context, do attempt, own *client, number int) (broken bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.tags.config.Timeout)
	defer cancel()
	var lastHost string
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(host string) { lastHost = host }})
	for {
		began := time.Now()
		avoided := c.absent.Load().url
		urls := slices.DeleteFunc(slices.Clone(c.tags.URLs), func(url string) bool { return url == avoided })
		if len(urls) == 0 {
			return broken, fmt.Errorf("the registry has no node besides %s", avoided)
		}
		err := do(ctx, own, urls[number%len(urls)]+"/v2/"+c.tags.repository)
		absent := c.absent.Load()
		if !isUnanswered(err) || !strings.HasSuffix(absent.url, "//"+lastHost) || began.Sub(absent.died) > deathGrace {
			return broken, err
		}
		broken = true
		time.Sleep(retryPause)
	}
}

// newClient returns one that has no connection yet. Only the operation's time bounds its handshakes: on a full link
// they are slow with any server.
func (c *Crowd) newClient(dialer *net.Dialer) *client {
	shared := c.tags.client
	transport := shared.http.Transport.(*http.Transport).Clone()
	transport.TLSHandshakeTimeout = c.tags.config.Timeout
	transport.ReadBufferSize = 0 // The defaults are small enough for hundreds of clients.
	transport.WriteBufferSize = 0
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, cmp.Or(c.tags.Addresses[address], address))
	}
	newBuffer := func() any { return new(make([]byte, recordBytes)) }
	return &client{http: &http.Client{Transport: transport}, login: shared.login, buffers: sync.Pool{New: newBuffer}}
}
