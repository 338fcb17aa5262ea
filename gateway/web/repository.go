package web

import (
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// pageLength is how many entries of a list a page shows.
const pageLength = 50

type repositoryView struct {
	Repository contents.RepositoryDetails
	Tags       tagTable
	Running    runningView
	// Pull is the usual command for the main image; empty if there is none.
	Pull   string
	Readme contents.Readme
	// Unread says that there may be a README that was set by hand, which the form must not replace by an empty one.
	Unread bool
	Trends *trends
	Recent *recent
}

// May says whether the reader has a right in the repository.
func (v repositoryView) May(right string) bool { return slices.Contains(v.Repository.Rights, right) }

// OwnReadme is the README that was set by hand.
func (v repositoryView) OwnReadme() string {
	if v.Readme.Tag != "" {
		return ""
	}
	return v.Readme.Text
}

func (p *Pages) showRepository(w http.ResponseWriter, r *http.Request, fault error) {
	name := r.URL.Query().Get("name")
	v := view{Title: name, Section: "home"}
	shown := repositoryView{Tags: tagTableOf(r.URL.Query())}
	if shown.Tags.IsFirst() && fault == nil { // News must not replace a form that has failed.
		v.Events = p.eventsOf(r, name)
	}
	err := p.call(r, contents.GetRepository, contents.InRepository{Repository: name}, &shown.Repository)
	if codeOf(err) == "repository_unknown" && p.showDeleted(w, r, name) {
		return
	}
	if err == nil {
		err = p.readReadme(r, &shown)
	}
	if err == nil {
		err = p.readTags(r, &shown.Tags, shown.Tags.IsFirst() && shown.Readme.Text != "")
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	shown.Pull = p.pullOf(r, shown)
	shown.Running = p.runningOf(r, name, "")
	shown.Trends, shown.Recent = p.trendsOf(r, name), p.recentOf(r, name)
	v.Page = shown
	p.showAfter(w, r, "repository", v, fault)
}

// readReadme reads the README where the page shows it, or has a form for it. The page does without an image's that can't be had.
func (p *Pages) readReadme(r *http.Request, shown *repositoryView) error {
	if !shown.Tags.IsFirst() && r.Method == http.MethodGet {
		return nil
	}
	err := p.call(r, contents.GetReadme, contents.InRepository{Repository: shown.Repository.Name}, &shown.Readme)
	if api.StatusOf(err) == http.StatusServiceUnavailable || codeOf(err) == "manifest_unknown" {
		shown.Readme.Problem, shown.Readme.Tag = wording.Sentence("the README can't be read now: "+err.Error()), shown.Repository.MainTag
		shown.Unread = true
		return nil
	}
	return err
}

// pullOf returns the usual command for a repository's main image, unless that is refused.
func (p *Pages) pullOf(r *http.Request, shown repositoryView) string {
	name, main := shown.Repository.Name, shown.Repository.MainTag
	tags := shown.Tags.List
	isMain := func(tag contents.Tag) bool { return tag.Name == main }
	if main != "" && !slices.ContainsFunc(tags.Items, isMain) {
		tags = api.List[contents.Tag]{}
		in := contents.ListTagsInput{Repository: name, Prefix: main, Limit: 1}
		_ = p.call(r, contents.ListTags, in, &tags) // Each row has its commands, too.
	}
	if i := slices.IndexFunc(tags.Items, isMain); i >= 0 && tags.Items[i].Refusal == nil {
		if commands := endpointOf(r).pullCommands(name, tags.Items[i]); len(commands) > 0 {
			return commands[0].Line
		}
	}
	return ""
}

// showDeleted offers to restore a repository that is gone, and reports false if history has nothing of it.
func (p *Pages) showDeleted(w http.ResponseWriter, r *http.Request, name string) bool {
	var kept api.List[contents.UntaggedImage]
	in := contents.ListImagesInput{Repository: name, Limit: 1}
	if err := p.call(r, contents.ListDeletedImages, in, &kept); err != nil || len(kept.Items) == 0 {
		return false
	}
	p.show(w, r, http.StatusNotFound, "repository-deleted", view{Title: name, Section: "home"})
	return true
}

// isNotYet reports whether a cluster that was just upgraded can't do something before a while.
func isNotYet(err error) bool {
	return slices.Contains([]string{"not_upgraded", "tags_unsorted", "repositories_unsorted"}, codeOf(err))
}

func (p *Pages) changeRepository(w http.ResponseWriter, r *http.Request) error {
	name, forever := r.URL.Query().Get("name"), r.PostFormValue("forever")
	next, did := query("repository", "name", name), ""
	var err error = errForm
	switch tag, do := r.PostFormValue("tag"), r.PostFormValue("do"); {
	case tag != "":
		return p.deleteReference(w, r, name, tag, "tag")
	case do == "describe":
		change := contents.DescriptionChange{Description: new(formText(r, "description"))}
		if r.PostForm.Has("readme") {
			change.Readme = new(strings.ReplaceAll(r.PostFormValue("readme"), "\r\n", "\n")) // as browsers end lines
		}
		did, err = "describe", p.call(r, contents.DescribeRepository, contents.DescribeRepositoryInput{Repository: name, Body: change}, nil)
	case do == "delete":
		next, did = "./", "repository"
		in := contents.DeleteRepositoryInput{Repository: name, Forever: forever == "true"}
		err = p.call(r, contents.DeleteRepository, in, nil)
	}
	return backUnless(w, err, next, did)
}
