package advisories

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// Archive says what a feed has got from one archive of the export.
type Archive struct {
	// Ecosystem is empty for the archives that may have any, which count as one.
	Ecosystem string `json:"ecosystem"`
	// ETag is the server's. It holds for one Origin, which is a result of Compiler.Origin.
	ETag   string `json:"etag,omitempty"`
	Origin string `json:"origin,omitempty"`
	// Fault says why the last load has not renewed the ecosystem. Feeds travel, so it names no host or file.
	Fault string `json:"fault,omitempty"`

	Records uint64                    `json:"records"`
	Dropped []vulnerabilities.Dropped `json:"dropped,omitempty"`
}

// AddArchive adds the records that an archive has for its ecosystem. After an error the tables are as they were.
func (c *Compiler) AddArchive(ctx context.Context, archive Archive, file io.ReaderAt, size int64) error {
	if archive.Ecosystem == "" { // It goes on from the others, whose records it may repeat.
		c.feed = Feed{Records: c.archives[""].Records, Dropped: c.archives[""].Dropped}
	} else {
		earlier := c.seen
		c.seen = map[uint64]struct{}{}
		c.feed = Feed{}
		defer func() {
			maps.Copy(earlier, c.seen)
			c.seen = earlier
		}()
	}
	c.reading = archive.Ecosystem
	undo := c.checkpoint()
	if err := c.addRecords(ctx, file, size); err != nil {
		return errors.Join(err, undo())
	}
	archive.Records = c.feed.Records
	archive.Dropped = c.feed.Dropped
	c.archives[archive.Ecosystem] = archive
	return nil
}

// checkpoint returns a function that takes back all lines that are added from now on. No line may be waiting in the spill.
func (c *Compiler) checkpoint() (undo func() error) {
	size := c.spill.size
	tables := map[string]*growingTable{}
	for name, table := range c.tables {
		tables[name] = new(*table)
	}
	return func() error {
		c.tables = tables
		clear(c.seen)
		return c.spill.truncate(size)
	}
}

// wants reports whether the archive that is being read adds to an ecosystem. A record about two ecosystems is in the archives of both.
func (c *Compiler) wants(ecosystem string) bool {
	belongs := c.reading == "" || c.reading == ecosystem || slices.Contains(c.withoutArchive, ecosystem)
	return belongs && c.isChosen(ecosystem) && c.faults[ecosystem] == nil
}

func (c *Compiler) isChosen(ecosystem string) bool {
	return len(c.wanted) == 0 || slices.Contains(c.wanted, ecosystem)
}

// Fail leaves an ecosystem out of the feed, which then names it.
func (c *Compiler) Fail(ecosystem string, why error) {
	c.faults[ecosystem] = why
	c.archives[ecosystem] = Archive{Ecosystem: ecosystem, Fault: "its archive could not be fetched, is damaged or is too large"}
	maps.DeleteFunc(c.tables, func(name string, _ *growingTable) bool { return ecosystemName(name) == ecosystem })
}

// Faults says which ecosystems have failed, and why; nil if none has. It is complete after Push.
func (c *Compiler) Faults() error {
	byReason := map[string][]string{}
	for _, ecosystem := range slices.Sorted(maps.Keys(c.faults)) {
		reason := c.faults[ecosystem].Error()
		byReason[reason] = append(byReason[reason], ecosystem)
	}
	var faults []error
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		faults = append(faults, fmt.Errorf("%s: %s", strings.Join(byReason[reason], ", "), reason))
	}
	return errors.Join(faults...)
}

// Keep takes an ecosystem whose archive has not changed from an earlier feed of Repository.
func (c *Compiler) Keep(earlier *Feed, ecosystem string) {
	archive := earlier.ArchiveOf(ecosystem)
	archive.Fault = ""
	c.archives[ecosystem] = archive
	c.kept = append(c.kept, earlier.TablesOf(ecosystem)...)
}

// BorrowFrom notes the severities that a table of an earlier feed lends, in place of its archive. Error: ErrDamaged.
func (c *Compiler) BorrowFrom(ctx context.Context, t Table, file io.ReaderAt) error {
	opened, err := openTable(t, file)
	for bucket := 0; bucket < buckets && err == nil; bucket++ {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err = opened.eachLine(bucket, func(line []byte) error {
			_, encoded, _ := bytes.Cut(line, []byte("\t"))
			if !bytes.Contains(encoded, []byte(`,"lends":`)) {
				return nil
			}
			var e entry
			err := json.Unmarshal(encoded, &e)
			c.lend(e, e.Lends)
			return err
		})
	}
	return err
}
