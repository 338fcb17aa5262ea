package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/datafolder"
)

// A stored state never changes. So a node notes which blobs each one needs, and does not fetch and open them all for every backup.
// These lists are a cache in its data folder. Each file has the SHA-256 of a blobList, and then that list.

// blobList has one nameHash after the other.
type blobList []byte

// nameHash stands for the name of a blob's file, since there may be tens of millions. A collision only keeps a file for longer.
type nameHash [8]byte

func hashName(name string) nameHash {
	sum := sha256.Sum256([]byte(name))
	return nameHash(sum[:])
}

// blobSet has the blobs of several lists.
type blobSet map[nameHash]bool

func (s blobSet) add(blobs blobList) {
	for hash := range slices.Chunk(blobs, len(nameHash{})) {
		s[nameHash(hash)] = true
	}
}

func (r *round) listBlobs(ctx context.Context, archive *metadata.Archive) (blobs blobList, err error) {
	err = eachBlob(ctx, archive, func(digest string, _ uint64) {
		name, _ := r.place.BlobName(digest) // Without a name it has no file.
		hash := hashName(name)
		blobs = append(blobs, hash[:]...)
	})
	return blobs, err
}

// addNeeded adds the blobs of some backups to a set, and drops the lists of all others. It opens, and so verifies, the current state,
// those whose turn it is, and those without a list.
func (r *round) addNeeded(ctx context.Context, needed blobSet, kept []Listed) error {
	dir := filepath.Join(r.dataDir, datafolder.ScheduleDir, "blob-lists")
	used := map[string]bool{}
	for _, one := range kept {
		state, err := r.place.Stat(ctx, one.Metadata)
		if err != nil {
			return err
		}
		identity := fmt.Appendln(nil, r.cfg.To, one.Metadata, state.Size, state.Modified.UnixNano())
		name := fmt.Sprintf("%x", sha256.Sum256(identity))
		used[name] = true
		blobs, known := readBlobList(filepath.Join(dir, name))
		if !known || one.Current || r.reread(one.Metadata) {
			if blobs, err = r.renewBlobList(ctx, one, filepath.Join(dir, name)); err != nil {
				return err
			}
		}
		needed.add(blobs)
	}
	files, _ := os.ReadDir(dir) // The next backup removes what is left.
	for _, file := range files {
		if !used[file.Name()] {
			_ = os.Remove(filepath.Join(dir, file.Name()))
		}
	}
	return nil
}

// renewBlobList reads a list from its state. A damaged state loses its list, so that every later backup reports it too.
func (r *round) renewBlobList(ctx context.Context, one Listed, path string) (blobList, error) {
	if err := errors.Join(os.RemoveAll(path), os.RemoveAll(r.scratch)); err != nil {
		return nil, err
	}
	archive, err := r.open(ctx, r.place, one.Metadata, "state")
	if err != nil && !errors.Is(err, place.ErrUnreachable) {
		return nil, fmt.Errorf("%w: make that file readable for the node, or remove it if it is damaged", err)
	}
	if err != nil {
		return nil, err
	}
	blobs, err := r.listBlobs(ctx, archive)
	if err := errors.Join(err, archive.Close()); err != nil {
		return nil, err
	}
	if err := r.writeBlobList(path, blobs); err != nil { // Pruning goes on, since it may be what makes room.
		r.cfg.Log.Warn().Err(err).Str("metadata", one.Metadata).Msg("cannot note the blobs of a backup, so the next one reads it again")
	}
	return blobs, nil
}

func (r *round) writeBlobList(path string, blobs blobList) error {
	if err := errors.Join(r.checkWrite(r.dataDir, uint64(len(blobs))), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	sum := sha256.Sum256(blobs)
	return os.WriteFile(path, append(sum[:], blobs...), 0o600)
}

// readBlobList reports false for a list that is missing, cut short or damaged.
func readBlobList(path string) (blobs blobList, known bool) {
	content, err := os.ReadFile(path)
	if err != nil || len(content) < sha256.Size {
		return nil, false
	}
	sum := sha256.Sum256(content[sha256.Size:])
	return content[sha256.Size:], bytes.HasPrefix(content, sum[:])
}
