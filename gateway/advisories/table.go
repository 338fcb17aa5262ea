package advisories

import (
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// A table is a zip archive. The advisories of a package are in the file whose number is the CRC-32 of its name, without a group of
// Maven, modulo buckets. So a lookup unpacks a small part of the table. Each line has the whole name, a tab, and an entry in JSON.

const (
	buckets = 1024
	// noticeFile has the table's attribution.
	noticeFile = "NOTICE"

	maxLineBytes = 1 << 20
	// maxBucketBytes bounds a file of a table when it is unpacked, and with it the memory for the advisories of one package.
	maxBucketBytes = 64 << 20
	// maxTableDirectory bounds a table's list of files.
	maxTableDirectory = 1 << 20
)

// entry is what one record says about one package.
type entry struct {
	ID string `json:"id"`
	// Aliases are other ids of the same flaw. Fixes are the CVEs that a distribution's record is about, each a flaw of its own.
	Aliases   []string                 `json:"aliases,omitempty"`
	Fixes     []string                 `json:"fixes,omitempty"`
	Summary   string                   `json:"summary,omitempty"`
	Published time.Time                `json:"published,omitzero"`
	Severity  vulnerabilities.Severity `json:"severity,omitempty"`
	Basis     basis                    `json:"basis,omitempty"`
	// Lends is the severity that the record gives to others about the same flaw.
	Lends vulnerabilities.Severity `json:"lends,omitempty"`
	// Lent has the severities that other records give to the CVEs in Fixes, if this one has none.
	Lent map[string]vulnerabilities.Severity `json:"lent,omitempty"`
	// A version is affected if a span has it, or if it is listed.
	Spans    []span   `json:"spans,omitempty"`
	Versions []string `json:"versions,omitempty"`

	// otherName is that of the package, if the entry was found under a guessed one.
	otherName string
}

func bucketOf(name string) int { return int(crc32.ChecksumIEEE([]byte(withoutGroup(name))) % buckets) }

func bucketFile(bucket int) string { return fmt.Sprintf("%04d", bucket) }

func encodeLine(name string, e entry) ([]byte, error) {
	encoded, err := json.Marshal(e)
	return append(append([]byte(name+"\t"), encoded...), '\n'), err
}

// openZip reads the list of an archive's files into memory, unless it has more than limit bytes.
func openZip(file io.ReaderAt, size, limit int64) (*zip.Reader, error) {
	bounded := &boundedFile{file, limit, true}
	archive, err := zip.NewReader(bounded, size)
	bounded.counts = false
	return archive, err
}

type boundedFile struct {
	io.ReaderAt
	left   int64
	counts bool
}

func (f *boundedFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.counts {
		if f.left -= int64(len(p)); f.left < 0 {
			return 0, errors.New("the archive has too many files")
		}
	}
	return f.ReaderAt.ReadAt(p, offset)
}

// table is an open one. It is safe for concurrent use.
type table struct {
	name  string
	files map[string]*zip.File
}

func openTable(t Table, file io.ReaderAt) (*table, error) {
	opened := &table{t.Name, map[string]*zip.File{}}
	archive, err := openZip(file, t.Size, maxTableDirectory)
	if err != nil {
		return nil, opened.explain(err)
	}
	for _, f := range archive.File {
		if f.UncompressedSize64 > maxBucketBytes { // Package zip fails a file that is longer than it says.
			return nil, opened.explain(fmt.Errorf("file %.20q has more than %d MiB", f.Name, maxBucketBytes>>20))
		}
		opened.files[f.Name] = f
	}
	return opened, nil
}

// explain tells a table that is damaged from a disk that fails.
func (t *table) explain(err error) error {
	if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk || err == nil {
		return err
	}
	return fmt.Errorf("%w: table %s: %w", ErrDamaged, t.name, err)
}

// entries returns the advisories of a package. guessed says that its group of Maven may be another.
func (t *table) entries(name string, guessed bool) (entries []entry, err error) {
	err = t.eachLine(bucketOf(name), func(line []byte) error {
		named, encoded, _ := bytes.Cut(line, []byte("\t"))
		switch {
		case string(named) == name:
			entries = append(entries, entry{})
		case guessed && mayBeArtifact(string(named), name):
			entries = append(entries, entry{otherName: string(named)})
		default:
			return nil
		}
		return json.Unmarshal(encoded, &entries[len(entries)-1])
	})
	return entries, err
}

func (t *table) eachLine(bucket int, visit func(line []byte) error) error {
	file := t.files[bucketFile(bucket)]
	if file == nil {
		return nil
	}
	content, err := file.Open()
	if err != nil {
		return t.explain(err)
	}
	defer content.Close()
	lines := bufio.NewScanner(content)
	lines.Buffer(nil, 2*maxLineBytes) // Lent severities are added to a line later.
	for lines.Scan() {
		if err := visit(lines.Bytes()); err != nil {
			return t.explain(err)
		}
	}
	return t.explain(lines.Err())
}

// CheckTable reads all of a table. Error: ErrDamaged.
func CheckTable(ctx context.Context, t Table, file io.ReaderAt) error {
	opened, err := openTable(t, file)
	lines := uint64(0)
	for bucket := 0; bucket < buckets && err == nil; bucket++ {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err = opened.eachLine(bucket, func(line []byte) error {
			name, encoded, _ := bytes.Cut(line, []byte("\t"))
			if lines++; bucketOf(string(name)) != bucket {
				return fmt.Errorf("package %.60q is in the wrong file", name)
			}
			return json.Unmarshal(encoded, &entry{})
		})
	}
	if err == nil && lines < max(1, t.Records) {
		return opened.explain(fmt.Errorf("it has %d lines for %d records", lines, t.Records))
	}
	return err
}
