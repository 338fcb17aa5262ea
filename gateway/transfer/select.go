package transfer

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// all is the pattern for all repositories.
const all = "**"

// pattern is REPOSITORIES[:TAGS][@DIGEST].
type pattern struct {
	repositories policy.Repositories
	tags, digest string
}

func parsePattern(text string) (p pattern, err error) {
	name, digest, hasDigest := strings.Cut(strings.TrimSpace(text), "@")
	name, tags, hasTags := strings.Cut(name, ":")
	p = pattern{tags: tags, digest: digest}
	p.repositories, err = policy.ParseRepositories(name)
	switch exact := !strings.Contains(name, "*"); {
	case err != nil:
		return p, fmt.Errorf("%q: %w", text, err)
	case exact && !reference.ValidRepository(name),
		hasTags && !reference.ValidTag(strings.ReplaceAll(tags, "*", "x")),
		hasDigest && (!isDigest(digest) || !exact || strings.Contains(tags, "*")):
		return p, fmt.Errorf("%q names no images: write them without the registry, like team/app, team/**, team/app:v1.* or team/app@sha256:HEX", text)
	}
	return p, nil
}

func matchesTag(glob, tag string) bool {
	matches, _ := path.Match(glob, tag) // it has nothing special but stars
	return matches || glob == ""
}

// mayMatch is false for a pattern that surely names nothing in these repositories.
func (p pattern) mayMatch(ctx context.Context, source Source, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		if has := p.repositories.Has(name); !has || p.tags == "" {
			return has
		}
		tags, err := source.Tags(ctx, name)
		return err != nil && !errors.Is(err, ErrMissing) || slices.ContainsFunc(tags, func(tag string) bool { return matchesTag(p.tags, tag) })
	})
}

// Select returns the selections for patterns like team/app, team/**, team/app:v1.* and team/app@DIGEST; for none, of all
// repositories. At the target their names begin with prefix. Only a star in a repository's name needs the source's catalog.
func Select(ctx context.Context, source Source, texts []string, prefix string) ([]Selection, error) {
	return selectWith(ctx, source, texts, prefix, func(_ string, matching []pattern) ([]pattern, error) { return matching, nil })
}

// SelectReached is Select for an export, where only a pattern that names a private project reaches into it. The findings are about the
// repositories that are left out.
func SelectReached(ctx context.Context, source Source, texts []string) (_ []Selection, leftOut []Finding, _ error) {
	selections, err := selectWith(ctx, source, texts, "", func(name string, matching []pattern) ([]pattern, error) {
		reaching := slices.DeleteFunc(slices.Clone(matching), func(p pattern) bool { return !p.repositories.Reaches(name, true) })
		if len(reaching) == len(matching) {
			return matching, nil
		}
		switch private, err := isPrivate(ctx, &patience{stop: func(error) {}}, source, name); {
		case errors.Is(err, ErrUntold), err == nil && !private:
			return matching, nil
		case err != nil:
			return nil, fmt.Errorf("ask whether %s is private: %w", name, err)
		case len(reaching) == 0:
			leftOut = append(leftOut, Finding{Excluded, name, leftOutAsPrivate(name)})
		}
		return reaching, nil
	})
	return selections, leftOut, err
}

// selectWith has narrow choose among the patterns that match each repository.
func selectWith(ctx context.Context, source Source, texts []string, prefix string, narrow func(string, []pattern) ([]pattern, error)) ([]Selection, error) {
	if prefix != "" {
		if prefix = strings.TrimSuffix(prefix, "/") + "/"; !reference.ValidRepository(prefix + "x") {
			return nil, fmt.Errorf("no repository can begin with %q: give a prefix like old/", prefix)
		}
	}
	if len(texts) == 0 {
		texts = []string{all}
	}
	var patterns []pattern
	var names []string
	for _, text := range texts {
		p, err := parsePattern(text)
		if err != nil {
			return nil, err
		}
		patterns, names = append(patterns, p), append(names, p.repositories.Only())
	}
	if slices.Contains(names, "") {
		listed, err := source.Repositories(ctx)
		if err != nil {
			return nil, fmt.Errorf("list repositories: %w", err)
		}
		names = append(names, listed...)
	}
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
	for i, p := range patterns {
		if texts[i] != all && strings.Contains(texts[i], "*") && !p.mayMatch(ctx, source, names) {
			return nil, fmt.Errorf("no image matches %q: check the pattern, and what your login may pull", texts[i])
		}
	}
	var selections []Selection
	for _, name := range names {
		matching, err := narrow(name, slices.DeleteFunc(slices.Clone(patterns), func(p pattern) bool { return !p.repositories.Has(name) }))
		if err != nil {
			return nil, err
		}
		if len(matching) > 0 {
			selections = append(selections, selection(name, prefix+name, matching))
		}
	}
	return selections, nil
}

func selection(from, to string, patterns []pattern) Selection {
	s := Selection{From: from, To: to}
	var globs []string
	for _, p := range patterns {
		named := p.repositories.Only() != ""
		s.Named = s.Named || named
		switch {
		case p.digest != "":
			s.Images = append(s.Images, Image{p.digest, p.tags})
		case p.tags == "":
			globs = append(globs, "")
		case named && !strings.Contains(p.tags, "*"):
			s.Images = append(s.Images, Image{p.tags, p.tags})
		default:
			globs = append(globs, p.tags)
		}
	}
	if whole := slices.Contains(globs, "") && len(s.Images) == 0; !whole && len(globs) > 0 {
		s.Tags = func(tag string) bool {
			return slices.ContainsFunc(globs, func(glob string) bool { return matchesTag(glob, tag) })
		}
	}
	return s
}
