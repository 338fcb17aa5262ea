// Package advisories compiles OSV's records into a feed, and compares packages with a feed. It knows nothing of clusters: commands
// compile with it, and nodes do both. node/security/findings/DESIGN.md describes the whole.
package advisories

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	// ArtifactType is that of a feed's manifest.
	ArtifactType    = "application/vnd.atoll.advisories.v1"
	configMediaType = "application/vnd.atoll.advisories.config.v1+json"
	tableMediaType  = "application/vnd.atoll.advisories.table.v1+zip"

	// MaxConfigBytes bounds a feed's config.
	MaxConfigBytes = 1 << 20
	maxTables      = 512
	maxTableBytes  = 1 << 30
)

// ErrDamaged says that a feed or a table is not as Compiler writes it. Reading it again does not help.
var ErrDamaged = errors.New("the feed is damaged")

// Feed is the config of a feed's manifest.
type Feed struct {
	// Date is the time of the newest record.
	Date time.Time `json:"date"`
	// Records counts those in the tables, and Malformed those that could not be read.
	Records   uint64 `json:"records"`
	Malformed uint64 `json:"malformed,omitempty"`
	// Dropped names the records that are in no table, or in too few.
	Dropped []vulnerabilities.Dropped `json:"dropped,omitempty"`
	// Tables are sorted by name.
	Tables []Table `json:"tables"`
	// Archives are sorted by ecosystem. The feeds of earlier releases have none.
	Archives []Archive `json:"archives,omitempty"`
}

// Table describes a layer, which has the advisories of one ecosystem and release.
type Table struct {
	// Name is OSV's, like Debian:12.
	Name        string    `json:"name"`
	Digest      string    `json:"digest"`
	Size        int64     `json:"size"`
	Date        time.Time `json:"date"`
	Records     uint64    `json:"records"`
	Attribution string    `json:"attribution"`
	// PauseDays is the longest time without a record that its ecosystem has had in its last year.
	PauseDays int `json:"pause_days,omitempty"`
	// Binaries says that it has the source of each binary package.
	Binaries bool `json:"binaries,omitempty"`
}

// newFeed returns the feed of some tables, with the sums of their archives.
func newFeed(tables []Table, archives map[string]Archive) *Feed {
	slices.SortFunc(tables, func(a, b Table) int { return strings.Compare(a.Name, b.Name) })
	feed := &Feed{Tables: tables}
	for _, table := range tables {
		feed.Date = later(feed.Date, table.Date)
	}
	byReason := map[string]vulnerabilities.Dropped{}
	for _, ecosystem := range slices.Sorted(maps.Keys(archives)) {
		archive := archives[ecosystem]
		feed.Archives = append(feed.Archives, archive)
		feed.Records += archive.Records
		for _, dropped := range archive.Dropped {
			earlier := byReason[dropped.Reason]
			examples := slices.Concat(earlier.Examples, dropped.Examples)
			dropped.Examples = examples[:min(len(examples), maxExamples)]
			dropped.Records += earlier.Records
			byReason[dropped.Reason] = dropped
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		feed.Dropped = append(feed.Dropped, byReason[reason])
	}
	feed.Malformed = uint64(byReason[malformed].Records)
	return feed
}

// ParseFeed reads a feed's config. Error: ErrDamaged.
func ParseFeed(config []byte) (*Feed, error) {
	feed := &Feed{}
	if err := json.Unmarshal(config, feed); err != nil {
		return nil, fmt.Errorf("%w: its config can't be read: %w", ErrDamaged, err)
	}
	if len(feed.Tables) == 0 || len(feed.Tables) > maxTables || feed.Date.IsZero() {
		return nil, fmt.Errorf("%w: its config must have a date, and 1 to %d tables", ErrDamaged, maxTables)
	}
	for i, table := range feed.Tables {
		if digest.Digest(table.Digest).Validate() != nil || table.Size <= 0 || table.Size > maxTableBytes || i > 0 && table.Name <= feed.Tables[i-1].Name {
			return nil, fmt.Errorf("%w: table %.60q has a wrong digest or size, or is out of order", ErrDamaged, table.Name)
		}
	}
	return feed, nil
}

// Has reports whether the feed has a table.
func (f *Feed) Has(name string) bool {
	_, found := f.find(name)
	return found
}

func (f *Feed) find(name string) (int, bool) {
	return slices.BinarySearchFunc(f.Tables, name, func(t Table, name string) int { return strings.Compare(t.Name, name) })
}

func ecosystemName(table string) string {
	name, _, _ := strings.Cut(table, ":")
	return name
}

// TablesOf returns those of an ecosystem.
func (f *Feed) TablesOf(ecosystem string) []Table {
	var tables []Table
	for _, table := range f.Tables {
		if ecosystemName(table.Name) == ecosystem {
			tables = append(tables, table)
		}
	}
	return tables
}

// ArchiveOf returns that of an ecosystem. If it had none of its own, the records are those of its largest table.
func (f *Feed) ArchiveOf(ecosystem string) Archive {
	if i := slices.IndexFunc(f.Archives, func(a Archive) bool { return a.Ecosystem == ecosystem }); i >= 0 {
		return f.Archives[i]
	}
	archive := Archive{Ecosystem: ecosystem}
	for _, table := range f.TablesOf(ecosystem) {
		archive.Records = max(archive.Records, table.Records)
	}
	return archive
}

// sum adds up the tables of an ecosystem.
func (f *Feed) sum(ecosystem string) (all Table) {
	for _, table := range f.TablesOf(ecosystem) {
		all.Records += table.Records
		all.Date = later(all.Date, table.Date)
		all.PauseDays = max(all.PauseDays, table.PauseDays)
	}
	return all
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// encode returns the feed's config and manifest. They have no time of their own, so the same archives give the same digest.
func (f *Feed) encode() (config, manifest []byte, err error) {
	if config, err = json.Marshal(f); err != nil {
		return nil, nil, err
	}
	m := v1.Manifest{
		SchemaVersion: 2, MediaType: v1.MediaTypeImageManifest, ArtifactType: ArtifactType,
		Config: v1.Descriptor{MediaType: configMediaType, Digest: digest.FromBytes(config), Size: int64(len(config))},
		Annotations: map[string]string{
			v1.AnnotationCreated:     f.Date.Format(time.RFC3339),
			v1.AnnotationDescription: "Security advisories, shortened from OSV's records. The config and each layer name their authors and licenses.",
			v1.AnnotationSource:      "https://osv.dev",
		},
	}
	for _, table := range f.Tables {
		m.Layers = append(m.Layers, v1.Descriptor{
			MediaType: tableMediaType, Digest: digest.Digest(table.Digest), Size: table.Size,
			Annotations: map[string]string{v1.AnnotationTitle: strings.NewReplacer(":", "-", " ", "-").Replace(table.Name) + ".zip"},
		})
	}
	manifest, err = json.Marshal(m)
	return config, manifest, err
}
