package contents

import (
	"context"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
)

const (
	// shortestDigest is how many characters of a digest are looked for: fewer have too many.
	shortestDigest = 6
	// repositoriesLooked is in how many repositories a tag is looked for whose repository is named in part.
	repositoriesLooked = 20
	// maxSearchLooks is how many tags, manifests and links a search looks at. A base layer, or the tag latest, may be in all repositories.
	maxSearchLooks = 10_000
	// shortestPart is how many characters are looked for inside tags.
	shortestPart = 3
	// looksInside is how many names of tags are looked into where a search names a repository or a project, and looksAnywhere where not.
	looksInside   = 250_000
	looksAnywhere = 20_000
)

// Found is what a search finds. Each list has at most as many entries as were asked for.
type Found struct {
	Text         string     `json:"text" doc:"What was looked for: the text without what surrounds an image's name in commands and addresses."`
	Repositories []string   `json:"repositories" doc:"Repositories whose name or description contains the text."`
	More         bool       `json:"more" doc:"There are more repositories: list them with text."`
	Tags         []FoundTag `json:"tags" doc:"Tags that begin with the text, and then those that contain it; for REPOSITORY:TEXT, those there and in repositories whose name has the first part in it."`
	CutShort     bool       `json:"cut_short,omitempty" doc:"There were too many tags to look inside all of them: name a project or a repository."`
	Images       []FoundID  `json:"images" doc:"For the beginning of a digest, images that have it, or whose config (docker calls it the image's id) or layer has it; for REPOSITORY@TEXT, images there whose own digest begins so."`
	Warnings     []string   `json:"warnings,omitempty" doc:"They name an unknown host that was dropped from the text."`
}

// FoundTag is a tag that a search found.
type FoundTag struct {
	Repository string `json:"repository"`
	Tag        string `json:"tag"`
}

// FoundID is an image that a search found.
type FoundID struct {
	Repository string `json:"repository"`
	Digest     string `json:"digest"`
	Blob       string `json:"blob,omitempty" doc:"The config or layer that was found in it."`
}

// SearchInput is the input of Search.
type SearchInput struct {
	Text  string `query:"text" required:"true" minLength:"1" maxLength:"512" doc:"What to look for: a part of a repository's name, REPOSITORY:TAG, REPOSITORY@DIGEST, or the beginning of a tag or digest."`
	Limit int    `query:"limit" minimum:"1" maximum:"100" default:"20" doc:"How many entries each list has at most."`

	Project  string `query:"project" maxLength:"255" doc:"Look only in the repositories whose names have this first element."`
	TagsOnly bool   `query:"tags-only" doc:"Find only tags and images, and leave the list of repositories empty."`
}

func (c *Contents) search(ctx context.Context, in *SearchInput) (*Found, error) {
	name, err := c.api.ResolveName(ctx, c.store, searched(in.Text), reference.ToLook)
	if err != nil {
		return nil, err
	}
	text := name.Name
	s := searcher{Contents: c, found: &Found{Text: text, Repositories: []string{}, Tags: []FoundTag{}, Images: []FoundID{}}, limit: in.Limit}
	s.found.Warnings = name.Warnings
	if s.among, err = c.readableNames(ctx, in.Project); err != nil {
		return nil, err
	}
	if !in.TagsOnly {
		page, err := c.store.FindRepositories(ctx, metadata.RepositoryQuery{Among: s.among, Text: text, Limit: in.Limit})
		if err != nil {
			return nil, err
		}
		s.found.Repositories, s.found.More = page.Names, page.Next != ""
	}
	if repository, digest, cut := strings.Cut(text, "@"); cut {
		return s.found, s.findInRepository(ctx, repository, digest)
	}
	looks := looksAnywhere
	if in.Project != "" {
		looks = looksInside
	}
	if err := s.findTagsAnywhere(ctx, text, looks); err != nil { // also for what looks like a digest: commits are tags
		return nil, err
	}
	if digest := digestPrefix(text); digest != "" {
		return s.found, s.findByDigest(ctx, "", digest)
	}
	if repository, tag, cut := strings.Cut(text, ":"); cut {
		return s.found, s.findTags(ctx, repository, tag)
	}
	return s.found, nil
}

// searcher fills one answer.
type searcher struct {
	*Contents
	found *Found
	// among are the repositories to look in, sorted.
	among []string
	limit int
}

func (s searcher) looksIn(repository string) bool {
	_, found := slices.BinarySearch(s.among, repository)
	return found
}

// digestPrefix returns how a digest begins that a text is the beginning of, with or without its algorithm; empty if it is none.
func digestPrefix(text string) string {
	algorithm, encoded, named := strings.Cut(strings.ToLower(text), ":")
	if !named && len(text) >= shortestDigest {
		algorithm, encoded = "sha256", algorithm
	}
	if algorithm != "sha256" && algorithm != "sha512" || encoded == "" || strings.Trim(encoded, "0123456789abcdef") != "" {
		return ""
	}
	return algorithm + ":" + encoded
}

func (s searcher) findTagsAnywhere(ctx context.Context, text string, looks int) error {
	if reference.ValidTag(text) {
		matches, err := s.store.FindTag(ctx, text, s.looksIn, maxSearchLooks, s.limit)
		if err != nil {
			return err
		}
		s.addTags(matches)
	}
	return s.findInsideTags(ctx, s.among, text, looks)
}

func (s searcher) addTags(matches []metadata.TagMatch) {
	for _, match := range matches {
		if len(s.found.Tags) < s.limit && !slices.Contains(s.found.Tags, FoundTag(match)) {
			s.found.Tags = append(s.found.Tags, FoundTag(match))
		}
	}
}

// findInsideTags adds the tags that have a text anywhere in them.
func (s searcher) findInsideTags(ctx context.Context, repositories []string, text string, looks int) error {
	if len(text) < shortestPart || !reference.ValidTag("x"+text) || len(s.found.Tags) == s.limit {
		return nil
	}
	matches, cutShort, err := s.store.FindInTags(ctx, repositories, text, looks, s.limit)
	s.addTags(matches)
	s.found.CutShort = cutShort
	return err
}

// findTags finds tags in the repository of a name, then in those below it, such as a project's, and then in others whose names are alike.
func (s searcher) findTags(ctx context.Context, repository, tag string) error {
	if tag != "" && !reference.ValidTag("x"+tag) {
		return nil
	}
	own := namesIn(s.among, repository)
	alike := slices.DeleteFunc(slices.Clone(namesWith(s.among, repository)), func(name string) bool {
		return name == repository || strings.HasPrefix(name, repository+"/")
	})
	alike = slices.Concat(own, alike[:min(len(alike), repositoriesLooked)])
	for _, name := range alike[:min(len(alike), repositoriesLooked)] {
		tags, err := s.store.TagsFrom(ctx, name, tag, s.limit-len(s.found.Tags))
		if err != nil {
			return err
		}
		for _, tag := range tags {
			s.found.Tags = append(s.found.Tags, FoundTag{name, tag})
		}
	}
	return s.findInsideTags(ctx, alike, tag, looksInside)
}

func (s searcher) findInRepository(ctx context.Context, repository, text string) error {
	repository, _, _ = strings.Cut(repository, ":") // a tag beside the digest says nothing more
	digest := digestPrefix(text)
	if digest == "" {
		return nil
	}
	if s.looksIn(repository) {
		digests, err := s.store.ManifestsFrom(ctx, repository, digest, s.limit)
		for _, digest := range digests {
			s.found.Images = append(s.found.Images, FoundID{Repository: repository, Digest: digest})
		}
		if err != nil || len(digests) > 0 {
			return err
		}
	}
	return s.findByDigest(ctx, repository, digest)
}

// findByDigest looks in the repositories that have a part in their name.
func (s searcher) findByDigest(ctx context.Context, part, digest string) error {
	matches, err := s.store.FindDigest(ctx, digest, func(repository string) bool { return strings.Contains(repository, part) && s.looksIn(repository) }, maxSearchLooks, s.limit)
	for _, match := range matches {
		s.found.Images = append(s.found.Images, FoundID{match.Repository, match.Manifest, match.Blob})
	}
	return err
}
