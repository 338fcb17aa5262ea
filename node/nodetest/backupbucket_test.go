package nodetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
)

func TestScheduleInABucket(t *testing.T) {
	needtest.Slow(t, "makes several backups")
	t.Parallel()
	c, server, key := Start(t, 1), s3test.Start(t), filepath.Join(t.TempDir(), "key")
	if err := backup.NewKey(key); err != nil {
		t.Fatal(err)
	}
	inBucket := func(bucket string) *nights {
		n := newNights(t, c)
		n.cfg.To, n.cfg.KeyFile = "s3://"+bucket+"/atoll", key
		n.cfg.S3.Endpoint, n.cfg.S3.CA, n.cfg.S3.CredentialsFile = server.Endpoint, server.CA, server.CredentialsFile
		return n
	}
	blobs := func(bucket string, want int) {
		t.Helper()
		if files, err := filepath.Glob(filepath.Join(server.Folder, bucket, "atoll", "blobs", "*", "*")); err != nil || len(files) != want {
			t.Fatalf("the bucket %s has the blobs %v, %v; want %d", bucket, files, err, want)
		}
	}

	n, locked := inBucket(s3test.Bucket), inBucket(s3test.LockedBucket)
	n.blob(10)
	_, drop := n.blob(10)
	n.pass("", "good")
	locked.pass("", "good")
	drop()
	n.pass("", "good")
	locked.pass("", "good good") // Object lock keeps what has expired.
	blobs(s3test.Bucket, 1)
	blobs(s3test.LockedBucket, 2)

	n.cfg.KeyFile = filepath.Join(t.TempDir(), "other")
	n.must(backup.NewKey(n.cfg.KeyFile))
	n.pass("the key is not the one", "")
	n.must(os.Remove(n.cfg.KeyFile))
	n.pass("read the key file", "")

	// Of several nodes with the same setting, one makes the night's backup.
	n.cfg.KeyFile, n.cfg.Keep = key, 9
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	schedules := []*backup.Schedule{n.next()}
	for range 2 {
		cfg := n.cfg
		cfg.Data = []string{interposed(t, c.Members[0], func(string) {})}
		schedules = append(schedules, backup.NewSchedule(cfg))
	}
	for _, s := range schedules {
		running.Go(func() { _ = s.Run(ctx) })
	}
	c.Eventually(FormTimeout, "all nodes see the backup", func() (err error) {
		for _, s := range schedules {
			if r := s.Report(); r.Running || r.Fault != "" || r.LastUnixMs != n.now.UnixMilli() {
				err = errors.Join(err, fmt.Errorf("%v", r))
			}
		}
		return err
	})
	stop()
	running.Wait()
	summary, err := n.location().Check(t.Context())
	if err != nil || !summary.Restorable || n.kinds() != "good good" {
		t.Errorf("the bucket has the backups %q: %+v, %v", n.kinds(), summary, err)
	}
}
