package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/brief"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/remote"
	atoll "github.com/atollregistry/atoll/proto"
)

// projectRestore brings one project back into a running cluster. It only adds what the cluster lacks, so it can be repeated, and it
// leaves no unfinished restore behind that would hold up other projects. Restrictions (oneprojectrules.go) come before their images.
type projectRestore struct {
	*restore
	// project is the backup's.
	project *atoll.Project
	// cluster is the cluster's state from when the restore began.
	cluster *metadata.Archive
	// rules are the cluster's, with the project.
	rules           *policy.Compiled
	retentionPaused bool
}

func (r *restore) oneProject(ctx context.Context) error {
	project, err := r.archive.LocalProject(r.options.Project)
	if err != nil {
		return err
	}
	if project == nil {
		return r.unknownProject()
	}
	cluster, release, err := r.clusterState(ctx)
	if err != nil {
		return err
	}
	defer release()
	p := &projectRestore{restore: r, project: project, cluster: cluster, rules: cluster.LocalPolicy()}
	if err := p.check(ctx); err != nil {
		return err
	}
	if err := p.run(ctx); err != nil {
		return fmt.Errorf("%w\nrun the same command again to continue", err)
	}
	return nil
}

func (r *restore) unknownProject() error {
	var names []string
	for _, project := range r.archive.LocalPolicy().Projects().Sorted() {
		names = append(names, project.Name)
	}
	known := cmp.Or(strings.Join(brief.List(names, maxProjectsNamed, "%d more"), ", "), "none")
	return fmt.Errorf("the backup has no such project (it has %s): name an older metadata file, or use 'atoll image import' for images without a project", known)
}

func (p *projectRestore) has(repository string) bool {
	return policy.InProject(repository, p.project.GetName())
}

// eachRepository leaves cached repositories out, since their upstream fills them again.
func (p *projectRestore) eachRepository(ctx context.Context, visit func(repository string) error) error {
	return eachRepository(ctx, p.archive.Store, func(repository string) error {
		if !p.has(repository) || p.archive.LocalPolicy().Cached(repository) {
			return nil
		}
		return visit(repository)
	})
}

func (p *projectRestore) run(ctx context.Context) error {
	if err := p.restoreRules(ctx); err != nil {
		return err
	}
	p.nameLostSecrets(ctx)
	if err := p.eachRepository(ctx, func(repository string) error { return p.restoreImages(ctx, repository) }); err != nil {
		return err
	}
	return p.archive.ExportDescriptions(ctx, func(part *atoll.Import) error {
		part.Descriptions = slices.DeleteFunc(part.Descriptions, func(d *atoll.ImportedDescription) bool {
			return d.GetDeleted() || !p.has(d.GetRepository())
		})
		if len(part.GetDescriptions()) == 0 {
			return nil
		}
		return p.importer(ctx)(part)
	})
}

func (p *projectRestore) restoreImages(ctx context.Context, repository string) error {
	p.summary.Repositories++
	lost := losses{}
	err := eachManifest(ctx, p.archive.Store, repository, func(manifest *atoll.Manifest) error {
		err := p.restoreManifest(ctx, repository, manifest)
		return p.faultOf(ctx, repository+"@"+manifest.GetDigest(), lost.add(manifest, err))
	})
	if err != nil {
		return err
	}
	return eachTag(ctx, p.archive.Store, repository, func(tag string, manifest *atoll.Manifest) error {
		err := p.restoreTag(ctx, repository, tag, manifest)
		return p.faultOf(ctx, repository+":"+tag, lost.add(manifest, err))
	})
}

// restoreManifest sends layers right before their manifest, as a client does, since garbage collection goes on.
func (p *projectRestore) restoreManifest(ctx context.Context, repository string, manifest *atoll.Manifest) error {
	digest := manifest.GetDigest()
	if _, err := p.cluster.Manifest(ctx, repository, digest); !metadata.IsAbsent(err) {
		return err
	}
	if err := p.checkNotGone(repository, manifest); err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(backupConcurrency)
	for _, blob := range manifest.GetBlobs() {
		group.Go(func() error { return p.restoreLayer(ctx, repository, blob.GetDigest()) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := p.put(ctx, repository, digest, manifest, nil); err != nil {
		return err
	}
	p.summary.Manifests++
	return p.backdate(ctx, repository, digest)
}

// checkNotGone fails with errDeletedSince for a manifest that was deleted for good, and for an index of which a part was.
func (p *projectRestore) checkNotGone(repository string, manifest *atoll.Manifest) error {
	like := []*atoll.Tombstone{metadata.ImageTombstone(repository, manifest.GetDigest())}
	for _, part := range manifest.GetManifests() {
		like = append(like, metadata.ImageTombstone(repository, part.GetDigest()))
	}
	if found, err := p.cluster.LocalTombstone(like...); found == nil {
		return err
	}
	p.warnf("images that were deleted for good stay away: "+
		"to get them too, run \"atoll cluster tombstone lift '%s/**' --kind image\", and restore again", p.project.GetName())
	return errDeletedSince
}

func (p *projectRestore) restoreLayer(ctx context.Context, repository, digest string) error {
	if _, err := p.archive.Blob(ctx, repository, digest); metadata.IsAbsent(err) {
		return nil // The cluster decides whether the manifest can do without it.
	}
	if err := p.blob(ctx, repository, digest); err != nil {
		return fmt.Errorf("layer %s: %w", digest, err)
	}
	return nil
}

func (p *projectRestore) restoreTag(ctx context.Context, repository, tag string, manifest *atoll.Manifest) error {
	if here, err := p.cluster.ManifestByTag(ctx, repository, tag); !metadata.IsAbsent(err) {
		if err == nil && here.GetDigest() != manifest.GetDigest() {
			p.summary.KeptTags++
		}
		return err
	}
	if err := p.checkNotGone(repository, manifest); err != nil {
		return err
	}
	if err := p.tag(ctx, repository, tag, manifest); err != nil {
		return err
	}
	return p.backdate(ctx, repository, tag)
}

// backdate gives a restored tag or manifest its old times, so that it does not count as newer than what was pushed since.
func (p *projectRestore) backdate(ctx context.Context, repository, reference string) error {
	times, err := p.archive.ExportTimeOf(repository, reference)
	if err != nil {
		return err
	}
	if err := p.pauseRetention(ctx, repository); err != nil {
		return err
	}
	return p.importer(ctx)(times)
}

// pauseRetention keeps the rules of a repository from deleting what has just come back.
func (p *projectRestore) pauseRetention(ctx context.Context, repository string) error {
	if p.retentionPaused || !p.rules.Retention(repository).Any() {
		return nil
	}
	pause := clusterapi.SetSettingInput{Name: "retention.paused", Value: "true"}
	if _, err := clusterapi.SetSetting.Call(ctx, remote.Sender(p.dataDir), pause); err != nil {
		return fmt.Errorf("pause retention: %w", err)
	}
	p.retentionPaused = true
	p.warnf("retention is now paused in the whole cluster, since its rules apply to %s and the backup knows no later pulls: "+
		"check 'atoll retention plan', then run 'atoll retention resume'", repository)
	return nil
}

func (p *projectRestore) warnf(format string, args ...any) {
	warning := fmt.Sprintf(format, args...)
	if !slices.Contains(p.summary.ProjectWarnings, warning) {
		p.summary.ProjectWarnings = append(p.summary.ProjectWarnings, warning)
		p.warn(warning)
	}
}
