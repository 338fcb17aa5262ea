package advisories

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	// MaxAhead is how far the date of a record or a feed may be in the future, since clocks differ.
	MaxAhead = 24 * time.Hour
	// MaxExportBytes bounds one archive of OSV's export.
	MaxExportBytes = 8 << 30
	// maxExportDirectory bounds its list of files, which is read into memory. That is room for 7 million records.
	maxExportDirectory = 512 << 20
	maxRecordBytes     = 32 << 20
	// maxIDs bounds the hashes that one archive leaves in memory: one for each record, and one for each id or alias with a severity.
	maxIDs = 24_000_000
	// maxSpillBytes bounds the tables of one archive, before they are compressed.
	maxSpillBytes = 16 << 30
	maxNameBytes  = 512

	// edition must rise whenever the same records give other tables, so that archives which have not changed are compiled again.
	edition = 1
)

var errTooLarge = errors.New("there are more records than a feed can have: choose fewer ecosystems")

// Compiler turns OSV's records into a feed. Call Add for each archive, then Push, and Close in any case.
type Compiler struct {
	// CheckRoom, if set, is asked before so many bytes are written to the compiler's folder.
	CheckRoom func(bytes uint64) error

	dir    string
	spill  spill
	tables map[string]*growingTable
	// wanted are the ecosystems that get tables; empty for all.
	wanted []string
	// latest is the time after which a record's date is taken for a mistake.
	latest time.Time
	seed   maphash.Seed
	// seen has the records so far, since the archives of several ecosystems may have the same one.
	seen map[uint64]struct{}
	// lent has the rank of the severity that records without one get from an alias.
	lent map[uint64]uint8
	days map[string]activeDays

	// reading is the ecosystem of the archive that is being read, and feed counts its records.
	reading string
	feed    Feed
	// withoutArchive are the ecosystems for which a folder has none. They get what the other archives say about them.
	withoutArchive []string
	// archives and faults are by ecosystem.
	archives map[string]Archive
	faults   map[string]error
	// kept are the tables that come from an earlier feed.
	kept []Table
}

type growingTable struct {
	Table
	piles [buckets]pile
	// lastID is the record that was counted last.
	lastID string
}

// NewCompiler returns a compiler that keeps its files in a new folder below dir; empty for the system's. It keeps only the given
// ecosystems, or all if there are none.
func NewCompiler(dir string, ecosystems []string, now time.Time) (*Compiler, error) {
	dir, err := os.MkdirTemp(dir, "advisories-")
	if err != nil {
		return nil, err
	}
	file, err := os.Create(filepath.Join(dir, "spill"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	days := map[string]activeDays{}
	for _, name := range Ecosystems() {
		days[name] = activeDays{}
	}
	return &Compiler{
		dir: dir, spill: spill{file: file, limit: spillBytes}, tables: map[string]*growingTable{}, wanted: ecosystems, latest: now.Add(MaxAhead),
		seed: maphash.MakeSeed(), seen: map[uint64]struct{}{}, lent: map[uint64]uint8{},
		days: days, archives: map[string]Archive{}, faults: map[string]error{},
	}, nil
}

// Close removes the compiler's files.
func (c *Compiler) Close() error { return errors.Join(c.spill.file.Close(), os.RemoveAll(c.dir)) }

// Origin sums up what decides, beside its content, which tables the archive at an address gives.
func (c *Compiler) Origin(address string) string {
	return digest.FromString(fmt.Sprintln(edition, address, c.wanted)).Encoded()
}

// AddPath adds one archive, or a folder with archives: those right in it, and ECOSYSTEM/all.zip. If one of the latter fails, it goes on,
// and Faults names it. OSV no longer updates the archives of single releases, like Debian:12/all.zip, so they are passed over.
func (c *Compiler) AddPath(ctx context.Context, path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return c.addFile(ctx, "", path)
	}
	var mixed, folders []string
	for _, entry := range entries {
		switch name := entry.Name(); {
		case strings.HasSuffix(name, ".zip"):
			mixed = append(mixed, name)
		case c.isChosen(name) && (slices.Contains(Ecosystems(), name) || !strings.Contains(name, ":") && hasExport(filepath.Join(path, name))):
			folders = append(folders, name)
		}
	}
	if len(mixed)+len(folders) == 0 {
		return fmt.Errorf("%s has no archives of OSV's export: it needs files like Debian/all.zip", path)
	}
	c.withoutArchive = slices.DeleteFunc(Ecosystems(), func(name string) bool { return slices.Contains(folders, name) })
	for _, ecosystem := range folders {
		if err := c.addFile(ctx, ecosystem, filepath.Join(path, ecosystem, "all.zip")); err != nil {
			c.Fail(ecosystem, err)
		}
	}
	for _, name := range mixed {
		if err := c.addFile(ctx, "", filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func hasExport(folder string) bool {
	_, err := os.Stat(filepath.Join(folder, "all.zip"))
	return err == nil
}

func (c *Compiler) addFile(ctx context.Context, ecosystem, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := c.AddArchive(ctx, Archive{Ecosystem: ecosystem}, file, info.Size()); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// Add adds the records of an archive. It skips and counts those that are malformed, but fails if the archive is damaged.
func (c *Compiler) Add(ctx context.Context, file io.ReaderAt, size int64) error {
	return c.AddArchive(ctx, Archive{}, file, size)
}

func (c *Compiler) addRecords(ctx context.Context, file io.ReaderAt, size int64) error {
	archive, err := openZip(file, size, maxExportDirectory)
	if err != nil {
		return fmt.Errorf("%w: it must be a whole archive of OSV's export", err)
	}
	checked := int64(-1)
	idLimit := len(c.seen) + len(c.lent) + maxIDs
	spillLimit := c.spill.size + maxSpillBytes
	for i, f := range archive.File {
		archive.File[i] = nil // The list is most of the memory.
		if c.spill.size != checked {
			if err := c.checkRoom(2 * spillBytes); err != nil {
				return err
			}
			checked = c.spill.size
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !strings.HasSuffix(f.Name, ".json"):
		case f.UncompressedSize64 > maxRecordBytes:
			c.drop(f.Name, malformed)
		default:
			if err := c.addRecord(f); err != nil {
				return fmt.Errorf("record %.100q: %w", f.Name, err)
			}
		}
		if len(c.seen)+len(c.lent) > idLimit || c.spill.size > spillLimit || len(c.tables)+len(c.kept) > maxTables {
			return errTooLarge
		}
	}
	return c.spill.flush()
}

func (c *Compiler) checkRoom(bytes uint64) error {
	if c.CheckRoom == nil {
		return nil
	}
	return c.CheckRoom(bytes)
}

func (c *Compiler) addRecord(f *zip.File) error {
	packed, err := f.Open()
	if err != nil {
		return err
	}
	defer packed.Close()
	content, err := io.ReadAll(packed)
	if err != nil {
		return err
	}
	record := &osvRecord{}
	if json.Unmarshal(content, record) != nil || !isName(record.ID) {
		return c.addMalformed(f.Name, content)
	}
	if _, seen := c.seen[c.hash(record.ID)]; seen {
		return nil
	}
	c.seen[c.hash(record.ID)] = struct{}{}
	c.noteDays(record)
	return c.addEntries(record)
}

func (c *Compiler) table(name string, in *ecosystem) *growingTable {
	if c.tables[name] == nil {
		c.tables[name] = &growingTable{Name: name, Attribution: in.attribution()}
	}
	return c.tables[name]
}

func isName(text string) bool {
	return text != "" && len(text) <= maxNameBytes && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' })
}

func (c *Compiler) hash(id string) uint64 { return maphash.String(c.seed, id) }

// lend notes a severity for all ids of a flaw. One that is for several flaws together says nothing about each.
func (c *Compiler) lend(e entry, severity vulnerabilities.Severity) {
	if severity == "" || len(e.Fixes) > 1 {
		return
	}
	for _, id := range slices.Concat([]string{e.ID}, e.Aliases, e.Fixes) {
		c.lent[c.hash(id)] = max(c.lent[c.hash(id)], uint8(severity.Rank()))
	}
}

// borrowed returns the highest severity that was lent to one of some ids; empty for none.
func (c *Compiler) borrowed(ids ...string) vulnerabilities.Severity {
	rank := uint8(0)
	for _, id := range ids {
		rank = max(rank, c.lent[c.hash(id)])
	}
	return [...]vulnerabilities.Severity{"", vulnerabilities.Low, vulnerabilities.Medium, vulnerabilities.High, vulnerabilities.Critical}[rank]
}

// borrow gives an entry without a severity those of its aliases.
func (c *Compiler) borrow(e *entry) {
	for _, cve := range e.Fixes {
		if severity := c.borrowed(cve); severity != "" {
			if e.Lent == nil {
				e.Lent = map[string]vulnerabilities.Severity{}
			}
			e.Lent[cve] = severity
		}
	}
	if e.Severity = cmp.Or(c.borrowed(e.ID), c.borrowed(e.Aliases...)); e.Severity != "" {
		e.Basis = byAlias
	}
}
