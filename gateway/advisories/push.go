package advisories

import (
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/transfer"
)

// Repository is where a cluster has its feeds.
const Repository = "atoll/advisories"

// Registry is where a feed is pushed to.
type Registry interface {
	PutBlob(ctx context.Context, repository string, blob transfer.Blob) error
	PutManifest(ctx context.Context, repository string, manifest transfer.Manifest, as transfer.Tagging) error
}

// Push writes the tables one after the other, and pushes the feed to Repository without a tag. It returns the manifest's digest.
func (c *Compiler) Push(ctx context.Context, to Registry) (string, error) {
	// The largest table is taken to shrink to a quarter.
	if err := c.checkRoom(uint64(c.spill.size / 4)); err != nil {
		return "", err
	}
	tables := slices.Clone(c.kept)
	for _, ecosystem := range Ecosystems() {
		pushed, err := c.pushEcosystem(ctx, to, ecosystem)
		if errors.Is(err, errTooLarge) {
			c.Fail(ecosystem, err)
		} else if err != nil {
			return "", err
		}
		tables = append(tables, pushed...)
	}
	feed := newFeed(tables, c.archives)
	if feed.Records == 0 || feed.Date.IsZero() {
		const empty = "the archives have no dated record of the ecosystems that are wanted, and %d malformed ones: check that they are from OSV's export"
		return "", cmp.Or(c.Faults(), fmt.Errorf(empty, feed.Malformed))
	}
	return feed.Push(ctx, to)
}

func (c *Compiler) pushEcosystem(ctx context.Context, to Registry, ecosystem string) (pushed []Table, _ error) {
	for _, name := range slices.Sorted(maps.Keys(c.tables)) {
		table := c.tables[name]
		if ecosystemName(name) != ecosystem || table.Records == 0 {
			continue
		}
		if err := c.pushTable(ctx, to, table); err != nil {
			return nil, fmt.Errorf("push the table of %s to %s: %w", name, Repository, err)
		}
		table.PauseDays = c.days[ecosystem].longestPause()
		pushed = append(pushed, table.Table)
	}
	return pushed, nil
}

// Push pushes a feed whose tables are in Repository, without a tag. It returns the manifest's digest.
func (f *Feed) Push(ctx context.Context, to Registry) (string, error) {
	config, manifest, err := f.encode()
	if err != nil {
		return "", err
	}
	name := digest.FromBytes(manifest).String()
	err = to.PutBlob(ctx, Repository, blobOf(digest.FromBytes(config), bytes.NewReader(config), int64(len(config))))
	if err == nil {
		err = to.PutManifest(ctx, Repository, transfer.Manifest{Digest: name, MediaType: v1.MediaTypeImageManifest, Content: manifest}, transfer.Tagging{})
	}
	if err != nil {
		return "", fmt.Errorf("push the feed to %s: %w", Repository, err)
	}
	return name, nil
}

// blobOf describes a blob. The registry mounts it if the repository has it, as it does for a table that has not changed.
func blobOf(name digest.Digest, content io.ReaderAt, size int64) transfer.Blob {
	return transfer.Blob{Digest: name.String(), Size: size, From: Repository, Open: func() (io.ReadCloser, error) {
		return io.NopCloser(io.NewSectionReader(content, 0, size)), nil
	}}
}

func (c *Compiler) pushTable(ctx context.Context, to Registry, table *growingTable) error {
	file, err := os.Create(filepath.Join(c.dir, "table"))
	if err != nil {
		return err
	}
	defer file.Close()
	digester := digest.Canonical.Digester()
	buffered := bufio.NewWriter(io.MultiWriter(file, digester.Hash()))
	if err := errors.Join(c.writeTable(ctx, buffered, table), buffered.Flush()); err != nil {
		return err
	}
	if table.Size, err = file.Seek(0, io.SeekCurrent); err != nil {
		return err
	}
	if _, err := openTable(table.Table, file); errors.Is(err, ErrDamaged) || table.Size > maxTableBytes { // No node would read it.
		return errTooLarge
	}
	table.Digest = digester.Digest().String()
	return to.PutBlob(ctx, Repository, blobOf(digester.Digest(), file, table.Size))
}

func (c *Compiler) writeTable(ctx context.Context, w io.Writer, table *growingTable) error {
	archive := zip.NewWriter(w)
	notice, err := archive.Create(noticeFile)
	if err == nil {
		_, err = fmt.Fprintln(notice, table.Attribution)
	}
	for bucket := 0; bucket < buckets && err == nil; bucket++ {
		if table.piles[bucket].last.Size == 0 {
			continue
		}
		var file io.Writer
		if file, err = archive.Create(bucketFile(bucket)); err == nil {
			err = c.spill.each(&table.piles[bucket], func(lines []byte) error { return errors.Join(ctx.Err(), c.writeLines(file, lines)) })
		}
	}
	return errors.Join(err, archive.Close())
}

// writeLines completes entries that have no severity, now that all their aliases are known.
func (c *Compiler) writeLines(w io.Writer, lines []byte) error {
	for line := range bytes.Lines(lines) {
		if name, encoded, _ := bytes.Cut(line, []byte("\t")); !bytes.Contains(encoded, []byte(`,"basis":`)) {
			var e entry
			err := json.Unmarshal(encoded, &e)
			if c.borrow(&e); err == nil && (e.Severity != "" || e.Lent != nil) {
				line, err = encodeLine(string(name), e)
			}
			if err != nil {
				return err
			}
		}
		if _, err := w.Write(line); err != nil {
			return err
		}
	}
	return nil
}
