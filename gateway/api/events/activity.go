package events

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// The kinds of activity.
const (
	KindPushed     = "pushed"
	KindAttached   = "attached"
	KindDeleted    = "deleted"
	KindExpired    = "expired"
	KindRestored   = "restored"
	KindChecked    = "checked"
	KindDropped    = "dropped"
	KindConfigured = "configured"
)

// Activity is what somebody has done, in one change or several.
type Activity struct {
	Time       time.Time `json:"time" doc:"That of its last change."`
	Kind       string    `json:"kind" doc:"pushed; attached, for a signature or another artifact that refers to an image; deleted; expired, by retention or collection; restored; checked, for admissions and what was found in images; dropped, for what has left history or the disks; or configured."`
	Action     string    `json:"action" doc:"The action of its last change, as in the log."`
	Account    string    `json:"account,omitempty" doc:"Who did it, as in user:ann. Absent if the cluster did it automatically."`
	Repository string    `json:"repository,omitempty"`
	Cached     bool      `json:"cached,omitempty" doc:"The repository is filled from an upstream."`
	Whole      bool      `json:"whole,omitempty" doc:"The whole repository was deleted."`
	Restorable bool      `json:"restorable,omitempty" doc:"The repository is still gone, and you can restore it."`
	Targets    []Target  `json:"targets,omitempty" doc:"The tags and images, the last one first."`
	Subject    string    `json:"subject,omitempty" doc:"The digest of the image that something was attached to, or else as in the log."`
	Project    string    `json:"project,omitempty" doc:"As in the log, as are the next three."`
	Details    string    `json:"details,omitempty"`
	Bytes      uint64    `json:"bytes,omitempty"`
	Forever    bool      `json:"forever,omitempty"`
}

// Target is a tag that has changed, or an image without a tag.
type Target struct {
	Action     string `json:"action" doc:"As in the log."`
	Tag        string `json:"tag,omitempty"`
	OldDigest  string `json:"old_digest,omitempty" doc:"What the tag pointed at before, or what went."`
	NewDigest  string `json:"new_digest,omitempty" doc:"What the tag pointed at afterwards, or what came."`
	Artifact   string `json:"artifact,omitempty" doc:"What was attached, by its own claim: signature, sbom, attestation or another kind."`
	Current    string `json:"current,omitempty" doc:"What the tag points at now."`
	There      bool   `json:"there,omitempty" doc:"The repository still has new_digest."`
	Restorable bool   `json:"restorable,omitempty" doc:"You can restore old_digest. That undoes just this change if current equals new_digest."`
}

// activityAtOnce is how many changes are read at a time.
const activityAtOnce = 250

// ListActivityInput is the input of ListActivity.
type ListActivityInput struct {
	api.Page
	Project    string   `query:"project" maxLength:"255" doc:"Only of this project, and in its repositories."`
	Repository string   `query:"repository" maxLength:"255" doc:"Only in this repository."`
	Tag        string   `query:"tag" maxLength:"128" doc:"Only of this tag, in the repository."`
	Account    string   `query:"account" maxLength:"512" doc:"Only by this account, as in robot:ci, or by the name that it logs in with."`
	Kind       []string `query:"kind,explode" enum:"pushed,attached,deleted,expired,restored,checked,dropped,configured" doc:"Only of this kind. There can be several."`
}

// Validate checks the names.
func (in *ListActivityInput) Validate() error { return checkNames(in.Repository, in.Tag) }

// trail returns the question for the changes. It has one name only, by which the state finds changes without a search, so that an
// answer knows how many it has looked at.
func (q *ListActivityInput) trail() metadata.TrailQuery {
	switch {
	case q.Repository != "":
		return metadata.TrailQuery{Repository: q.Repository, Tag: q.Tag, Limit: activityAtOnce}
	case q.Account != "":
		return metadata.TrailQuery{Account: q.Account, Limit: activityAtOnce}
	}
	return metadata.TrailQuery{Project: q.Project, Limit: activityAtOnce}
}

// wants checks the other names.
func (q *ListActivityInput) wants(change metadata.RecordedChange) bool {
	return (q.Account == "" || change.GetAccount() == q.Account) &&
		(q.Project == "" || change.GetProject() == q.Project || policy.ProjectName(metadata.ChangeScope(change.Change)) == q.Project)
}

func (e *Events) listActivity(ctx context.Context, in *ListActivityInput) (list api.List[Activity], err error) {
	e.resolveNames(ctx, &in.Account, &in.Repository, &in.Project)
	query := in.trail()
	if query.Before, err = e.placeOfPage(in.After); err != nil {
		return list, err
	}
	sees := e.api.ChangeFilter(ctx)
	story := &story{store: e.store, limit: in.Limit, kinds: in.Kind, ofTag: in.Tag != "", entries: []Activity{}, open: map[string]int{}}
	more := true
	for looked := 0; more && !story.full && looked < maxLooks; looked += query.Limit {
		changes, err := e.store.Trail(ctx, query)
		for _, change := range changes {
			if err == nil && in.wants(change) && sees(change) {
				err = story.add(change)
			}
			if story.full {
				break
			}
			query.Before = change.Place
		}
		if err != nil {
			return list, err
		}
		more = story.full || len(changes) == query.Limit
	}
	if list.Items = story.entries; more {
		list.Next = formatCursor(e.store.ClusterID(), query.Before)
	}
	return list, e.addFates(ctx, list.Items)
}

// addFates adds what has become of tags and images since, and what the caller can restore.
func (e *Events) addFates(ctx context.Context, entries []Activity) error {
	rules := e.store.LocalPolicy()
	for i := range entries {
		a := &entries[i]
		if a.Repository == "" || a.Kind == KindDropped || a.Kind == KindConfigured {
			continue
		}
		a.Cached = rules.Cached(a.Repository)
		restores := !a.Cached && !a.Forever && a.Kind != KindAttached && e.api.Rights(ctx, a.Repository).Has(policy.Push)
		if a.Whole {
			fate, err := e.store.LocalFate(a.Repository, "", "")
			if err != nil {
				return err
			}
			// A restore takes the last deletion.
			again := slices.ContainsFunc(entries[:i], func(later Activity) bool { return later.Whole && later.Repository == a.Repository })
			a.Restorable = restores && fate.RepositoryRestorable && !again
		}
		for j := range a.Targets {
			t := &a.Targets[j]
			before, beforeErr := e.store.LocalFate(a.Repository, t.Tag, t.OldDigest)
			after, afterErr := e.store.LocalFate(a.Repository, "", t.NewDigest)
			if err := errors.Join(beforeErr, afterErr); err != nil {
				return err
			}
			t.Current, t.There = before.Current, after.There
			isBack := t.Current == t.OldDigest || t.Tag == "" && before.There
			t.Restorable = restores && before.Restorable && !isBack && (t.Current == "" || !rules.Immutable(a.Repository, t.Tag))
		}
	}
	return nil
}
