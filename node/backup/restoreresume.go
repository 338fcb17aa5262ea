package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// A restore brings back what was deleted before it began. So it is resumed only where one was interrupted.
// The cluster's settings say so, unless 0.1.0 began the restore: its content has to tell then. Tags that clients have
// pushed stay in any case.

// ErrNotCutOff says that no restore of this backup was interrupted in the cluster.
var ErrNotCutOff = errors.New("no restore of this backup was interrupted here")

// begin checks that the restore may start or resume, and records it in the cluster.
func (r *restore) begin(ctx context.Context) error {
	check := r.requireEmpty
	if r.options.Resume {
		check = r.requireCutOff
	}
	if err := check(ctx); err != nil || r.complete {
		return err
	}
	if err := r.checkUpstreams(ctx); err != nil {
		return err
	}
	if err := r.checkProjects(ctx); err != nil {
		return err
	}
	if err := r.compareRights(ctx); err != nil {
		return fmt.Errorf("compare the cluster's policy with the backup's: %w", err)
	}
	r.warn(r.summary.Warnings...)
	r.warn(r.summary.ProjectWarnings...)
	return r.noteWithList(ctx)
}

// requireCutOff checks the cluster's state as a whole: separate requests would see different moments.
func (r *restore) requireCutOff(ctx context.Context) error {
	cluster, release, err := r.clusterState(ctx)
	if err != nil {
		return err
	}
	defer release() // now, not after the restore: it is secret and large
	last := cluster.LocalSettings().GetRestore()
	r.complete = last.GetComplete() && last.GetClusterId() == r.archive.ClusterID() && last.GetLogIndex() == r.archive.LogIndex()
	err = checkCutOff(ctx, r.archive, cluster)
	if r.complete && errors.Is(err, ErrNotCutOff) { // Only its last answer was lost, and clients have gone on.
		return fmt.Errorf("%w: the restore of it is complete, so there is nothing to resume", ErrNotCutOff)
	}
	return err
}

// clusterState opens a copy of the state of the cluster that is restored into.
func (r *restore) clusterState(ctx context.Context) (cluster *metadata.Archive, release func(), err error) {
	dir := filepath.Join(r.work, "cluster")
	cluster, err = fetchState(ctx, r.client, r.dataDir, metadata.ArchiveConfig{Dir: dir})
	return cluster, func() { _ = errors.Join(cluster.Close(), os.RemoveAll(dir)) }, err // only read
}

// checkCutOff returns ErrNotCutOff unless a restore of the backup can be resumed in the cluster.
func checkCutOff(ctx context.Context, backup, cluster *metadata.Archive) error {
	last := cluster.LocalSettings().GetRestore()
	if last != nil && !last.GetComplete() {
		if last.GetClusterId() == backup.ClusterID() && last.GetLogIndex() == backup.LogIndex() {
			return nil
		}
		if repositories, _, err := cluster.Store.Repositories(ctx, "", 1); err != nil || len(repositories) == 0 {
			return err
		}
		return fmt.Errorf("%w, but one of cluster %s at log index %d: give that metadata file with --from", ErrNotCutOff, last.GetClusterId(), last.GetLogIndex())
	}
	refuse := func(reason string, what any) error {
		return fmt.Errorf("%w: "+reason+"; restore into an empty cluster, and copy what is missing from there", ErrNotCutOff, what)
	}
	ids := clusterIDs(backup)
	if slices.ContainsFunc(clusterIDs(cluster), func(id string) bool { return slices.Contains(ids, id) }) {
		return refuse("the backup is of this same cluster, %s", cluster.ClusterID())
	}
	// The first release did not record restores.
	err := eachContent(ctx, cluster.Store, func(c content) error {
		had, err := c.isIn(ctx, backup.Store)
		if err == nil && !had {
			err = refuse("the cluster has %s, which is not in the backup", c)
		}
		return err
	})
	if err != nil {
		return err
	}
	var missing *content
	return eachContent(ctx, backup.Store, func(c content) error {
		has, err := c.isIn(ctx, cluster.Store)
		if err != nil {
			return err
		}
		if !has && missing == nil {
			missing = &c
		}
		if missing != nil && (has || last.GetComplete()) {
			return refuse("%s was deleted since", missing)
		}
		return nil
	})
}

// content is a manifest in a repository, or a tag that points to it.
type content struct{ repository, tag, digest string }

func (c content) String() string {
	if c.tag != "" {
		return c.repository + ":" + c.tag + " at " + c.digest
	}
	return c.repository + "@" + c.digest
}

// isIn reports whether the store has the same content.
func (c content) isIn(ctx context.Context, store *metadata.Store) (bool, error) {
	var manifest *atoll.Manifest
	var err error
	if c.tag != "" {
		manifest, err = store.ManifestByTag(ctx, c.repository, c.tag)
	} else {
		manifest, err = store.Manifest(ctx, c.repository, c.digest)
	}
	if errors.Is(err, metadata.ErrRepositoryUnknown) || errors.Is(err, metadata.ErrManifestUnknown) || errors.Is(err, metadata.ErrTagUnknown) {
		return false, nil
	}
	return manifest.GetDigest() == c.digest, err
}

// eachContent calls visit for all manifests and tags, in the order in which they are restored.
func eachContent(ctx context.Context, store *metadata.Store, visit func(content) error) error {
	return eachRepository(ctx, store, func(repository string) error {
		err := eachManifest(ctx, store, repository, func(manifest *atoll.Manifest) error {
			return visit(content{repository: repository, digest: manifest.GetDigest()})
		})
		if err != nil {
			return err
		}
		return eachTag(ctx, store, repository, func(tag string, manifest *atoll.Manifest) error {
			return visit(content{repository: repository, tag: tag, digest: manifest.GetDigest()})
		})
	})
}

// note records in the cluster that the restore is under way, or complete.
func (r *restore) note(ctx context.Context, complete bool) error {
	note := access.RestoreNote{Cluster: r.archive.ClusterID(), LogIndex: r.archive.LogIndex(), Complete: complete}
	ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
	defer cancel()
	return socket.Ask(ctx, r.dataDir, http.MethodPost, "/restore", note, &struct{}{})
}
