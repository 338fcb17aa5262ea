package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/proto"
)

// maxSearched bounds the repositories in which a diagnosis looks for a tag to try.
const maxSearched = 10

// Diagnose tries each step of a copy at the other registry, on connections of its own, and copies nothing.
func (m *Mirrors) Diagnose(ctx context.Context, mirror *proto.Mirror) (*diagnosis.Diagnosis, error) {
	e, err := m.open(mirror)
	if err != nil {
		return nil, err
	}
	defer e.other.Close()
	trial, s := diagnosis.Begin(ctx, e.other, m.Passwords.Describe(mirror.GetUser(), mirror.GetPasswordFile()), m.Node), scope{mirror, m.isCached}
	var names []string
	trial.Step(ctx, "repositories", func(ctx context.Context) (_ string, err error) {
		if names, err = s.repositories(ctx, e.source, ""); err == nil && len(names) == 0 {
			err = errors.New("no repository at the source matches: check the patterns, and what the login may pull")
		}
		if _, faults := s.place(names); len(faults) > 0 {
			err = errors.New(faults[0])
		}
		return fmt.Sprintf("the mirror names %d: %s", len(names), strings.Join(names[:min(len(names), maxSearched)], ", ")), err
	})
	if mirror.GetPushes() && len(names) > 0 {
		trial.Push(ctx, s.atTarget(names[0]))
		if len(mirror.GetPlatforms()) > 0 {
			trial.Step(ctx, "platforms", func(context.Context) (string, error) {
				return "not tried: only a run shows whether the target accepts incomplete indexes, which many registries refuse", nil
			})
		}
		return trial.End(), nil
	}
	var repository, tag string
	trial.Step(ctx, "tags", func(ctx context.Context) (_ string, err error) {
		repository, tag, err = s.firstTag(ctx, e.source, names[:min(len(names), maxSearched)])
		return "the first that matches is " + repository + ":" + tag, err
	})
	trial.Pull(ctx, repository, tag)
	if platforms := transfer.Platforms(mirror.GetPlatforms()); len(platforms) > 0 {
		trial.Platforms(ctx, platforms)
	}
	if mirror.GetOnChange() {
		trial.Step(ctx, "events", func(ctx context.Context) (string, error) {
			cluster, _, err := e.feed.now(ctx)
			if cluster == notAtoll {
				err = errors.New(noEvents)
			}
			return "the source tells of each push", err
		})
	}
	return trial.End(), nil
}

// firstTag returns a tag of an image that the mirror would copy.
func (s scope) firstTag(ctx context.Context, source transfer.Source, names []string) (repository, tag string, err error) {
	for _, name := range names {
		tags, err := source.Tags(ctx, name)
		if err != nil && (!errors.Is(err, transfer.ErrMissing) || slices.Contains(s.mirror.GetRepositories(), name)) {
			return "", "", fmt.Errorf("list the tags of %s: %w", name, err)
		}
		if i := slices.IndexFunc(tags, s.hasTag); i >= 0 && tag == "" {
			// A signature's tag is tried only if there is no other.
			i = max(i, slices.IndexFunc(tags, func(t string) bool { return s.hasTag(t) && transfer.AttachedTo(t) == "" }))
			repository, tag = name, tags[i]
		}
	}
	if tag == "" {
		return "", "", fmt.Errorf("in the first %d repositories, %s", len(names), noMatch)
	}
	return repository, tag, nil
}
