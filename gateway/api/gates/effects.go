package gates

import (
	"context"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/proto"
)

// Change is a change of what verdicts depend on. What it leaves out stays.
type Change struct {
	Policy *proto.Policy
	// These are added, or replace those of the same name.
	Projects []*proto.Project
	Signers  []*proto.Signer
	Rulings  []*proto.Ruling
	// These have names and ids. A project takes its bans and exceptions with it.
	RemovedProjects, RemovedSigners, RemovedRulings []string
	// Visible says whether the images of a repository may be named. It is nil for operators.
	Visible func(repository string) bool
	// Urgent says that the change must not wait long for its preview.
	Urgent bool
}

// Effects is what a change does to pulls. A list that is cut short ends with a line that counts the rest.
type Effects struct {
	// Stopped has a line for each image in use that is served now, and would be refused on some platform.
	Stopped []string
	// Opened has a line for each image that is refused now on some platform, and would be served there.
	Opened []string
	// EndedBans has a line for each ban that goes with a project.
	EndedBans []string
	// Unjudged counts the other images on which the change may have an effect.
	Unjudged int
	// UnknownSigners has a sentence for each name in statements-by that the change leaves without a signer.
	UnknownSigners []string
}

// Warnings returns the effects for people.
func (e Effects) Warnings() []string {
	warnings := StopWarnings(e.Stopped)
	warnings = append(warnings, prefixed("this lets clients pull ", e.Opened)...)
	warnings = append(warnings, prefixed("this ends the ban ", e.EndedBans)...)
	warnings = append(warnings, e.UnknownSigners...)
	if e.Unjudged > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of the images could not be judged now: %s", e.Unjudged, seeReport))
	}
	return warnings
}

const seeReport = "'atoll gate report' lists what is refused"

func prefixed(prefix string, lines []string) (warnings []string) {
	for _, line := range lines {
		if !strings.HasPrefix(line, "and ") {
			line = prefix + line
		}
		warnings = append(warnings, line)
	}
	return warnings
}

// Previewer works out the effects of a change, and records nothing.
type Previewer interface {
	Preview(ctx context.Context, change Change) (Effects, error)
}

// VisibleTo returns Change.Visible for the caller of a route.
func VisibleTo(ctx context.Context, a *api.API) func(repository string) bool {
	if a.Operates(ctx) {
		return nil
	}
	return a.RepositoryFilter(ctx)
}

// Tell returns the warnings for a change that needs no confirmation. It does not fail, since nothing may keep an operator from banning
// an image or removing a signer. The previewer may be nil.
func Tell(ctx context.Context, a *api.API, previewer Previewer, change Change, dryRun bool) []string {
	if previewer == nil {
		return nil
	}
	change.Visible = VisibleTo(ctx, a)
	change.Urgent = !dryRun
	effects, err := previewer.Preview(ctx, change)
	if err != nil {
		return []string{"which images this stops or opens could not be worked out now: " + seeReport}
	}
	return effects.Warnings()
}
