package upstream

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/share"
)

const (
	// maxTransfers bounds the blobs that arrive at a node at once, and transferTimeout the time for one.
	maxTransfers    = 512
	transferTimeout = 6 * time.Hour
	// keepPatience is how long clients wait for their last bytes while the blob is being stored.
	keepPatience = 10 * time.Second
	// pieceBytes are copied at once.
	pieceBytes = 128 << 10
)

type blobName struct{ repository, digest string }

type transferKey struct {
	blobName
	route
}

// transfer is a blob on its way to this node, for all who want it. A direct one stores the blob, and is listed until then: whoever
// misses both the record and the transfer begins another, which finds the record.
type transfer struct {
	transferKey
	spool
	// twin is an earlier transfer of the same blob, for another repository of the upstream; nil for none.
	twin *transfer
	// opened is closed once there is a spool, or err.
	opened chan struct{}
	err    error

	began time.Time
	// aheadBytes counts the large ranges that were wanted before they had arrived. noRanges says that the upstream serves none.
	aheadBytes atomic.Uint64
	noRanges   atomic.Bool
}

// keyOf returns the transfer for this node's clients.
func (u *Upstreams) keyOf(name blobName) transferKey {
	if len(u.fetchersBefore(name)) > 0 {
		return transferKey{name, viaPeers}
	}
	return transferKey{name, direct}
}

// join returns an open transfer, which the caller must release.
func (u *Upstreams) join(ctx context.Context, key transferKey) (*transfer, error) {
	t, err := u.enter(ctx, key)
	if err != nil {
		return nil, err
	}
	if err := t.awaitOpen(ctx); err != nil {
		t.release()
		return nil, err
	}
	return t, nil
}

// awaitOpen prefers the transfer's result if ctx has ended too.
func (t *transfer) awaitOpen(ctx context.Context) error {
	select {
	case <-t.opened:
	case <-ctx.Done():
	}
	select {
	case <-t.opened:
		return t.err
	default:
		return ctx.Err()
	}
}

func (u *Upstreams) enter(ctx context.Context, key transferKey) (*transfer, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if t := u.transfers[key]; t != nil {
		t.users.Add(1)
		return t, nil
	}
	place, err := u.places.AcquireWithin(context.WithoutCancel(ctx), 1, 0)
	if err != nil {
		return nil, u.refuseBusy()
	}
	t := &transfer{transferKey: key, opened: make(chan struct{}), began: time.Now()}
	t.users.Add(2) // the caller, and run
	for _, other := range u.transfers {
		if key.route == direct && other.route == direct && other.digest == key.digest && nameOf(other.repository) == nameOf(key.repository) {
			t.twin = other
			other.users.Add(1)
			break
		}
	}
	party := share.PartyOf(ctx)
	err = u.background.Go(func(ctx context.Context) { // It fails only after Close.
		defer place.Release()
		u.run(share.WithParty(ctx, party), t)
	})
	if err == nil {
		u.transfers[key] = t
	}
	return t, err
}

var errPanicked = errors.New("the transfer was ended by a fault in atoll, which the node's log has")

// run carries out a transfer. It takes it off the list before anybody hears of an error, so that a retry begins anew.
func (u *Upstreams) run(ctx context.Context, t *transfer) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	defer t.release()
	opened := sync.OnceFunc(func() { close(t.opened) })
	isOver := false
	end := func(err error) {
		isOver = true
		u.unlist(t)
		t.end(err)
		opened()
	}
	defer func() {
		if !isOver { // Its readers must not wait for ever after a panic.
			end(errPanicked)
		}
	}()
	t.err = errPanicked
	from, err := u.openSupply(ctx, t)
	if err == nil {
		defer from.Close()
		err = u.makeSpool(t, from.size)
	}
	if t.err = err; err != nil {
		end(err)
		return
	}
	opened()

	kept := make(chan struct{})
	go func() {
		defer close(kept)
		if from.keepFor != nil {
			u.keepBlob(ctx, from.keepFor, t)
		}
	}()
	if _, err = io.CopyBuffer(&t.spool, from, make([]byte, pieceBytes)); err == nil {
		impatient := time.AfterFunc(keepPatience, func() { t.end(nil) })
		<-kept
		impatient.Stop()
	}
	end(err)
	<-kept
}

func (u *Upstreams) unlist(t *transfer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.transfers, t.transferKey)
}

// makeSpool gives a transfer its file, if half of the free space holds all that is yet to arrive. Shards need the other half.
func (u *Upstreams) makeSpool(t *transfer, size uint64) (err error) {
	room, coming := u.Room()/2, size
	u.mu.Lock()
	for _, other := range u.transfers {
		coming += other.size - other.now().written
	}
	if coming <= room {
		t.size = size
	}
	u.mu.Unlock()
	if coming > room {
		return errNoRoom
	}
	if err = os.MkdirAll(u.Dir, 0o700); err == nil {
		t.file, err = os.CreateTemp(u.Dir, "blob-")
	}
	if err != nil {
		return errors.Join(errNoRoom, err)
	}
	return nil
}
