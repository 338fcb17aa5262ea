package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/recovery/verify"
	atoll "github.com/atollregistry/atoll/proto"
)

// CheckSummary says whether a backup can be restored.
type CheckSummary struct {
	// Restorable says that a restore into an empty cluster would leave nothing out.
	Restorable bool `json:"restorable"`
	// Cluster is the id of the cluster that was backed up, and Metadata the name of the file with its state at LogIndex.
	Cluster      string `json:"cluster"`
	LogIndex     uint64 `json:"log_index"`
	Metadata     string `json:"metadata"`
	Repositories uint64 `json:"repositories"`
	Manifests    uint64 `json:"manifests"`
	Projects     uint64 `json:"projects,omitempty"`
	// Blobs counts those that are whole, with BlobBytes in all.
	Blobs     uint64 `json:"blobs"`
	BlobBytes uint64 `json:"blob_bytes"`
	// Faults lists the first thousand of FaultCount blobs and manifests that a restore would fail on.
	FaultCount uint64   `json:"fault_count"`
	Faults     []string `json:"faults,omitempty"`
	// LostTags lists the first thousand tags that need one of them.
	LostTags []string `json:"lost_tags,omitempty"`
	// Sealed lists the secrets that come back only if the new cluster has their seal key.
	Sealed []keys.SealedSecret `json:"sealed,omitempty"`
	// Notes say why this backup was taken, if another might be expected.
	Notes []string `json:"notes,omitempty"`
}

// Check reads all that a restore from the location would read, and compares it with its digests. It needs no cluster, and changes
// nothing. An error says that the backup can't be read at all.
func (l Location) Check(ctx context.Context) (*CheckSummary, error) {
	o, err := l.openBackup(ctx)
	if err != nil {
		return nil, fmt.Errorf("check %s: %w", l.Path, err)
	}
	defer func() { _ = o.close() }() // only read
	c := &check{opened: o, summary: CheckSummary{Cluster: o.archive.ClusterID(), LogIndex: o.archive.LogIndex(), Metadata: o.name, Notes: o.notes}}
	c.lostBlobs = map[string]bool{}
	if o.incomplete {
		c.fault(o.name, errors.New(incompleteFault))
	}
	c.summary.Projects = uint64(o.archive.LocalPolicy().Projects().Len())
	if c.summary.Sealed, err = sealedIn(o.archive.Store); err == nil {
		err = eachBlobInParallel(ctx, c.archive, c.blob)
	}
	if err == nil {
		err = eachRepository(ctx, o.archive.Store, func(repository string) error { return c.repository(ctx, repository) })
	}
	if err != nil {
		return nil, fmt.Errorf("check %s: %w", l.Path, err)
	}
	c.summary.Restorable = c.summary.FaultCount == 0
	return &c.summary, nil
}

// check is a check in progress.
type check struct {
	*opened
	mu        sync.Mutex // guards the rest while blobs are read
	lostBlobs map[string]bool
	summary   CheckSummary
}

func (c *check) blob(ctx context.Context, digest string, size uint64) error {
	err := checkBlob(ctx, c.place, digest)
	if errors.Is(err, place.ErrUnreachable) || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.lostBlobs[digest] = true
		repositories, _, listErr := c.archive.BlobRepositories(ctx, digest, "", 1)
		if len(repositories) > 0 {
			digest = repositories[0] + "@" + digest
		}
		c.fault(digest, err)
		return listErr
	}
	c.summary.Blobs, c.summary.BlobBytes = c.summary.Blobs+1, c.summary.BlobBytes+size
	return nil
}

// repository checks the manifests, and names the tags that need anything faulty.
func (c *check) repository(ctx context.Context, name string) error {
	c.summary.Repositories++
	lost := losses{}
	err := eachManifest(ctx, c.archive.Store, name, func(manifest *atoll.Manifest) error {
		faults := c.summary.FaultCount
		err := c.manifest(ctx, name, manifest)
		if c.summary.FaultCount > faults || c.needsLostBlob(manifest) || lost.within(manifest) != nil {
			lost[manifest.GetDigest()] = true
		}
		return err
	})
	if err != nil || len(lost) == 0 {
		return err
	}
	return eachTag(ctx, c.archive.Store, name, func(tag string, manifest *atoll.Manifest) error {
		if lost[manifest.GetDigest()] && len(c.summary.LostTags) < maxBackupFaults {
			c.summary.LostTags = append(c.summary.LostTags, name+":"+tag)
		}
		return nil
	})
}

func (c *check) needsLostBlob(manifest *atoll.Manifest) bool {
	for _, blob := range manifest.GetBlobs() {
		if c.lostBlobs[blob.GetDigest()] {
			return true
		}
	}
	return c.lostBlobs[manifest.GetDigest()]
}

// manifest finds what a cluster would refuse. The bytes of one that is stored as a blob have been read with the blobs.
func (c *check) manifest(ctx context.Context, repository string, manifest *atoll.Manifest) error {
	name := repository + "@" + manifest.GetDigest()
	c.summary.Manifests++
	if !manifest.GetStoredAsBlob() {
		if _, err := c.content(ctx, manifest); err != nil {
			c.fault(name, err)
		}
	}
	if err := verify.CheckParts(c.archive.Store, repository, manifest); err != nil {
		c.fault(name, err)
	}
	if c.archive.LocalPolicy().Cached(repository) { // Its layers come when they are pulled.
		return ctx.Err()
	}
	for _, blob := range manifest.GetBlobs() {
		if _, err := c.archive.Blob(ctx, repository, blob.GetDigest()); errors.Is(err, metadata.ErrBlobUnknown) {
			c.fault(name, fmt.Errorf("its layer %s had been deleted from the repository before the backup", blob.GetDigest()))
			break
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (c *check) fault(what string, err error) {
	if c.summary.FaultCount++; len(c.summary.Faults) < maxBackupFaults {
		c.summary.Faults = append(c.summary.Faults, fmt.Sprintf("%s: %v", what, err))
	}
}
