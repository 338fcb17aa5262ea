package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/settings"
)

// Location says where backups are, and how to get at them.
type Location struct {
	// Path is a folder or s3://BUCKET/PREFIX. For some uses it may name a metadata file there.
	Path string
	// KeyFile has the key of encrypted backups; empty for plain ones.
	KeyFile string
	S3      settings.S3Config
	// At, if set, reads a bucket with versioning as it was at that time.
	At time.Time
	// Watchdog, unless it is nil, learns of all progress.
	Watchdog *flow.Watchdog
	// network is the node's, for its scheduled backups.
	network dial.Network
}

// NewKey writes a new key for Location.KeyFile to a file that does not exist yet.
func NewKey(file string) error {
	if err := place.NewKey(file); err != nil {
		return fmt.Errorf("write a key: %w", err)
	}
	return nil
}

// IsS3 reports whether the location is in a bucket.
func (l Location) IsS3() bool { return place.IsS3(l.Path) }

// IsFolder reports whether the location names a folder that exists, or a prefix, and not a metadata file.
func (l Location) IsFolder() bool {
	if l.IsS3() {
		return !strings.HasSuffix(l.Path, stateSuffix) || strings.Count(l.Path, "/") == len("//")
	}
	info, err := os.Stat(l.Path)
	return err == nil && info.IsDir()
}

// IsFile reports whether the location names a file that exists, or has the name of a metadata file.
func (l Location) IsFile() bool {
	_, err := os.Stat(l.Path)
	exists := err == nil
	return !l.IsFolder() && (exists || strings.HasSuffix(l.Path, stateSuffix))
}

func (l Location) open() (*place.Place, error) {
	return place.Open(place.Config{Location: l.Path, KeyFile: l.KeyFile, S3: place.S3Config(l.S3), At: l.At, Network: l.network, Watchdog: l.Watchdog})
}

// openAbove opens the place that a location is a file in.
func (l Location) openAbove() (p *place.Place, name string, err error) {
	if strings.Contains(l.Path, "://") {
		l.Path, name, _ = strings.CutLast(l.Path, "/")
		l.Path += "/"
	} else {
		l.Path, name = filepath.Dir(l.Path), filepath.Base(l.Path)
	}
	p, err = l.open()
	return p, name, err
}

// isDamage tells what is wrong with a file's content from a failure to get at it.
func isDamage(ctx context.Context, err error) bool {
	_, ofDisk := errors.AsType[*fs.PathError](err)
	return !ofDisk && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, place.ErrUnreachable) && ctx.Err() == nil
}
