package metadata

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sort"

	"github.com/atollregistry/atoll/proto"
)

// Changes of a repository, a tag or an account are found by runs. An index with an entry for each change would have every push write
// two more pages, and applying one would take a third longer. So one record lists runChanges changes at a time: hashes of
// their names with their places, sorted. Readers search every run, and look at the changes since the last one themselves.

const (
	runChanges = 1000
	// maxRunEntries is for a repository, a tag, an account and a project of each change.
	maxRunEntries = 4 * runChanges
	// runEntryBytes has the hash of a name, 4 bytes, and a place.
	runEntryBytes = 4 + placeBytes
)

// runEntry is what a run has of a change in a repository, or, with a tag, of a change of that. Accounts are listed
// like tags without a repository. From level 3 on, projects are listed like repositories, with a slash after their names.
func runEntry(repository, tag string, place ChangePlace) []byte {
	sum := crc32.Checksum(keyOf(repository, tag), crc32.MakeTable(crc32.Castagnoli))
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, runEntryBytes), sum), place.key()...)
}

// endRun lists the newest changes, up to one.
func (c *commandTx) endRun(last ChangePlace) error {
	var entries [][]byte
	left := runChanges
	err := c.scanChangesBack(last.next(), func(found RecordedChange) error {
		if left--; left < 0 {
			return errStop
		}
		entries = append(entries, runEntry(found.GetRepository(), "", found.Place))
		if found.GetAccount() != "" {
			entries = append(entries, runEntry("", found.GetAccount(), found.Place))
		}
		if project := projectOf(found.Change); project != "" && c.level >= ProjectsLevel {
			entries = append(entries, runEntry(project+"/", "", found.Place))
		}
		if found.GetTag() != "" {
			entries = append(entries, runEntry(found.GetRepository(), found.GetTag(), found.Place))
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(entries, bytes.Compare)
	return c.PutValue(bucketChangeRuns, last.key(), slices.Concat(entries...))
}

// dropRuns removes the runs that have nothing after a place.
func (c *commandTx) dropRuns(dropped ChangePlace) error {
	for {
		first, _, err := c.Suffixes(bucketChangeRuns, span{}, 1)
		if err != nil || len(first) == 0 {
			return err
		}
		if last, err := placeOf([]byte(first[0])); err != nil || dropped.Before(last) {
			return err
		}
		if err := c.Remove(bucketChangeRuns, []byte(first[0])); err != nil {
			return err
		}
	}
}

// dropFromRuns takes sorted places out of their runs.
func (c *commandTx) dropFromRuns(places [][]byte) error {
	var key []byte
	for _, place := range places {
		if bytes.Compare(place, key) <= 0 {
			continue // Its run is done.
		}
		var kept [][]byte
		err := c.Scan(bucketChangeRuns, span{After: place[:placeBytes-1]}, func(last, run []byte) error {
			if bytes.Compare(last, place) < 0 {
				return nil
			}
			key = bytes.Clone(last)
			for entry := range slices.Chunk(run, runEntryBytes) {
				if _, gone := slices.BinarySearchFunc(places, entry[4:], bytes.Compare); !gone {
					kept = append(kept, entry)
				}
			}
			return errStop
		})
		if err != nil || bytes.Compare(place, key) > 0 {
			return err
		}
		if err := c.shrinkRun(key, kept); err != nil {
			return err
		}
	}
	return nil
}

// shrinkRun replaces the entries of a run. It takes in the run before if both are small, since readers search every run.
func (c *commandTx) shrinkRun(key []byte, entries [][]byte) error {
	var merged []byte
	err := c.ScanBack(bucketChangeRuns, nil, key, func(before, run []byte) error {
		if len(entries)+len(run)/runEntryBytes <= maxRunEntries {
			merged = bytes.Clone(before)
			entries = slices.AppendSeq(entries, slices.Chunk(run, runEntryBytes))
		}
		return errStop
	})
	if err != nil {
		return err
	}
	slices.SortFunc(entries, bytes.Compare)
	if err := c.PutValue(bucketChangeRuns, key, slices.Concat(entries...)); err != nil || merged == nil {
		return err
	}
	return c.Remove(bucketChangeRuns, merged)
}

// namedChanges reads the changes that have some names. An empty name stands for all.
type namedChanges struct {
	view
	repository, tag, account, project string
	before                            ChangePlace
	limit                             int
	// ends, if set, reports whether a change and all before it are left out; skips whether just this one is.
	ends, skips func(RecordedChange) bool
	found       []RecordedChange
}

func (n *namedChanges) add(change RecordedChange) {
	differs := func(wanted, name string) bool { return wanted != "" && wanted != name }
	switch {
	case differs(n.repository, change.GetRepository()), differs(n.tag, change.GetTag()), differs(n.account, change.GetAccount()),
		differs(n.project, projectOf(change.Change)):
	case n.ends != nil && n.ends(change):
		n.limit = len(n.found)
	case n.skips == nil || !n.skips(change):
		n.found = append(n.found, change)
	}
}

// read finds the newest changes. The zero place stands for the end.
func (n *namedChanges) read() error {
	if n.before == (ChangePlace{}) {
		n.before = lastPlace
	}
	named := n.repository != "" || n.account != "" || n.project != ""
	var last []byte
	if named {
		err := n.ScanBack(bucketChangeRuns, nil, lastPlace.key(), func(key, _ []byte) error {
			last = key
			return errStop
		})
		if err != nil {
			return err
		}
	}
	err := n.scanChangesBack(n.before, func(change RecordedChange) error {
		if len(n.found) == n.limit || bytes.Compare(change.Place.key(), last) <= 0 {
			return errStop
		}
		n.add(change)
		return nil
	})
	if err != nil || !named {
		return err
	}
	behind := lastPlace.key()
	err = n.Scan(bucketChangeRuns, span{After: n.before.key()}, func(key, _ []byte) error {
		behind = append(bytes.Clone(key), 0) // This run may have changes from before, too.
		return errStop
	})
	if err != nil {
		return err
	}
	return n.ScanBack(bucketChangeRuns, nil, behind, func(_, run []byte) error {
		if len(n.found) == n.limit {
			return errStop
		}
		return n.search(run)
	})
}

// search adds what a run has.
func (n *namedChanges) search(run []byte) error {
	var end []byte
	switch {
	case n.repository != "":
		end = runEntry(n.repository, n.tag, n.before)
	case n.account != "":
		end = runEntry("", n.account, n.before)
	default:
		end = runEntry(n.project+"/", "", n.before)
	}
	entry := func(i int) []byte { return run[i*runEntryBytes : (i+1)*runEntryBytes] }
	after := sort.Search(len(run)/runEntryBytes, func(i int) bool { return bytes.Compare(entry(i), end) >= 0 })
	for i := after - 1; i >= 0 && len(n.found) < n.limit && bytes.Equal(entry(i)[:4], end[:4]); i-- {
		place, err := placeOf(entry(i)[4:])
		if err != nil {
			return err
		}
		change := &proto.Change{}
		found, err := n.Record(bucketChanges, place.key(), change)
		if err != nil {
			return err
		}
		if found { // or it has been dropped
			n.add(RecordedChange{place, change})
		}
	}
	return nil
}
