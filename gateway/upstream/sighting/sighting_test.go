package sighting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

const day = 24 * time.Hour

// hub is a source whose images have letters for digests.
type hub struct {
	// names has the digest of each tag and digest.
	names map[string]string
	// outage is the answer to everything while it is set.
	outage error
	// listsInOutage says that the list of tags works all the same.
	listsInOutage bool
}

func (h *hub) Resolve(_ context.Context, reference string) (string, error) {
	if digest := h.names[reference]; h.outage == nil && h.names[digest] != "" {
		return digest, nil
	}
	return "", cmp.Or(h.outage, ErrGone)
}

func (h *hub) Read(_ context.Context, digest string) (*proto.Manifest, error) {
	return &proto.Manifest{Digest: digest}, h.outage
}

func (h *hub) FirstTags(context.Context) (tags []string, _ error) {
	if h.outage != nil && !h.listsInOutage {
		return nil, h.outage
	}
	for name, digest := range h.names {
		if !isDigest(name) && h.names[digest] != "" {
			tags = append(tags, name)
		}
	}
	return tags, nil
}

func (h *hub) At(*proto.Sighting) Registry { return h }

// scene is a repository with a minimum age of three days.
type scene struct {
	Repository
	hub
	t *testing.T
}

func newScene(t *testing.T, finalLevel uint32) *scene {
	s := &scene{t: t, names: map[string]string{}}
	store, _ := membertest.OpenStore(t)
	s.must(store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	membertest.Raise(t, store, finalLevel)
	upstream := &proto.Upstream{Name: "hub", MinAge: &proto.MinAge{Ms: 3 * day.Milliseconds()}}
	s.must(store.PutUpstream(t.Context(), upstream))
	s.Repository = Repository{Rule: RuleOf(upstream.GetMinAge(), "app"), Store: store, From: &s.hub, Name: "hub/app", Remote: "app", Source: "upstream:hub"}
	return s
}

func (s *scene) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

// named returns a tag as it is, and the digest for a capital letter.
func named(word string) string {
	if word == strings.ToUpper(word) {
		return "sha256:" + word
	}
	return word
}

// pull returns the letter of an image, or why there is none.
func (s *scene) pull(reference string) string {
	choice, err := Choice{Digest: reference}, error(nil)
	if isDigest(reference) {
		err = s.TakeDigest(s.t.Context(), &proto.Manifest{Digest: reference})
	} else {
		choice, err = s.Take(s.t.Context(), reference)
	}
	if _, isHeld := errors.AsType[HeldError](err); isHeld {
		return "held"
	} else if err != nil {
		return "fails"
	}
	return strings.TrimPrefix(choice.Digest, "sha256:")
}

// take does a step, and returns what it has seen.
func (s *scene) take(words []string) any {
	ctx := s.t.Context()
	switch words[0] {
	case "push":
		s.names[words[1]], s.names[named(words[2])] = named(words[2]), named(words[2])
		s.must(s.Review(ctx, words[1:2], nil))
	case "delete":
		delete(s.names, named(words[1]))
	case "restore":
		s.names[named(words[1])] = named(words[1])
	case "wait":
		age, err := policy.ParseAge(words[1])
		s.must(err)
		<-time.After(age)
	case "source":
		s.outage = map[string]error{"down": io.EOF, "empty": ErrGone, "lists": ErrGone}[words[1]]
		s.listsInOutage = words[1] == "lists"
	case "move": // Nobody looks.
		s.names[words[1]] = named(words[2])
	case "report":
		s.Holds = false
	case "review":
		if s.Review(ctx, words[1:], nil) != nil {
			return "fails"
		}
	case "ban", "except":
		ruling := &proto.Ruling{Id: words[0], Ban: words[0] == "ban", Repositories: "**", Digest: named(words[1]), Reason: "test", UntilUnixMs: math.MaxInt64}
		s.must(s.Store.PutRuling(ctx, ruling))
	case "pull":
		return s.pull(named(words[1]))
	case "listed":
		return s.Offers(words[1])
	case "suspects":
		status, err := ReadStatus(s.Store)
		s.must(err)
		return status.Suspects
	case "problems":
		status, err := ReadStatus(s.Store)
		s.must(err)
		return len(status.Problems)
	case "events":
		changes, err := s.Store.Trail(ctx, metadata.TrailQuery{Repository: s.Name, Limit: 10})
		s.must(err)
		return len(changes)
	case "records":
		s.must(Forget(ctx, s.Store))
		all, err := s.Store.LocalSightings(ctx, "")
		s.must(err)
		return len(all)
	default:
		s.t.Fatalf("%q is no step", words)
	}
	return ""
}

func TestStories(t *testing.T) {
	const ripe = "push v1 A; wait 3d; pull v1 = A; "
	var hourly strings.Builder
	for hour := range 73 {
		fmt.Fprintf(&hourly, "push v1 H%d; wait 1h; ", hour)
	}
	for name, story := range map[string]string{
		"a new tag waits":                    "push v1 A; wait 71h; pull v1 = held; pull A = held; listed v1 = false; wait 1h; listed v1 = true; pull v1 = A",
		"a digest waits":                     "pull A = held; wait 3d; pull A = A",
		"a second name waits too":            ripe + "push v2 A; pull v2 = held; listed v2 = false; pull A = A; wait 3d; pull v2 = A",
		"a move to a known digest waits":     ripe + "push v2 X; wait 3d; pull v2 = X; push v1 X; pull v1 = A; wait 3d; pull v1 = X",
		"an exception releases a move":       ripe + "push v2 A; except A; pull v2 = A",
		"an update arrives":                  ripe + "push v1 B; pull v1 = A; wait 3d; pull v1 = B; suspects = 0",
		"a daily tag advances":               ripe + "push v1 B; wait 1d; push v1 C; wait 1d; push v1 D; wait 1d; pull v1 = B; wait 1d; pull v1 = C",
		"an hourly tag advances":             hourly.String() + "pull v1 = H1",
		"an exception releases":              ripe + "push v1 B; except B; pull v1 = B",
		"a banned one is skipped":            ripe + "push v1 B; ban B; wait 3d; pull v1 = A",
		"an outage releases nothing":         ripe + "push v1 B; source down; wait 3d; pull v1 = fails; source up; pull v1 = B",
		"404 for all withdraws nothing":      ripe + "push v1 B; push v1 C; source empty; review v1 = fails; wait 3d; source up; pull B = B; events = 0",
		"nor does 404 for listed tags":       ripe + "source lists; pull v1 = fails; events = 0",
		"the tag moves back":                 ripe + "push v1 X; push v1 A; wait 4d; pull v1 = A; pull X = held; events = 0",
		"the tag moves back unseen":          ripe + "push v1 X; move v1 A; wait 4d; pull X = held",
		"the tag is deleted":                 "push v2 X; delete v2; review v2; wait 4d; pull X = held",
		"the tag is deleted unseen":          "push v2 X; push v2 Y; delete v2; wait 4d; pull X = held; pull Y = held",
		"the digest is deleted":              ripe + "push v1 X; wait 1d; push v1 B; delete X; wait 2d; pull v1 = A; wait 1d; pull v1 = B",
		"a second attempt waits anew":        ripe + "push v1 X; push v1 A; wait 4d; push v1 X; pull v1 = A",
		"another tag still has it":           ripe + "push v2 A; delete v1; review v1; events = 0",
		"a tag moves forward":                ripe + "delete A; push v1 B; review v1; events = 0; suspects = 0",
		"a nightly tag expires":              ripe + "wait 1d; delete A; review v1; events = 1; suspects = 1; problems = 0; ban A; suspects = 0",
		"a late withdrawal":                  ripe + "wait 30d; delete A; review v1; events = 1; suspects = 0",
		"each withdrawal is announced":       ripe + "delete A; review v1; review v1; push v1 A; suspects = 0; delete A; review v1; events = 2",
		"also of a young image":              "report; push v1 A; pull v1 = A; delete v1; review v1; push v1 A; delete v1; review v1; events = 2",
		"all that waited is taken back":      "push v2 X; push v2 Y; delete v2; review v2; wait 4d; pull X = held",
		"and returns with the tag":           "push v2 X; push v2 Y; delete v2; review v2; wait 1d; push v2 Y; pull X = held; wait 3d; pull X = X",
		"an old digest stays":                "push v1 A; wait 30d; delete v1; review v1; pull A = A",
		"a digest comes back":                "pull A = held; wait 3d; pull A = A; review; suspects = 1; restore A; review; suspects = 0",
		"an earlier exception hides nothing": "push v1 X; except X; pull v1 = X; wait 1h; delete v1; review v1; problems = 1; pull X = held",
		"a move back to a young image waits": ripe + "push v1 X; push v1 B; wait 3d; pull v1 = B; push v1 X; pull v1 = A",
		"a served tag returns at once":       ripe + "delete v1; review v1; push v1 A; pull v1 = A",
		"records expire":                     ripe + "records = 2; wait 91d; records = 0",
	} {
		t.Run(name, func(t *testing.T) { play(t, metadata.NewestLevel, story) })
	}
}

func play(t *testing.T, level uint32, story string) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, level)
		for i, step := range strings.Split(story, "; ") {
			action, want, _ := strings.Cut(step, " = ")
			if got := fmt.Sprint(s.take(strings.Fields(action))); got != want {
				t.Fatalf("step %d, %s: got %s", i+1, step, got)
			}
		}
	})
}
