package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"text/tabwriter"
	"time"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

// These are the names of figures that later steps compare with.
const (
	grownFile          = "file as it has grown"
	fileBeforeDeletion = "file before the deletion"
)

func (n *node) stateFile() string { return filepath.Join(n.data, "state", "state.db") }

func (r *scaleRun) weighGrown(ctx context.Context) error {
	if _, err := r.recordFile(grownFile); err != nil {
		return err
	}
	return r.weighFollower(ctx, "state for each image as it has grown")
}

// weighFollower stops a follower for as long as its state is weighed.
func (r *scaleRun) weighFollower(ctx context.Context, name string) error {
	follower, err := r.site.stopFollower(ctx)
	if err != nil {
		return err
	}
	err = r.weigh(r.site, follower, name)
	return errors.Join(err, r.site.boot(ctx, follower))
}

// weigh records the used size of a stopped node's database for each image. That is all pages up to the last that was ever
// used, including free ones, but not the room by which the file grows in advance.
func (r *scaleRun) weigh(s *site, n *node, name string) error {
	if s.mark.Images == 0 {
		return errNotFilled
	}
	db, err := bolt.Open(n.stateFile(), 0, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return fmt.Errorf("open the state of %s: %w", n.name, err)
	}
	err = db.View(func(tx *bolt.Tx) error {
		r.record(s, name, float64(tx.Size())/float64(s.mark.Images), "bytes")
		if r.options.buckets {
			return r.printBuckets(tx, s.mark.Images)
		}
		return nil
	})
	return errors.Join(err, db.Close())
}

// printBuckets lists the buckets that have more than one page.
func (r *scaleRun) printBuckets(tx *bolt.Tx, images int) error {
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "bucket\tkeys\tbytes of pages for each image\tof them filled\t")
	rest := int(tx.Size())
	err := tx.ForEach(func(name []byte, bucket *bolt.Bucket) error {
		stats := bucket.Stats()
		if pages := stats.BranchAlloc + stats.LeafAlloc; pages > tx.DB().Info().PageSize {
			fmt.Fprintf(table, "%s\t%d\t%d\t%d\t\n", name, stats.KeyN, pages/images, (stats.BranchInuse+stats.LeafInuse)/images)
			rest -= pages
		}
		return nil
	})
	fmt.Fprintf(table, "free pages and small buckets\t\t%d\t\t\n", rest/images)
	return errors.Join(err, table.Flush())
}

// recordFile records the size of the largest node's database file in MiB.
func (r *scaleRun) recordFile(name string) (largest float64, err error) {
	for _, n := range r.site.nodes {
		info, err := os.Stat(n.stateFile())
		if err != nil {
			return 0, err
		}
		largest = max(largest, float64(info.Size())/mib)
	}
	r.record(r.site, name, largest, "MiB")
	return largest, nil
}

// deleteMost deletes nine repositories in ten, and measures the file after a collection and a compaction. It can be repeated.
func (r *scaleRun) deleteMost(ctx context.Context) error {
	if err := r.site.awaitVerified(ctx); err != nil {
		return err
	}
	if _, repeated := r.journal.Figures[r.size][fileBeforeDeletion]; !repeated {
		if _, err := r.recordFile(fileBeforeDeletion); err != nil {
			return err
		}
	}
	if err := r.site.deleteRepositories(ctx); err != nil {
		return err
	}
	r.say("the repositories are deleted")
	if err := r.site.command(ctx, "gc", "--skip-grace", "--spare=0s"); err != nil {
		return err
	}
	r.say("their blobs are collected")
	if err := r.site.compact(ctx); err != nil {
		return err
	}
	after, err := r.recordFile("file after 90 % were deleted")
	if err != nil {
		return err
	}
	r.compare(after, r.size, grownFile, wantedAfterDeletion)
	r.compare(after, r.size, fileBeforeDeletion, wantedAfterDeletion)
	follower, err := r.site.stopFollower(ctx)
	if err != nil {
		return err
	}
	err = r.weigh(r.site, follower, "state that is left for each image that was pushed")
	return errors.Join(err, r.site.boot(ctx, follower))
}

func (s *site) deleteRepositories(ctx context.Context) error {
	var group errgroup.Group
	group.SetLimit(4)
	for number := range seeded.Repositories(s.mark.Images) {
		if number%10 == 0 {
			continue
		}
		group.Go(func() error {
			url := s.nodeFor(number).url + "/api/v1/repository?forever=true&repository=" + seeded.NewRepository(number).Name
			if _, err := s.client.send(ctx, http.MethodDelete, url, "", "", nil); !errors.Is(err, errNotFound) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

func (s *site) compact(ctx context.Context) error { return s.command(ctx, "gc", "--compact") }
