package events

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
)

// maxLooks is how many changes one answer looks at. Who may read few of many repositories gets a page with what is among
// them, and goes on from there.
const maxLooks = 10_000

// ListChangesInput is the input of ListChanges.
type ListChangesInput struct {
	api.Page
	Repository string `query:"repository" maxLength:"255" doc:"Only changes in this repository."`
	Tag        string `query:"tag" maxLength:"128" doc:"Only changes of this tag, in the repository."`
	Account    string `query:"account" maxLength:"512" doc:"Only changes by this account, as in user:ann."`
	WithActions
}

// Validate checks the names.
func (in *ListChangesInput) Validate() error { return checkNames(in.Repository, in.Tag) }

func (e *Events) listChanges(ctx context.Context, in *ListChangesInput) (*api.List[Event], error) {
	before, err := e.placeOfPage(in.After)
	if err != nil {
		return nil, err
	}
	list := api.List[Event]{Items: []Event{}}
	sees := e.api.ChangeFilter(ctx)
	for looked, more := 0, true; more; {
		changes, err := e.store.NewestChanges(ctx, in.Repository, in.Tag, e.store.LocalSubjectName(in.Account), before, in.Limit+1)
		if err != nil {
			return nil, err
		}
		for _, change := range changes {
			if !in.wants(change) || !sees(change) {
				before = change.Place
				continue
			}
			if len(list.Items) == in.Limit {
				list.Next = formatCursor(e.store.ClusterID(), before)
				return &list, nil
			}
			list.Items, before = append(list.Items, e.eventFor(ctx, change)), change.Place
		}
		looked += len(changes)
		if more = len(changes) > in.Limit; more && looked >= maxLooks {
			list.Next = formatCursor(e.store.ClusterID(), before)
			break
		}
	}
	return &list, nil
}

// placeOfPage returns the place before which a page begins; the zero place for the first one.
func (e *Events) placeOfPage(after string) (metadata.ChangePlace, error) {
	place, own, _ := parseCursor(e.store.ClusterID(), after)
	if after != "" && !own {
		return place, api.Invalid("after must be the value of next from the previous page: begin again without it")
	}
	return place, nil
}

// checkNames fails for invalid names. Both may be empty.
func checkNames(repository, tag string) error {
	switch {
	case repository == "" && tag == "":
		return nil
	case !reference.ValidRepository(repository):
		return api.Invalid("this needs the name of a repository, which has lower-case letters, digits, '.', '_', '-' and '/'")
	case tag != "" && !reference.ValidTag(tag):
		return api.Invalid("this is no tag")
	}
	return nil
}
