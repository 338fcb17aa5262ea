package harbor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata/policy"
)

// compareGates checks what the settings of gates don't show: that the gates can admit images, and which ones they refuse.
func (k *comparer) compareGates(ctx context.Context) error {
	list, err := cli.Do(ctx, k.cluster.Data, gates.ListGates, api.None{})
	if err != nil {
		return err
	}
	blocked := map[string]bool{}
	for _, gate := range list.Gates {
		if gate.Obstacle != "" && gate.Mode == "enforce" && inside(k.wanted.file.Projects)(gate.Project) {
			blocked[gate.Project] = true
			k.differ(kindGate, gate.Name, "give it what it lacks, with 'atoll security signer add' or 'atoll security advisories load'", "it can admit no image: %s", gate.Obstacle)
		}
	}
	for _, project := range sortedKeys(k.wanted.unexcepted) {
		lacking := slices.DeleteFunc(k.wanted.unexcepted[project], func(id string) bool { return isExcepted(list.Exceptions, project, id) })
		if len(lacking) > 0 {
			k.differ(kindGate, "project "+project, "add them with 'atoll gate except'", "it lacks exceptions for %s", strings.Join(lacking, ", "))
		}
	}
	for _, exception := range list.Exceptions {
		if exception.Reason != byProjectList && exception.Reason != bySystemList {
			k.note("exception "+exception.ID, "this was made in atoll, for %s: %s", exception.Repositories, exception.Reason)
		}
	}
	return k.findRefused(ctx, blocked)
}

func isExcepted(exceptions []gates.Ruling, project, vulnerability string) bool {
	return slices.ContainsFunc(exceptions, func(e gates.Ruling) bool {
		return e.Vulnerability == vulnerability && e.Digest == "" && e.Package == "" && (e.Repositories == "**" || e.Repositories == project+"/**")
	})
}

// findRefused names the images that Harbor serves and a gate does not. Equal settings can do that, since the scanners differ and
// Harbor verifies no signature.
func (k *comparer) findRefused(ctx context.Context, blocked map[string]bool) error {
	all, err := k.images.catalog()
	if err != nil {
		return err
	}
	for page := (gates.ReportGatesInput{}); ; {
		report, err := cli.Do(ctx, k.cluster.Data, gates.ReportGates, page)
		if err != nil {
			return err
		}
		for _, image := range report.Images {
			if image.State == "would_refuse" || blocked[policy.ProjectName(image.Repository)] || !inside(all.repositories)(image.Repository) {
				continue
			}
			switch _, err := k.images.Source.Resolve(ctx, image.Repository, image.Digest); {
			case err == nil:
				k.addRefused(image)
			case !isRefusedByCheck(err) && !errors.Is(err, transfer.ErrMissing):
				return err
			}
		}
		if page.After = report.Next; page.After == "" {
			return nil
		}
	}
}

// inUseFor is how long an image counts as in use after a pull.
const inUseFor = 30 * 24 * time.Hour

func (k *comparer) addRefused(image gates.RefusedImage) {
	about := item{brief.Join(image.Tags, maxNamed, ","), image.Digest}.in(image.Repository)
	text := "Harbor serves it, and atoll does not: " + strings.Join(image.Reasons, "; ")
	if image.State != "banned" && image.LastPulled != nil && time.Since(*image.LastPulled) < inUseFor {
		k.differ(kindGate, about, "it is in use, so do what the gate asks, or run 'atoll gate except'", "%s", text)
	} else {
		k.note(about, "%s", text)
	}
}
