package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// RestoreSummary is the result of a restore.
type RestoreSummary struct {
	Repositories uint64 `json:"repositories"`
	Manifests    uint64 `json:"manifests"`
	Tags         uint64 `json:"tags"`
	// DeletedManifests counts those that were restored into history.
	DeletedManifests uint64 `json:"deleted_manifests,omitempty"`
	// KeptTags counts tags left alone because clients have pushed them since the restore began.
	KeptTags uint64 `json:"kept_tags,omitempty"`
	// Accounts counts those that the cluster lacked. Policy says that the policy was restored:
	// not if the cluster had its own, nor if the backup has none.
	Accounts uint64 `json:"accounts"`
	Policy   bool   `json:"policy"`
	// Administrator says that the backup's user has replaced the one that 'atoll init' had made.
	Administrator bool `json:"administrator,omitempty"`
	// Projects counts those in the backup. ProjectWarnings are about projects that the cluster had, and that stay as they are.
	Projects        uint64   `json:"projects,omitempty"`
	ProjectWarnings []string `json:"project_warnings,omitempty"`
	// RegistryCA says that the cluster now has the backup's CA for clients.
	RegistryCA bool `json:"registry_ca,omitempty"`
	// Webhooks counts those in the backup. The ones that the cluster lacked are paused.
	Webhooks uint64 `json:"webhooks,omitempty"`
	// Mirrors is the same for mirrors.
	Mirrors uint64 `json:"mirrors,omitempty"`
	// Blobs counts those that were sent, with BlobBytes in all; the cluster had the others.
	Blobs     uint64 `json:"blobs"`
	BlobBytes uint64 `json:"blob_bytes"`
	// Warnings say what the cluster's own policy allows, and the backup's did not.
	Warnings []string `json:"warnings,omitempty"`
	// LeftOut names the first thousand of LeftOutCount things that stay as somebody has removed or changed them since the restore began.
	LeftOutCount uint64   `json:"left_out_count,omitempty"`
	LeftOut      []string `json:"left_out,omitempty"`
	// Faults lists the first thousand of FaultCount things that could not be restored.
	FaultCount uint64   `json:"fault_count"`
	Faults     []string `json:"faults,omitempty"`
}

// maxAnswerBytes bounds an answer of the node. The longest are the lists of upstreams and projects.
const maxAnswerBytes = 16 << 20

// ErrNotEmpty says that the cluster already has repositories, which a restore must not change.
var ErrNotEmpty = errors.New("the cluster already has repositories")

// RestoreOptions say how to restore.
type RestoreOptions struct {
	// Resume continues an interrupted restore.
	Resume bool
	// Project, if set, is the one project that comes back. The cluster need not be empty then, and keeps all that it has.
	Project string
	// Warn, if set, gets each of the summary's Warnings and ProjectWarnings before the first account or image is restored.
	Warn func(warning string)
}

// Restore restores a backup's projects, policy, accounts, repositories, blobs, manifests, tags and history into
// a cluster of any size, through the node with this data folder, as if clients pushed them.
// The location is the backup's folder, or one of its metadata files. The cluster must be empty,
// unless options.Resume says that an earlier restore of the same backup was interrupted; what that
// one has restored is not sent again. Errors: ErrNotEmpty, ErrNotCutOff.
//
// What can't be restored is listed in the summary and doesn't stop the restore.
func (l Location) Restore(ctx context.Context, dataDir string, options RestoreOptions) (*RestoreSummary, error) {
	o, err := l.openBackup(ctx)
	if err != nil {
		return nil, fmt.Errorf("restore from %s: %w", l.Path, err)
	}
	defer func() { _ = o.close() }() // only read
	r := &restore{opened: o, dataDir: dataDir, client: socket.Client(dataDir), options: options}
	if err := r.checkLevel(ctx); err != nil {
		return nil, fmt.Errorf("restore from %s: %w", l.Path, err)
	}
	r.warn(o.notes...)
	if o.incomplete { // The restore stays unfinished, so the missing names don't lead to the default upstream.
		r.summary.FaultCount = 1
		r.summary.Faults = []string{incompleteFault}
	}
	if options.Project != "" {
		if err := r.oneProject(ctx); err != nil {
			return nil, fmt.Errorf("restore project %s from %s: %w", options.Project, l.Path, err)
		}
		return &r.summary, nil
	}
	if err := r.begin(ctx); err != nil {
		return nil, fmt.Errorf("restore from %s: %w", l.Path, err)
	}
	if err := r.run(ctx); err != nil {
		return nil, fmt.Errorf("restore from %s: %w\nthe restore is unfinished: continue it with --resume", l.Path, err)
	}
	return &r.summary, nil
}

// checkLevel refuses a backup whose records the cluster can't store yet. Some of them are restrictions, such as that a
// mirror leaves out private projects, and no image may arrive without those.
func (r *restore) checkLevel(ctx context.Context) error {
	progress, err := remote.Call(ctx, r.dataDir, clusterapi.GetUpgrade, api.None{})
	if err != nil {
		return err
	}
	if progress.Level < metadata.ServedLevel { // It may only have to catch up, and then have any level.
		return fmt.Errorf("the node in %s does not serve yet, so nothing was restored: "+
			"'atoll status' says what it waits for", r.dataDir)
	}
	if progress.Level < r.archive.Level() {
		return fmt.Errorf("the backup has level %d, and the cluster only level %d, so nothing was restored: "+
			"make its upgrade final with 'atoll upgrade finish', or restore into a new cluster",
			r.archive.Level(), progress.Level)
	}
	return nil
}

func (r *restore) run(ctx context.Context) error {
	if r.complete { // Accounts and settings may have been removed on purpose since. No content is missing, so this only counts.
		return r.repositories(ctx)
	}
	if err := r.outages(ctx); err != nil {
		return err
	}
	// This also pauses retention, before the policy brings its rules.
	if err := r.archive.ExportTrail(ctx, r.importer(ctx)); err != nil {
		return err
	}
	if err := r.access(ctx); err != nil {
		return err
	}
	r.nameLostSecrets(ctx)
	stop := loop.Start(ctx, r.bringWanted)
	err := r.repositories(ctx)
	stop()
	if err == nil {
		err = r.past(ctx)
	}
	if err == nil && r.summary.FaultCount == 0 {
		err = r.note(ctx, true)
	}
	return err
}

func (r *restore) repositories(ctx context.Context) error {
	return eachRepository(ctx, r.archive.Store, func(repository string) error {
		r.summary.Repositories++
		return r.repository(ctx, repository)
	})
}

// restore is a restore in progress.
type restore struct {
	// gaining has the accounts to which the cluster's own policy gives more than the backup's.
	gaining map[string]bool
	*opened
	dataDir string
	client  *http.Client
	options RestoreOptions
	// complete says that the restore which is resumed had ended, as when only its last answer was lost.
	complete bool
	// listed says that the cluster has a list of what it awaits.
	listed bool

	mu      sync.Mutex // guards summary while blobs are sent
	summary RestoreSummary
}

func (r *restore) warn(warnings ...string) {
	for _, warning := range warnings {
		if r.options.Warn != nil {
			r.options.Warn(warning)
		}
	}
}

// sizedReader is a request's body with its length.
type sizedReader struct {
	io.Reader
	size int64
}

func (r *restore) requireEmpty(ctx context.Context) error {
	response, body, err := r.do(ctx, http.MethodGet, "/v2/_catalog?n=1", nil, nil)
	if err != nil {
		return err
	}
	var catalog struct {
		Repositories []string `json:"repositories"`
	}
	if response.StatusCode != http.StatusOK || json.Unmarshal(body, &catalog) != nil {
		return fmt.Errorf("list repositories: the node answered %s: %s", response.Status, body)
	}
	if len(catalog.Repositories) > 0 {
		return fmt.Errorf("%w, such as %s: restore into an empty cluster, or use --resume if a restore of this backup was interrupted here", ErrNotEmpty, catalog.Repositories[0])
	}
	return nil
}

// do sends one request to the registry, over the operator's socket, and reads the answer.
func (r *restore) do(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://admin"+path, body)
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(request.Header, header)
	request.Header.Set("User-Agent", "atoll/"+upgrade.Release()) // Others are told that a broken image is missing.
	if r.options.Project == "" {                                 // In a running cluster, pushes belong in the log and the events.
		request.Header.Set(access.RestoreHeader, "true")
	}
	if sized, ok := body.(sizedReader); ok {
		if request.ContentLength = sized.size; sized.size == 0 {
			request.Body = http.NoBody
		}
	}
	response, err := r.client.Do(request)
	if err != nil {
		return nil, nil, fmt.Errorf("ask node in %s: %w", r.dataDir, err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	return response, content, err
}

// refusalOf puts an error of the registry into words.
func refusalOf(response *http.Response, answer []byte) error {
	text := strings.TrimSpace(string(answer))
	var body errcode.Body
	if json.Unmarshal(answer, &body) == nil && len(body.Errors) > 0 {
		text = body.Errors[0].Message
	}
	return fmt.Errorf("the node answered %s: %s", response.Status, text)
}

// repository restores a repository: blobs before the manifests that name them, manifests
// before the image indexes that list them, and tags last.
func (r *restore) repository(ctx context.Context, name string) error {
	manifests, manifestsErr := r.awaited(ctx, metadata.AwaitedManifest, name)
	tags, tagsErr := r.awaited(ctx, metadata.AwaitedTag, name)
	if err := cmp.Or(manifestsErr, tagsErr); err != nil {
		return err
	}
	if err := r.blobs(ctx, name, manifests); err != nil {
		return err
	}
	lost, deleted := losses{}, map[string]bool{}
	err := eachManifest(ctx, r.archive.Store, name, func(manifest *atoll.Manifest) error {
		digest := manifest.GetDigest()
		err := r.manifest(ctx, name, manifest, manifests.has(digest))
		if deleted[digest] = errors.Is(err, errDeletedSince); err == nil {
			r.summary.Manifests++
		}
		return r.faultOf(ctx, name+"@"+digest, lost.add(manifest, err))
	})
	if err != nil {
		return err
	}
	return eachTag(ctx, r.archive.Store, name, func(tag string, manifest *atoll.Manifest) (err error) {
		switch {
		case !tags.has(tag):
			err = r.compareTag(ctx, name, tag, manifest)
		case deleted[manifest.GetDigest()]:
			_, err = r.askList(ctx, access.AwaitedRequest{Drop: []*atoll.AwaitedName{tags[tag]}})
			err = cmp.Or(err, errDeletedSince)
		default:
			err = r.tag(ctx, name, tag, manifest)
		}
		return r.faultOf(ctx, name+":"+tag, lost.add(manifest, err))
	})
}

// blobs restores those that are awaited, and those of awaited manifests, which may have gone with another image.
func (r *restore) blobs(ctx context.Context, repository string, manifests awaited) error {
	needed, err := r.awaited(ctx, metadata.AwaitedBlob, repository)
	if err != nil {
		return err
	}
	for digest := range manifests {
		manifest, err := r.archive.Manifest(ctx, repository, digest)
		if err != nil {
			return err
		}
		for _, blob := range blobsOf(manifest) {
			needed[blob] = &atoll.AwaitedName{}
		}
	}
	group, blobs := errgroup.WithContext(ctx)
	group.SetLimit(backupConcurrency)
	err = r.eachLink(ctx, repository, func(digest string) error {
		if needed.has(digest) {
			group.Go(func() error { return r.faultOf(blobs, repository+"@"+digest, r.blob(blobs, repository, digest)) })
		}
		return blobs.Err()
	})
	return cmp.Or(group.Wait(), err)
}

// manifest restores one that is awaited, and looks for any other. Error: errDeletedSince, among others.
func (r *restore) manifest(ctx context.Context, repository string, manifest *atoll.Manifest, isAwaited bool) error {
	if isAwaited {
		if err := r.putWithTimes(ctx, repository, manifest); !errors.Is(err, errThere) {
			return err
		}
	}
	_, err := r.digestOf(ctx, repository, manifest.GetDigest())
	return err
}

// digestOf asks the cluster for a tag or manifest that has been there. Error: errDeletedSince, among others.
func (r *restore) digestOf(ctx context.Context, repository, reference string) (string, error) {
	response, answer, err := r.do(ctx, http.MethodHead, "/v2/"+repository+"/manifests/"+reference, nil, nil)
	switch {
	case err != nil:
		return "", err
	case response.StatusCode == http.StatusNotFound:
		return "", errDeletedSince
	case response.StatusCode >= http.StatusInternalServerError:
		return "", refusalOf(response, answer)
	}
	return response.Header.Get("Docker-Content-Digest"), nil
}

// faultOf records what could not be restored. It returns an error only once ctx has ended, or the place is out of reach.
func (r *restore) faultOf(ctx context.Context, what string, err error) error {
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, place.ErrUnreachable) {
		return err
	}
	if errors.Is(err, errDeletedSince) {
		r.leaveOut(what + ", which was deleted")
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.summary.FaultCount++
	if len(r.summary.Faults) < maxBackupFaults {
		r.summary.Faults = append(r.summary.Faults, fmt.Sprintf("%s: %v", what, err))
	}
	return nil
}

// blob adds a blob to a repository: by a mount if it was sent for another one before, or else by an upload, whose digest the
// node checks.
func (r *restore) blob(ctx context.Context, repository, digest string) error {
	query := url.Values{"mount": {digest}}
	response, answer, err := r.do(ctx, http.MethodPost, "/v2/"+repository+"/blobs/uploads/?"+query.Encode(), nil, nil)
	if err != nil {
		return err
	}
	if response.StatusCode == http.StatusCreated {
		return nil
	}
	if response.StatusCode != http.StatusAccepted {
		return fmt.Errorf("begin upload: %w", refusalOf(response, answer))
	}
	file, size, err := readBlob(ctx, r.place, digest)
	if err != nil {
		return err
	}
	defer file.Close()
	location, err := url.Parse(response.Header.Get("Location"))
	if err != nil {
		return fmt.Errorf("begin upload: %w", err)
	}
	query = location.Query()
	query.Set("digest", digest)
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	response, answer, err = r.do(ctx, http.MethodPut, location.Path+"?"+query.Encode(), header, sizedReader{file, size})
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusCreated {
		return refusalOf(response, answer)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.summary.Blobs, r.summary.BlobBytes = r.summary.Blobs+1, r.summary.BlobBytes+uint64(size)
	return nil
}

// tag restores a tag that the cluster lacks.
func (r *restore) tag(ctx context.Context, repository, tag string, manifest *atoll.Manifest) error {
	err := r.put(ctx, repository, tag, manifest, http.Header{"If-None-Match": {"*"}})
	if errors.Is(err, errThere) {
		return r.compareTag(ctx, repository, tag, manifest)
	}
	if err == nil {
		r.summary.Tags++
	}
	return err
}

// compareTag counts a tag that has been in the cluster. If it has another digest, a client has pushed it since. Error: errDeletedSince, among
// others.
func (r *restore) compareTag(ctx context.Context, repository, tag string, manifest *atoll.Manifest) error {
	switch digest, err := r.digestOf(ctx, repository, tag); {
	case err != nil:
		return err
	case digest == manifest.GetDigest():
		r.summary.Tags++
	default:
		r.summary.KeptTags++
		r.leaveOut(repository + ":" + tag + "@" + manifest.GetDigest() + ", whose tag has another image now")
	}
	return nil
}

// errThere says that the tag exists already, or that it or the manifest has existed.
var errThere = errors.New("the tag already exists")

// put pushes a manifest by tag or digest. It returns errThere if the precondition fails.
func (r *restore) put(ctx context.Context, repository, reference string, manifest *atoll.Manifest, precondition http.Header) error {
	content, err := r.content(ctx, manifest) // The node can't check the digest of a push by tag.
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {manifest.GetMediaType()}}
	maps.Copy(header, precondition)
	if r.options.Project != "" {
		header.Set(headers.Copied, "true")
	}
	response, answer, err := r.do(ctx, http.MethodPut, "/v2/"+repository+"/manifests/"+reference, header, bytes.NewReader(content))
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusPreconditionFailed:
		return errThere
	case response.StatusCode != http.StatusCreated:
		return refusalOf(response, answer)
	}
	return nil
}
