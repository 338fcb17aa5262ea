// Package sighting follows the tags of other registries: it holds back young images, and notices withdrawn ones. Caches and mirrors
// both use it. DESIGN.md has the design.
package sighting

import (
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// soon is how long after its minimum age a withdrawal may mean a hijack, and how long the status shows that.
	soon = 7 * 24 * time.Hour
	// maxExempt bounds the patterns that each pull may compare.
	maxExempt = 64
)

// OfUpstream returns the source of an upstream's sightings, which is also its account.
func OfUpstream(upstream *proto.Upstream) string { return "upstream:" + upstream.GetName() }

// OfMirror is OfUpstream for a mirror.
func OfMirror(mirror *proto.Mirror) string { return "mirror:" + mirror.GetName() }

// Rule is what the settings of a source mean for one repository.
type Rule struct {
	MinAge time.Duration
	// Holds says that younger images are held back.
	Holds bool
	// quiet says that withdrawals are expected, and no problem.
	quiet bool
}

// RuleOf returns the rule for a repository by its name at the source.
func RuleOf(setting *proto.MinAge, remote string) Rule {
	for _, pattern := range setting.GetExempt() {
		if exempt, err := policy.ParseRepositories(pattern); err == nil && exempt.Has(remote) {
			return Rule{quiet: true}
		}
	}
	return Rule{MinAge: time.Duration(setting.GetMs()) * time.Millisecond, Holds: setting.GetMs() > 0 && !setting.GetReport()}
}

// RuleFor returns the rule for a record, and whether its upstream or mirror still exists.
func RuleFor(store *metadata.Store, seen *proto.Sighting) (_ Rule, exists bool) {
	if name, isUpstream := strings.CutPrefix(seen.GetSource(), OfUpstream(nil)); isUpstream {
		upstream := store.LocalUpstream(name)
		return RuleOf(upstream.GetMinAge(), seen.GetRemote()), upstream != nil
	}
	for _, mirror := range store.LocalMirrors() {
		if OfMirror(mirror) == seen.GetSource() {
			rule := RuleOf(mirror.GetMinAge(), seen.GetRemote())
			rule.quiet = rule.quiet || mirror.GetDeletes() && rule.MinAge == 0
			return rule, true
		}
	}
	return Rule{}, false
}

// LongestAge returns the longest minimum age of all upstreams and mirrors.
func LongestAge(store *metadata.Store) time.Duration {
	var ms int64
	for _, upstream := range store.LocalUpstreams() {
		ms = max(ms, upstream.GetMinAge().GetMs())
	}
	for _, mirror := range store.LocalMirrors() {
		ms = max(ms, mirror.GetMinAge().GetMs())
	}
	return time.Duration(ms) * time.Millisecond
}

// Check says what is wrong with a setting, which may be nil.
func Check(setting *proto.MinAge) error {
	if len(setting.GetExempt()) > maxExempt {
		return fmt.Errorf("min-age-exempt: give at most %d names, or patterns like library/*", maxExempt)
	}
	for _, pattern := range setting.GetExempt() {
		if _, err := policy.ParseRepositories(pattern); err != nil || !reference.ValidRepository(strings.ReplaceAll(pattern, "*", "x")) {
			return fmt.Errorf("min-age-exempt: %.100q is no repository or pattern: give names as the other registry has them, like library/*", pattern)
		}
	}
	return nil
}

// Due returns when an image is old enough.
func (r Rule) Due(image *proto.Sighting) time.Time {
	return time.UnixMilli(image.GetSeenUnixMs()).Add(r.MinAge)
}

// IsRipe reports whether an image may be taken, if its source confirms it.
func (r Rule) IsRipe(image *proto.Sighting, rulings *gate.Rulings, now time.Time) bool {
	isOld := image.GetServed() || image.GetSeenUnixMs() != 0 && !now.Before(r.Due(image))
	mayHaveGoneYoung := r.wentYoung(image) || r.WentSoon(image) && !image.GetServed() // It may have been noticed late.
	return !r.Holds || isOld && !mayHaveGoneYoung || rulings.Releases(image, now)
}

// WentSoon reports whether an image was withdrawn soon after it appeared.
func (r Rule) WentSoon(image *proto.Sighting) bool { return wentBefore(image, r.Due(image).Add(soon)) }

func (r Rule) wentYoung(image *proto.Sighting) bool { return wentBefore(image, r.Due(image)) }

func wentBefore(image *proto.Sighting, end time.Time) bool {
	return isWithdrawn(image) && image.GetWithdrawnUnixMs() < end.UnixMilli()
}

func isWithdrawn(image *proto.Sighting) bool { return image.GetWithdrawnUnixMs() != 0 }

// HeldError refuses an image that is too young, or was withdrawn.
type HeldError struct{ sentence string }

func (e HeldError) Error() string { return e.sentence }

func (r Rule) refuse(image *proto.Sighting, now time.Time) error {
	name := image.GetRepository() + "@" + image.GetReference()
	if isWithdrawn(image) {
		return HeldError{fmt.Sprintf("%s is held back, since %s has withdrawn it: use another image", name, spell(image.GetSource()))}
	}
	left := max(r.Due(image).Sub(now).Round(time.Second), time.Second)
	return HeldError{fmt.Sprintf("%s is held back for another %s, since %s has a minimum age of %s: wait, use an older image, "+
		"or have an operator release it with 'atoll gate except'", name, left, spell(image.GetSource()), policy.FormatAge(r.MinAge))}
}

// spell returns a source for people.
func spell(source string) string { return strings.Replace(source, ":", " ", 1) }
