package mirror

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Bounds of a mirror's settings.
const (
	minEvery, maxEvery = 10 * time.Second, 30 * 24 * time.Hour
	maxPatterns        = 200
)

var (
	validName       = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)
	validTagPattern = regexp.MustCompile(`^[\w.*?-]{1,128}$`)
)

// Check says what is wrong with a mirror's settings, and writes its URL in the usual way. It connects to nothing.
func (m *Mirrors) Check(mirror *proto.Mirror) error {
	switch every := Every(mirror); {
	case !validName.MatchString(mirror.GetName()):
		return errors.New("a mirror's name has up to 64 lower-case letters, digits, '.', '_' and '-', and begins with a letter or digit")
	case len(mirror.GetRepositories()) == 0 || slices.Contains(mirror.GetRepositories(), ""):
		return errors.New("name the repositories to copy: like team/app or team/**, or ** for all")
	case len(mirror.GetRepositories())+len(mirror.GetTags()) > maxPatterns:
		return fmt.Errorf("a mirror has at most %d names and patterns: add a second one", maxPatterns)
	case every < minEvery || every > maxEvery:
		return fmt.Errorf("a mirror can't run every %s: give a time from %s to %s", every, minEvery, policy.FormatAge(maxEvery))
	case mirror.GetPushes() && mirror.GetMinAge() != nil:
		return errors.New("a minimum age is for a mirror that copies from another registry: leave it out")
	case !reference.ValidRepository(mirror.GetPrefix() + "a"):
		return fmt.Errorf("no repository can begin with the prefix %q: give one like west/", mirror.GetPrefix())
	}
	for _, pattern := range mirror.GetRepositories() {
		if _, err := policy.ParseRepositories(pattern); err != nil {
			return err
		}
		if !strings.Contains(pattern, "*") && !reference.ValidRepository(pattern) {
			return fmt.Errorf("%q is no repository: give a name like team/app", pattern)
		}
	}
	for _, pattern := range mirror.GetTags() {
		if !validTagPattern.MatchString(pattern) {
			return fmt.Errorf("%q is no pattern of tags: write letters, digits, '.', '_' and '-', with * and ?, as in v*", pattern)
		}
	}
	client, err := m.clientOf(mirror)
	if err == nil {
		mirror.Url = client.URL()
	}
	return err
}

// isCached reports whether one of this cluster's repositories belongs to an upstream.
func (m *Mirrors) isCached(repository string) bool {
	return m.Store.LocalPolicy().Cached(repository)
}

// scope is what a mirror copies. Its methods take and return names as the source has them.
type scope struct {
	mirror   *proto.Mirror
	isCached func(repository string) bool
}

func (s scope) atTarget(repository string) string { return TargetName(s.mirror, repository) }

// hasRepository leaves out this cluster's cached repositories, which are neither whole nor its own.
func (s scope) hasRepository(name string) bool {
	here := s.atTarget(name)
	if s.mirror.GetPushes() {
		here = name
	}
	return reference.ValidRepository(name) && !s.isCached(here) && slices.ContainsFunc(s.mirror.GetRepositories(), func(pattern string) bool {
		repositories, err := policy.ParseRepositories(pattern)
		return err == nil && repositories.Has(name)
	})
}

// hasTag reports whether the mirror names a tag. What is attached to an image comes with it in any case.
func (s scope) hasTag(tag string) bool {
	return reference.ValidTag(tag) && slices.ContainsFunc(s.mirror.GetTags(), func(pattern string) bool {
		matches, _ := path.Match(pattern, tag) // see validTagPattern
		return matches
	})
}

// repositories returns those that an end may have below a prefix, in order. Only patterns take its catalog.
func (s scope) repositories(ctx context.Context, at transfer.Source, prefix string) ([]string, error) {
	names := slices.Clone(s.mirror.GetRepositories())
	if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "*") }) {
		catalog, err := at.Repositories(ctx)
		if err != nil {
			return nil, err
		}
		for _, name := range catalog {
			if name, below := strings.CutPrefix(name, prefix); below {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !s.hasRepository(name) }), nil
}
