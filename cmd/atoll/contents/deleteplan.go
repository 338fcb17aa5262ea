package contents

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// This file turns the arguments of a deletion into the server's plans, one for each repository.

// wildcards make a name a pattern.
const wildcards = "*?"

// wish is what an argument names in one repository. With a pattern, it need not be there, and its tag may have wildcards.
type wish struct {
	reference.Reference
	// pattern is the argument, if that is one.
	pattern string
}

// deletion is all that goes in one repository.
type deletion struct {
	repository string
	wishes     []wish
	query      contents.DeletionQuery
	// plan is nil if the server has refused to make one, and fault is then why.
	plan  *contents.DeletionPlan
	fault error
}

// referencesOf returns what a plan deletes, in order.
func (one *deletion) referencesOf(plan *contents.DeletionPlan) (all []reference.Reference) {
	if plan == nil {
		return nil
	}
	if one.query.Of != contents.OfImages {
		return []reference.Reference{{Repository: one.repository}}
	}
	for _, name := range plan.References {
		all = append(all, referenceIn(one.repository, name))
	}
	return all
}

func referenceIn(repository, name string) reference.Reference {
	if strings.Contains(name, ":") {
		return reference.Reference{Repository: repository, Digest: name}
	}
	return reference.Reference{Repository: repository, Tag: name}
}

// has reports whether a wish stands for something that is there.
func (one *deletion) has(w wish) bool {
	if one.plan == nil {
		return api.StatusOf(one.fault) != http.StatusNotFound
	}
	return !slices.Contains(one.plan.Unmatched, cmp.Or(w.Digest, w.Tag))
}

// expand returns what an argument names.
func (d *deleter) expand(arg string) (wishes []wish, _ error) {
	if !strings.ContainsAny(arg, wildcards) {
		ref, err := resolve(d.cmd, arg, reference.ToDelete)
		if ref.Tag != "" {
			ref.Digest = ""
		}
		return []wish{{Reference: ref}}, err
	}
	text, err := imagename.Pattern(d.cmd, arg, reference.ToDelete)
	if err != nil {
		return nil, err
	}
	text, digest, byDigest := strings.Cut(text, "@")
	pattern, tags, byTag := strings.Cut(text, ":")
	short := shortForm.MatchString(digest)
	if pattern == "" || byTag && tags == "" || byDigest && (byTag || !short && reference.CheckDigest(digest) != nil) {
		return nil, errors.New("write REPOSITORIES, REPOSITORIES:TAGS or REPOSITORIES@DIGEST, with at least 6 digits of the digest")
	}
	names, err := d.repositories(pattern)
	if err == nil && short {
		digest, err = completeDigest(d.cmd.Context(), cli.Data(d.cmd), digest, names...)
	}
	for _, name := range names {
		wishes = append(wishes, wish{reference.Reference{Repository: name, Tag: tags, Digest: digest}, arg})
	}
	return wishes, err
}

// literal returns what comes before a pattern's first wildcard.
func literal(pattern string) string { return pattern[:strings.IndexAny(pattern+"*", wildcards)] }

func (d *deleter) repositories(pattern string) (names []string, err error) {
	among, err := policy.ParseRepositories(pattern)
	if err != nil {
		return nil, err
	}
	if d.forever { // Usage also has the repositories that only history keeps.
		above, _ := path.Split(literal(pattern))
		rows, err := fetchUsage(d.cmd.Context(), cli.Data(d.cmd), strings.TrimSuffix(above, "/"), 0)
		for _, row := range rows {
			if !row.IsPrefix() && among.Has(row.Name) {
				names = append(names, row.Name)
			}
		}
		return names, err
	}
	in := contents.ListRepositoriesInput{Search: strings.TrimSuffix(literal(pattern), "/")}
	err = cli.Pages(d.cmd.Context(), cli.Data(d.cmd), contents.ListRepositories, in, func(page []contents.Repository) error {
		for _, repository := range page {
			if among.Has(repository.Name) {
				names = append(names, repository.Name)
			}
		}
		return nil
	})
	return names, err
}

// planAll asks for the plans. It fails if a pattern matches nothing in any repository.
func (d *deleter) planAll(wishes []wish) (all []*deletion, _ error) {
	byRepository := map[string]*deletion{}
	for _, w := range wishes {
		if byRepository[w.Repository] == nil {
			byRepository[w.Repository] = &deletion{repository: w.Repository}
			all = append(all, byRepository[w.Repository])
		}
		byRepository[w.Repository].wishes = append(byRepository[w.Repository].wishes, w)
	}
	matches := map[string]bool{}
	for _, one := range all {
		one.query = d.queryOf(one.wishes)
		one.plan, one.fault = cli.Run(d.cmd, contents.PlanDeletion, contents.PlanDeletionInput{Repository: one.repository, Body: one.query})
		if one.fault != nil && !slices.Contains(refusals, api.StatusOf(one.fault)) {
			return nil, fmt.Errorf("%s: %w; nothing was deleted", one.repository, one.fault)
		}
		for _, w := range one.wishes {
			matches[w.pattern] = matches[w.pattern] || one.has(w)
		}
		d.noteLeftOut(one)
	}
	for _, w := range wishes {
		if w.pattern != "" && !matches[w.pattern] {
			return nil, nothingMatches(w.pattern)
		}
	}
	return all, nil
}

// refusals are the answers that concern one repository, so that a command goes on with the others.
var refusals = []int{http.StatusForbidden, http.StatusNotFound, http.StatusConflict}

func nothingMatches(pattern string) error {
	return fmt.Errorf("%s: nothing matches; nothing was deleted", pattern)
}

// queryOf joins the wishes for one repository. One for all of it covers the others.
func (d *deleter) queryOf(wishes []wish) contents.DeletionQuery {
	query := contents.DeletionQuery{Of: contents.OfImages, Forever: d.forever}
	for _, w := range wishes {
		switch name := cmp.Or(w.Digest, w.Tag); {
		case d.history:
			return contents.DeletionQuery{Of: contents.OfHistory}
		case name == "":
			return contents.DeletionQuery{Of: contents.OfRepository, Forever: d.forever}
		case w.pattern == "":
			query.References = append(query.References, name)
		default:
			query.Patterns = append(query.Patterns, name)
		}
	}
	return query
}

func (d *deleter) noteLeftOut(one *deletion) {
	if one.plan == nil {
		return
	}
	for _, tag := range one.plan.Immutable {
		fmt.Fprintf(d.cmd.ErrOrStderr(), "tag %s:%s is immutable, and stays\n", one.repository, tag)
	}
	for _, tag := range one.plan.Pinned {
		fmt.Fprintf(d.cmd.ErrOrStderr(), "the images of the deleted tag %s:%s stay, since one is pulled by its digest: name the tag itself to delete them\n",
			one.repository, tag)
	}
}
