package web

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

type compareView struct {
	Repository, From, To string
	Difference           *contents.Difference
}

func (p *Pages) deleteImage(w http.ResponseWriter, r *http.Request) error {
	return p.deleteReference(w, r, r.URL.Query().Get("repository"), r.PostFormValue("digest"), "image")
}

// deleteReference deletes a tag or an image. If other tags would go too, it first shows the plan and asks. It returns to the repository
// unless something stays.
func (p *Pages) deleteReference(w http.ResponseWriter, r *http.Request, repository, name, what string) error {
	agreed := contents.AgreedDeletion{References: []string{name}, Forever: r.PostFormValue("forever") == "true"}
	shown := deletionView{Repository: repository, Name: name, What: what, Forever: agreed.Forever}
	agreed.Planned, _ = strconv.ParseInt(r.PostFormValue("planned"), 10, 64) // Only the form of the question has it.
	if agreed.Planned == 0 {
		query := contents.DeletionQuery{Of: contents.OfImages, References: agreed.References, Forever: agreed.Forever}
		plan, err := p.fetch(r, contents.PlanDeletion, contents.PlanDeletionInput{Repository: repository, Body: query})
		if err != nil {
			return err
		}
		agreed.Planned = plan.Planned
		if len(plan.OtherTags(append(r.PostForm["seen"], name)...)) > 0 {
			shown.Lines, shown.Planned = plan.Lines(name), plan.Planned
			p.show(w, r, http.StatusOK, "deletion", view{Title: "Delete these tags too?", Section: "home", Page: shown})
			return nil
		}
	}
	report, err := p.fetch(r, contents.RunDeletion, contents.RunDeletionInput{Repository: repository, Body: agreed})
	if err == nil && len(report.Refused) > 0 {
		err = report.Refused[0].Err()
	}
	if err != nil || len(report.Spared) == 0 {
		return backUnless(w, err, query("repository", "name", repository), what)
	}
	shown.Lines = report.Lines(name)
	p.show(w, r, http.StatusOK, "deletion", view{Title: "Not all is deleted", Section: "home", Done: done[what], Page: shown})
	return nil
}

// deletionView is the plan of a deletion, or what it has done.
type deletionView struct {
	// What is "tag" or "image", and Name that tag or digest.
	Repository, Name, What string
	Forever                bool
	Lines                  []string
	// Planned is 0 once it is done.
	Planned int64
}

func (p *Pages) showComparison(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	shown := compareView{Repository: asked.Get("repository"), From: asked.Get("from"), To: asked.Get("to")}
	var fault error
	if shown.From != "" && shown.To != "" {
		in := contents.CompareImagesInput{Repository: shown.Repository, From: shown.From, To: shown.To}
		shown.Difference, fault = p.fetch(r, contents.CompareImages, in)
	}
	p.showAfter(w, r, "compare", view{Title: "Compare images", Section: "home", Page: shown}, fault)
}

// formImage returns the image that a field of a form names for a change.
func (p *Pages) formImage(r *http.Request, field string) (reference.Reference, error) {
	name, err := p.fetch(r, contents.ResolveName, contents.ResolveNameInput{Text: formText(r, field), Use: string(reference.ToChange)})
	if err != nil {
		return reference.Reference{}, err
	}
	return name.Image()
}

// copyImage copies the image that the page has shown, even if its tag has moved since.
func (p *Pages) copyImage(w http.ResponseWriter, r *http.Request) {
	target, err := p.formImage(r, "target")
	if err == nil && (target.Tag != "" || target.Digest != "") {
		err = api.Invalid("the repository has a tag or a digest: put the tag into its own field")
	}
	if err != nil {
		p.showImage(w, r, err)
		return
	}
	digest, to, tag := formText(r, "image"), target.Repository, formText(r, "tag")
	in := copies.CopyImageInput{Repository: r.URL.Query().Get("repository"), Reference: digest, To: to, Tag: tag}
	if err := p.call(r, copies.CopyImage, in, nil); err != nil {
		p.showImage(w, r, err)
		return
	}
	back(w, query("image", "repository", to, "reference", cmp.Or(tag, digest)), "copy")
}

// othersOffered is how many tags are offered for a comparison.
const othersOffered = 20

// derivedShown is how many of the images that are built on an image its page names.
const derivedShown = 10

func (p *Pages) showImage(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	repository := asked.Get("repository")
	shown := imageView{Repository: repository, Reference: asked.Get("reference"), Package: asked.Get("package"), platform: asked.Get("platform"), endpoint: endpointOf(r)}
	var about contents.RepositoryDetails
	var others api.List[contents.Tag]
	in := contents.GetImageInput{Repository: repository, Reference: shown.Reference, Package: shown.Package}
	err := p.call(r, contents.GetImage, in, &shown.Image)
	if err == nil {
		request := contents.ListReferrersInput{
			Repository: repository, Reference: shown.Image.Digest, Limit: pageLength, Statements: true,
		}
		err = p.call(r, contents.ListReferrers, request, &shown.Referrers)
	}
	if err == nil || isNotYet(err) {
		err = p.call(r, contents.GetRepository, contents.InRepository{Repository: repository}, &about)
	}
	if err == nil || isNotYet(err) {
		request := contents.ListTagsInput{Repository: repository, Order: byTime, Limit: othersOffered}
		err = p.call(r, contents.ListTags, request, &others)
	}
	if err != nil && !isNotYet(err) { // What the cluster lacks until its upgrade is not offered.
		p.fail(w, r, err)
		return
	}
	shown.Others = slices.DeleteFunc(others.Items, func(tag contents.Tag) bool { return tag.Digest == shown.Image.Digest || tag.Kind != shown.Image.Kind })
	shown.Running = p.runningOf(r, repository, shown.Image.Digest)
	traced := gates.TraceImageInput{Image: repository + "@" + shown.Image.Digest, Limit: derivedShown}
	_ = p.call(r, gates.TraceImage, traced, &shown.Trace) // The page does without it.
	shown.Verdict = p.gateVerdict(r, repository, shown.Image.Digest)
	shown.MayDelete = slices.Contains(about.Rights, "delete") && !shown.Image.Immutable && shown.Image.Index == ""
	p.showAfter(w, r, "image", view{Title: shortName(repository, shown.Reference), Section: "home", Page: shown}, fault)
}

// shortName is an image's name for a heading, which has only the beginning of a digest.
func shortName(repository, reference string) string {
	if algorithm, encoded, isDigest := strings.Cut(reference, ":"); isDigest {
		return repository + "@" + algorithm + ":" + encoded[:min(len(encoded), 12)]
	}
	return repository + ":" + reference
}
