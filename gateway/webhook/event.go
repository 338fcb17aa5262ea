package webhook

import (
	"cmp"
	"crypto/fips140"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Actions of events. The first four are docker-registry's.
const (
	actionPush   = "push"
	actionDelete = "delete"
	actionMount  = "mount"
	actionPull   = "pull"
	// actionTag selects the pushes that have a tag.
	actionTag = "tag"
	// actionVulnerability is for new findings in an image that is in use.
	actionVulnerability = "vulnerability"
	// These two come unasked.
	actionDropped = "dropped"
	actionTest    = "test"
)

// actionOf returns what a change is to a webhook; empty for nothing.
func actionOf(change *proto.Change) string {
	switch change.GetAction() {
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED:
		if change.GetTagged() {
			return "" // A push by tag is one event: that of the tag.
		}
		return actionPush
	case proto.ChangeAction_CHANGE_ACTION_TAG_MOVED:
		return actionPush
	case proto.ChangeAction_CHANGE_ACTION_TAG_DELETED, proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED,
		proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED, proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED:
		return actionDelete
	case proto.ChangeAction_CHANGE_ACTION_BLOB_MOUNTED:
		return actionMount
	case proto.ChangeAction_CHANGE_ACTION_VULNERABILITIES_FOUND:
		return actionVulnerability
	case proto.ChangeAction_CHANGE_ACTION_IMAGE_WITHDRAWN:
		return metadata.TopicWithdrawal
	default:
		return metadata.TrustTopic(change)
	}
}

// filter says which events a webhook wants.
type filter struct {
	repositories []policy.Repositories
	actions      []string
	// rules returns the cluster's current policy, which says what is private.
	rules func() *policy.Compiled
}

func (w *Webhooks) filterOf(hook *proto.Webhook) filter {
	f := filter{actions: hook.GetActions(), rules: w.Store.LocalPolicy}
	for _, pattern := range hook.GetRepositories() {
		if repositories, err := policy.ParseRepositories(pattern); err == nil { // Check lets no other in
			f.repositories = append(f.repositories, repositories)
		}
	}
	return f
}

func (f filter) has(repository string) bool { return repository != "" && f.reaches(repository, false) }

// reaches also takes a pattern. A ban may tell of any of its repositories, so it is not enough to have some of them.
func (f filter) reaches(scope string, wasPrivate bool) bool {
	isPrivate := wasPrivate || f.rules().InPrivateProject(scope)
	return slices.ContainsFunc(f.repositories, func(r policy.Repositories) bool { return r.Reaches(scope, isPrivate) })
}

func (f filter) wants(change *proto.Change) bool {
	action := actionOf(change)
	tagged := action == actionPush && change.GetTag() != ""
	isChosen := slices.Contains(f.actions, action) || tagged && slices.Contains(f.actions, actionTag)
	return isChosen && f.reaches(metadata.ChangeScope(change), change.GetInPrivateProject())
}

// event is what a webhook is told, in any format.
type event struct {
	*proto.Change
	id, action string
	// registry is the registry's URL, cluster its id.
	registry, cluster string
	// from is where a blob was mounted from, if the webhook may know that repository.
	from string
	// dropped is the number of changes that the webhook has missed.
	dropped uint64
	// problems are all that the status has; none once it is ok again.
	problems []string
}

func (w *Webhooks) newEvent(id, action string, change *proto.Change) event {
	return event{Change: change, id: id, action: action, registry: cmp.Or(change.GetRequest().GetRegistry(), w.Registry), cluster: w.Store.ClusterID()}
}

// eventOf returns the event of a change. Its id is the same on every node, and after a recovery.
func (w *Webhooks) eventOf(change metadata.RecordedChange, f filter) event {
	e := w.newEvent(idOf(change.Place.LogIndex, change.Place.Number, change.GetTimeUnixMs(), change.GetRepository()), actionOf(change.Change), change.Change)
	if f.has(change.GetFromRepository()) {
		e.from = change.GetFromRepository()
	}
	return e
}

// newFindings is what both formats say with actionVulnerability.
type newFindings struct {
	Count    uint32    `json:"count"`
	IDs      []string  `json:"ids"`
	Severity string    `json:"severity"`
	Tags     []string  `json:"tags,omitempty"`
	FeedDate time.Time `json:"feedDate"`
	Running  []string  `json:"running,omitempty"`
}

func (e event) findings() *newFindings {
	f := e.GetFindings()
	if f == nil {
		return nil
	}
	return &newFindings{f.GetCount(), f.GetIds(), f.GetSeverity(), f.GetTags(), time.UnixMilli(f.GetFeedDateUnixMs()).UTC(), f.GetRunning()}
}

// trustChange is what both formats say about a ban, an exception or a signer.
type trustChange struct {
	// Name is that of a signer, or the id of a ban or an exception.
	Name          string    `json:"name"`
	Removed       bool      `json:"removed"`
	Repositories  string    `json:"repositories,omitempty"`
	Digest        string    `json:"digest,omitempty"`
	Vulnerability string    `json:"vulnerability,omitempty"`
	Package       string    `json:"package,omitempty"`
	Reason        string    `json:"reason,omitempty"`
	Until         time.Time `json:"until,omitzero"`
}

var trustRemovals = []proto.ChangeAction{
	proto.ChangeAction_CHANGE_ACTION_BAN_REMOVED, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_REMOVED, proto.ChangeAction_CHANGE_ACTION_SIGNER_DELETED,
}

func (e event) trust() *trustChange {
	if metadata.TrustTopic(e.Change) == "" {
		return nil
	}
	r := e.GetRuling()
	change := &trustChange{
		Name: e.GetSubject(), Removed: slices.Contains(trustRemovals, e.GetAction()),
		Repositories: r.GetRepositories(), Digest: r.GetDigest(), Vulnerability: r.GetVulnerability(), Package: r.GetPackage(), Reason: r.GetReason(),
	}
	if r.GetUntilUnixMs() != 0 {
		change.Until = time.UnixMilli(r.GetUntilUnixMs()).UTC()
	}
	return change
}

// idOf returns the name-based UUID of some values (RFC 9562, section 5.5), in the nil namespace. Receivers recognize a
// repeated event by it, so every release must compute the same. SHA-1 only makes a name, which FIPS 140-3 is not about.
func idOf(parts ...any) string {
	namespace := uuid.Nil()
	var sum [sha1.Size]byte
	fips140.WithoutEnforcement(func() { sum = sha1.Sum(fmt.Appendln(namespace[:], parts...)) })
	id := uuid.UUID(sum[:])
	id[6] = 0x50 | id[6]&0x0f // version 5
	id[8] = 0x80 | id[8]&0x3f // the variant of RFC 9562
	return id.String()
}

func (e event) time() time.Time { return time.UnixMilli(e.GetTimeUnixMs()).UTC() }

func (e event) digest() string { return cmp.Or(e.GetNewDigest(), e.GetOldDigest()) }

// host is the registry's part of an image's name.
func (e event) host() string {
	_, rest, _ := strings.Cut(e.registry, "://")
	host, _, _ := strings.Cut(rest, "/")
	return host
}

// url is where the manifest or blob can be read; empty if the event is about none that is there.
func (e event) url() string {
	switch {
	case e.GetNewDigest() == "":
		return ""
	case e.action == actionMount:
		return e.registry + "/v2/" + e.GetRepository() + "/blobs/" + e.GetNewDigest()
	}
	return e.registry + "/v2/" + e.GetRepository() + "/manifests/" + e.GetNewDigest()
}
