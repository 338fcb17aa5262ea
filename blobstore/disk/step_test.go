package disk

import (
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
)

// Every step of a shard's life is told, in its order, before and after.
func TestStepsOfAShard(t *testing.T) {
	cfg := testConfig(t.TempDir())
	var steps []string
	cfg.WatchSteps = func(s Step) {
		path := s.Path
		if s.To != "" {
			path = s.To
		}
		place := filepath.Base(path)
		if filepath.Base(filepath.Dir(path)) == unfinishedFolder { // its name is random
			place = unfinishedFolder
		}
		step := string(s.Op) + " " + place
		if s.Done {
			step += " done"
		}
		steps = append(steps, step)
	}
	d := openTestDisk(t, cfg)
	steps = nil
	shard := disktest.NewShard(1, 16, 40)
	if _, err := disktest.Write(d, shard); err != nil {
		t.Fatal(err)
	}
	name, folder := shard.ID().String(), folderName(shard.ID().Extent[0])
	want := []string{"create tmp", "create tmp done", "write tmp", "write tmp done", "write tmp", "write tmp done",
		"sync tmp", "sync tmp done", "rename " + name, "rename " + name + " done", "sync folder " + folder, "sync folder " + folder + " done"}
	if !slices.Equal(steps, want) {
		t.Errorf("writing a shard:\n%v\nwant\n%v", steps, want)
	}
	steps = nil
	if err := d.remove(shard.ID()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"remove " + name, "remove " + name + " done"}; !slices.Equal(steps, want) {
		t.Errorf("removing a shard: %v, want %v", steps, want)
	}
}

func TestReadsCanBeWatched(t *testing.T) {
	cfg := testConfig(t.TempDir())
	var reads, lookups atomic.Int32
	cfg.WatchReads = func(folder string, isLookup bool) {
		switch {
		case folder != cfg.Dir:
			t.Errorf("the folder is %s, want %s", folder, cfg.Dir)
		case isLookup:
			lookups.Add(1)
		default:
			reads.Add(1)
		}
	}
	d := openTestDisk(t, cfg)
	shard := disktest.NewShard(1, 16, 40)
	if _, err := disktest.Write(d, shard); err != nil {
		t.Fatal(err)
	}
	readsBefore, lookupsBefore := reads.Load(), lookups.Load()
	if !d.has(shard.ID()) || lookups.Load() == lookupsBefore {
		t.Error("the shard is missing, or nobody was told of the lookup")
	}
	if err := shard.Check(d, 0, 1); err != nil || reads.Load() == readsBefore {
		t.Errorf("nobody was told of the read, or it has failed: %v", err)
	}
}
