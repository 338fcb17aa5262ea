// Package advisory compiles OSV's records into a feed, and compares packages with a feed. It knows nothing of clusters: commands
// compile with it, and nodes do both. node/internal/findings/DESIGN.md describes the whole.
package advisory

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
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
	// Binaries says that it has the source of each binary package.
	Binaries bool `json:"binaries,omitempty"`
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

// CheckSuccessor says why next should not replace a feed: an ecosystem is older there, or has lost more than half of its records.
// Single tables may go, as those of old releases do.
func (f *Feed) CheckSuccessor(next *Feed) error {
	const layout = "2006-01-02 15:04 MST"
	if next.Date.Before(f.Date) {
		return fmt.Errorf("the feed is older than the active one (%s instead of %s)", next.Date.UTC().Format(layout), f.Date.UTC().Format(layout))
	}
	for _, name := range Ecosystems() {
		before, after := f.sum(name), next.sum(name)
		switch {
		case after.Records*2 < before.Records:
			return fmt.Errorf("the feed is much smaller than the active one (%d records for %s instead of %d)", after.Records, name, before.Records)
		case after.Date.Before(before.Date):
			return fmt.Errorf("the feed's records for %s are older than the active ones (%s instead of %s)", name, after.Date.UTC().Format(layout), before.Date.UTC().Format(layout))
		}
	}
	return nil
}

// sum adds up the tables of an ecosystem.
func (f *Feed) sum(ecosystem string) (all Table) {
	for _, table := range f.Tables {
		if name, _, _ := strings.Cut(table.Name, ":"); name == ecosystem {
			all.Records, all.Date = all.Records+table.Records, later(all.Date, table.Date)
		}
	}
	return all
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// encode returns the feed's config and manifest. They depend on the records alone, so the same records give the same digest.
func (f *Feed) encode() (config, manifest []byte, err error) {
	if config, err = json.Marshal(f); err != nil {
		return nil, nil, err
	}
	m := v1.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageManifest, ArtifactType: ArtifactType,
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
