package web

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/events"
)

// activityFilter says whose activity is shown. An empty field leaves nothing out.
type activityFilter struct{ Project, Repository, Tag, Person, Kind string }

// activityFilterOf reads an address. Those of the log call the person "account".
func activityFilterOf(asked url.Values) activityFilter {
	get := func(name string) string { return strings.TrimSpace(asked.Get(name)) }
	f := activityFilter{get("project"), get("repository"), get("tag"), cmp.Or(get("person"), get("account")), get("kind")}
	if repository, tag, typed := strings.Cut(f.Repository, ":"); typed {
		f.Repository, f.Tag = repository, tag
	}
	return f
}

// Name is the repository, with the tag if there is one.
func (f activityFilter) Name() string { return strings.TrimSuffix(f.Repository+":"+f.Tag, ":") }

// Any reports whether it leaves something out.
func (f activityFilter) Any() bool { return f != activityFilter{} }

// Address is that of a page with this filter, from a place on.
func (f activityFilter) Address(page, after string) string {
	return query(page, "project", f.Project, "repository", f.Repository, "tag", f.Tag, "person", f.Person, "kind", f.Kind, "after", after)
}

// question is what the API is asked.
func (f activityFilter) question(limit int, after string) events.ListActivityInput {
	return events.ListActivityInput{
		Project: f.Project, Repository: f.Repository, Tag: f.Tag, Account: f.Person, Kind: strings.Fields(f.Kind),
		Limit: limit, After: after,
	}
}

type activityView struct {
	activityFilter
	Lines []activityLine
	// After is where the page begins, and Next where the next one does.
	After, Next string
}

// Kinds are the choices of the filter.
func (activityView) Kinds() []activityKind { return activityKinds }

// leadToActivity answers at the addresses of the pages that the activity view has replaced.
func leadToActivity(w http.ResponseWriter, r *http.Request) {
	redirect(w, activityFilterOf(r.URL.Query()).Address("activity", ""))
}

func (p *Pages) showActivity(w http.ResponseWriter, r *http.Request, fault error) {
	shown := activityView{activityFilter: activityFilterOf(r.URL.Query()), After: r.URL.Query().Get("after")}
	var list api.List[events.Activity]
	err := p.call(r, events.ListActivity, shown.question(pageLength, shown.After), &list)
	for i, a := range list.Items {
		shown.Lines = append(shown.Lines, activityLine{Activity: a, ID: fmt.Sprint("undo-", i), ofTag: shown.Tag != ""})
	}
	shown.Next = list.Next
	p.showAfter(w, r, "activity", view{Title: "Activity", Section: "activity", Page: shown}, cmp.Or(fault, err))
}

// undo restores a repository, or some of its tags and images. A tag is restored only if it is as the page has shown it.
func (p *Pages) undo(w http.ResponseWriter, r *http.Request) error {
	repository := r.PostFormValue("repository")
	steps := r.PostForm["step"]
	var err error
	if r.PostFormValue("do") == "repository" {
		err = p.call(r, contents.RestoreRepository, contents.InRepository{Repository: repository}, nil)
	} else if len(steps) == 0 || len(steps) > events.MaxTargets {
		err = errForm
	}
	for i := 0; i < len(steps) && err == nil; i++ {
		if err = p.undoStep(r, repository, steps[i]); err != nil && i > 0 {
			err = &api.Error{Status: api.StatusOf(err), Message: fmt.Sprintf("only %d of %d came back: %v", i, len(steps), err)}
		}
	}
	return backUnless(w, err, activityFilterOf(r.URL.Query()).Address("activity", ""), "restore")
}

// undoStep takes a step as the template writes it: a tag, the digest to restore, and what the tag points at, with commas between.
func (p *Pages) undoStep(r *http.Request, repository, step string) error {
	parts := strings.Split(step, ",")
	if len(parts) != 3 || parts[1] == "" {
		return errForm
	}
	tag, digest, seen := parts[0], parts[1], parts[2]
	if tag == "" {
		return p.call(r, contents.RestoreImage, contents.RestoreImageInput{Repository: repository, Digest: digest}, nil)
	}
	in := contents.RestoreTagInput{Repository: repository, Tag: tag, Digest: digest, IfMissing: seen == ""}
	if seen != "" {
		in.IfMatch = `"` + seen + `"`
	}
	err := p.call(r, contents.RestoreTag, in, nil)
	if err != nil && api.StatusOf(err) == http.StatusPreconditionFailed {
		return &api.Error{Status: http.StatusConflict, Message: "the tag " + tag + " has changed meanwhile, and was left as it is: look at what has happened since"}
	}
	return err
}

// recent is the latest activity. The part "recent" is a list without a heading or a card, which ends with a link to the activity view.
type recent struct {
	Lines   []activityLine
	Address string
}

// recentShown is how many lines that is.
const recentShown = 6

// recentOf returns the latest pushes, deletions and restores of a scope, as far as the reader may see them; nil for none.
func (p *Pages) recentOf(r *http.Request, scope string) *recent {
	filter := activityFilter{Repository: scope}
	if project, isPrefix := strings.CutSuffix(scope, "**"); isPrefix {
		filter = activityFilter{Project: strings.TrimSuffix(project, "/")}
	}
	question := filter.question(recentShown, "")
	question.Kind = []string{events.KindPushed, events.KindDeleted, events.KindExpired, events.KindRestored}
	var list api.List[events.Activity]
	if err := p.call(r, events.ListActivity, question, &list); err != nil || len(list.Items) == 0 {
		return nil
	}
	shown := &recent{Address: filter.Address("activity", "")}
	for _, a := range list.Items {
		shown.Lines = append(shown.Lines, activityLine{Activity: a, Brief: true})
	}
	return shown
}
