package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/proto"
)

const (
	// stripAll leaves only the last element of a name.
	stripAll = -1
	// maxStrip is how many slashes the longest name can have.
	maxStrip = 127
	// maxRivalsListed bounds the names in one fault.
	maxRivalsListed = 4
)

// ParseStrip reads how many leading elements a mirror takes off names: a number, or "all". An empty text is 0.
func ParseStrip(text string) (int32, error) {
	switch text {
	case "":
		return 0, nil
	case "all":
		return stripAll, nil
	}
	count, err := strconv.ParseInt(text, 10, 32)
	if err != nil || count < 0 || count > maxStrip {
		return 0, fmt.Errorf("a mirror can't strip %.40q elements of a name: give a number from 0 to %d, or all to leave only the last", text, maxStrip)
	}
	return int32(count), nil
}

// FormatStrip undoes ParseStrip.
func FormatStrip(strip int32) string {
	switch strip {
	case 0:
		return ""
	case stripAll:
		return "all"
	}
	return fmt.Sprint(strip)
}

// TargetName returns what a name at a mirror's source is at its target. The last element always stays.
func TargetName(mirror *proto.Mirror, name string) string {
	elements := strings.Split(name, "/")
	stripped := len(elements) - 1
	if mirror.GetStrip() >= 0 {
		stripped = min(stripped, int(mirror.GetStrip()))
	}
	return mirror.GetPrefix() + strings.Join(elements[stripped:], "/")
}

// LocalName returns what this cluster calls a repository of the mirror's other registry; empty if the mirror does not copy it, or has
// stripped its name on the way there.
func LocalName(mirror *proto.Mirror, name string) string {
	copied := scope{mirror: mirror, isCached: func(string) bool { return false }}
	if !mirror.GetPushes() && copied.hasRepository(name) {
		return TargetName(mirror, name)
	}
	if own := strings.TrimPrefix(name, mirror.GetPrefix()); mirror.GetPushes() && copied.hasRepository(own) && TargetName(mirror, own) == name {
		return own
	}
	return ""
}

// place returns those of the source's repositories that get a name of their own at the target, in order, and faults for the others.
func (s scope) place(names []string) (placed, faults []string) {
	sources := map[string][]string{}
	for _, name := range names {
		if strip := int(s.mirror.GetStrip()); strings.Count(name, "/") < strip {
			faults = append(faults, clip(fmt.Sprintf("%s is not copied, since strip %d leaves nothing of its name: strip less, or name fewer repositories", name, strip)))
			continue
		}
		target := s.atTarget(name)
		sources[target] = append(sources[target], name)
	}
	for _, target := range slices.Sorted(maps.Keys(sources)) {
		rivals := sources[target]
		if len(rivals) == 1 {
			placed = append(placed, rivals[0])
			continue
		}
		faults = append(faults, clip(fmt.Sprintf("%s would share the name %s, so nothing is copied or deleted there: strip less, or name fewer repositories",
			brief.Join(rivals, maxRivalsListed, ", "), target)))
	}
	slices.Sort(placed)
	return placed, faults
}

// checkPlace fails unless a repository has a name of its own at the target. It asks the source, where a rival may be new.
func (s scope) checkPlace(ctx context.Context, source transfer.Source, repository string) error {
	if s.mirror.GetStrip() == 0 {
		return nil
	}
	names, err := s.repositories(ctx, source, "")
	if err != nil {
		return fmt.Errorf("list the source's repositories: %w", err)
	}
	rivals := slices.DeleteFunc(names, func(name string) bool { return name == repository || s.atTarget(name) != s.atTarget(repository) })
	placed, faults := s.place(append(rivals, repository))
	if !slices.Contains(placed, repository) {
		return errors.New(strings.Join(faults, "; "))
	}
	return nil
}
