package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
)

const statePrefix, stateSuffix = "metadata-", ".atoll"

// ErrOtherCluster says that a backup would replace another cluster's.
var ErrOtherCluster = errors.New("another cluster's backup is there")

// clusterIDs returns all ids that a state's cluster has had: each recovery gives it a new one.
func clusterIDs(archive *metadata.Archive) []string {
	ids := []string{archive.ClusterID()}
	for _, recovery := range archive.Recoveries() {
		ids = append(ids, recovery.GetFormerClusterId())
	}
	return ids
}

// stateName returns the file name of a state. A recovered cluster continues from an older log index, so its id is added:
// backups from before the recovery, with what may be lost since, keep their names.
func stateName(archive *metadata.Archive, logIndex uint64) string {
	name := fmt.Sprintf("%s%020d", statePrefix, logIndex)
	if len(archive.Recoveries()) > 0 {
		name += "-" + archive.ClusterID()
	}
	return name + stateSuffix
}

// claimPlace refuses a place with backups of another cluster. It is the last step before the first file is written there.
func (b *backup) claimPlace(ctx context.Context) error {
	owner, err := b.placeOwner(ctx)
	switch {
	case err != nil:
		return err
	case owner == "" || slices.Contains(clusterIDs(b.archive), owner):
	case !b.takesOver:
		return fmt.Errorf("%w: it has backups of cluster %s, and this is cluster %s: use another folder or prefix; "+
			"if that cluster is gone and has been restored here, see 'atoll backup --take-over' in docs/restore.md#all-machines-are-gone",
			ErrOtherCluster, owner, b.archive.ClusterID())
	default:
		if err := b.checkSuccession(ctx); err != nil {
			return err
		}
	}
	return b.place.Mark(ctx)
}

// placeOwner returns the id of the cluster whose backups are in the place; empty if there are none.
func (b *backup) placeOwner(ctx context.Context) (string, error) {
	summary, err := readSummary(ctx, b.place)
	if summary.Cluster != "" || err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errSummary) {
		return summary.Cluster, err
	}
	// No backup was completed, or the file is damaged.
	files, err := b.place.Top(ctx)
	if err != nil {
		return "", err
	}
	for _, file := range slices.Backward(files) {
		if strings.HasPrefix(file.Name, statePrefix) && strings.HasSuffix(file.Name, stateSuffix) {
			return b.stateOwner(ctx, file.Name)
		}
	}
	return "", nil
}

// checkKeyOfFile refuses to write a single state with another key than the file has now, or than the backups beside it have.
func (b *backup) checkKeyOfFile(ctx context.Context, name string) error {
	if err := b.place.CheckKey(ctx, backupFile); err != nil {
		return err
	}
	if file, err := b.place.Stat(ctx, name); err != nil || file.Size == 0 {
		return ignoreMissing(err)
	}
	return b.place.CheckKeyOf(ctx, name)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// checkFile refuses to replace the state of another cluster, or of this one from before a recovery.
func (b *backup) checkFile(ctx context.Context, name string) error {
	owner, err := b.stateOwner(ctx, name)
	if err != nil || owner == "" || owner == b.archive.ClusterID() {
		return err
	}
	return fmt.Errorf("%w: the file has the state of cluster %s, and this is cluster %s: move it away, or use another name", ErrOtherCluster, owner, b.archive.ClusterID())
}

// stateOwner returns the id of the cluster whose state is in a file; empty if it has no readable state.
func (b *backup) stateOwner(ctx context.Context, name string) (string, error) {
	if file, err := b.place.Stat(ctx, name); err != nil || file.Size == 0 {
		return "", ignoreMissing(err)
	}
	there, err := b.open(ctx, b.place, name, "there")
	switch {
	case errors.Is(err, place.ErrUnreachable):
		return "", err
	case errors.Is(err, metadata.ErrCorrupt), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "", nil // not a state, or a damaged one
	case err != nil:
		return "", err
	}
	return there.ClusterID(), there.Close()
}
