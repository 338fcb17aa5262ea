package place

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// Not all servers have conditional writes, so a bucket is locked by a lease. A writer stores an object of its own in leaseFolder,
// and then lists that folder. If it finds another fresh lease, it withdraws. Of two writers, the later one sees the other's, provided
// that a listing has all acknowledged objects, as on Ceph, MinIO and AWS. Ages are differences between the server's own times.
const (
	leaseFolder = ".leases/"
	// A lease is renewed after leaseRenewal. Its holder relies on it for leaseTrust, and others respect it for leaseLife.
	leaseRenewal, leaseTrust, leaseLife = 20 * time.Second, 2 * time.Minute, 3 * time.Minute
)

type lease struct {
	bucket *bucket
	name   string
	// renewed is when the last write began that has succeeded in time.
	renewed atomic.Pointer[time.Time]
	stop    context.CancelFunc
	stopped chan struct{}
}

func (b *bucket) lock(ctx context.Context) (Lock, error) {
	if err := b.checkLeases(ctx, ""); err != nil { // A node that waits its turn writes nothing.
		return nil, err
	}
	l := &lease{bucket: b, name: leaseFolder + rand.Text(), stopped: make(chan struct{})}
	err := l.renew(ctx)
	if err == nil {
		err = b.checkLeases(ctx, l.name)
	}
	if err == nil {
		err = b.markScheduled(ctx)
	}
	if err != nil {
		b.dropLease(l.name)
		return nil, err
	}
	ctx, l.stop = context.WithCancel(ctx)
	go func() { // Release waits for it.
		defer close(l.stopped)
		defer loop.Contain(ctx)
		for loop.Sleep(ctx, leaseRenewal) == nil && l.Check() == nil {
			_ = l.renew(ctx) // Check tells once it matters.
		}
	}()
	return l, nil
}

// checkLeases returns ErrBusy if somebody else has a fresh lease. Without a lease of its own, it has only this machine's clock
// to go by, and so is busy only if that and the server's roughly agree.
func (b *bucket) checkLeases(ctx context.Context, own string) error {
	leases, err := b.listAll(ctx, leaseFolder)
	if err != nil {
		return err
	}
	if own == "" {
		if slices.ContainsFunc(leases, func(l File) bool { return time.Since(l.Modified).Abs() < 2*leaseRenewal }) {
			return ErrBusy
		}
		return nil
	}
	i := slices.IndexFunc(leases, func(l File) bool { return l.Name == own })
	if i < 0 {
		return errors.New("the S3 server does not list an object that it has just stored, so writers can't take turns there: use another server, or a folder")
	}
	for _, other := range leases {
		switch {
		case other.Name == own:
		case leases[i].Modified.Sub(other.Modified) < leaseLife:
			return ErrBusy
		default:
			b.dropLease(other.Name)
		}
	}
	return nil
}

func (b *bucket) markScheduled(ctx context.Context) error {
	_, err := b.stat(ctx, holderFile)
	if errors.Is(err, fs.ErrNotExist) {
		return b.write(ctx, holderFile, 0, strings.NewReader(""))
	}
	return err
}

// dropLease may fail: then the lease runs out.
func (b *bucket) dropLease(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanUpTimeout)
	defer cancel()
	_ = b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
}

func (l *lease) renew(ctx context.Context) error {
	began := time.Now()
	if err := l.bucket.write(ctx, l.name, 0, strings.NewReader("")); err != nil {
		return err
	}
	if l.renewed.Load() == nil || l.Check() == nil { // Once it has run out, somebody else may have had a turn.
		l.renewed.Store(&began)
	}
	return nil
}

// Check goes by both of this machine's clocks: the monotonic one may stand still while a VM is suspended.
func (l *lease) Check() error {
	if renewed := *l.renewed.Load(); time.Since(renewed) > leaseTrust || time.Since(renewed.Round(0)) > leaseTrust {
		return errors.New("the lease on the bucket could not be renewed in time, so another node may be writing there: check the connection to the S3 server")
	}
	return nil
}

func (l *lease) Release() {
	l.stop()
	<-l.stopped
	l.bucket.dropLease(l.name)
}
