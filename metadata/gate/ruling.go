package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// MaxRulings bounds the bans of operators, and likewise their exceptions, and each of these for all projects together: every node
	// has them in memory.
	MaxRulings = 2000
	// MaxProjectRulings bounds those of one project.
	MaxProjectRulings = 100
)

// Rulings are all bans and exceptions of a cluster, prepared for fast decisions. They never change, so goroutines can share them.
type Rulings struct {
	all  []*proto.Ruling
	byID map[string]*proto.Ruling
	// byDigest has those for all manifests under the empty digest.
	byDigest map[string][]scoped
	// byLayer has the bans of derived images, under the first layer of each of their sets.
	byLayer map[string][]scoped
	// lastException is the one that was made last.
	lastException *proto.Ruling
	hasBans       bool
}

type scoped struct {
	*proto.Ruling
	scope policy.Repositories
}

// NewRulings prepares rulings. The caller must not change them afterwards.
func NewRulings(all []*proto.Ruling) *Rulings {
	r := &Rulings{all: all, byID: map[string]*proto.Ruling{}, byDigest: map[string][]scoped{}, byLayer: map[string][]scoped{}}
	for _, ruling := range all {
		scope, err := policy.ParseRepositories(ruling.GetRepositories())
		if err != nil { // The state machine lets no such ruling in.
			continue
		}
		r.byID[ruling.GetId()] = ruling
		r.hasBans = r.hasBans || ruling.GetBan()
		for _, digest := range append([]string{ruling.GetDigest()}, ruling.GetParts()...) {
			r.byDigest[digest] = append(r.byDigest[digest], scoped{ruling, scope})
		}
		for _, own := range ruling.GetDerived() {
			first := cmp.Or(own.GetLayers()...)
			r.byLayer[first] = append(r.byLayer[first], scoped{ruling, scope})
		}
		if !ruling.GetBan() && ruling.GetCreatedUnixMs() >= r.lastException.GetCreatedUnixMs() {
			r.lastException = ruling
		}
	}
	return r
}

// All returns them by id, also those that have ended. Callers must not change them.
func (r *Rulings) All() []*proto.Ruling { return r.all }

// Find returns the ruling with an id, or nil.
func (r *Rulings) Find(id string) *proto.Ruling { return r.byID[id] }

// Names reports whether any ruling is about a digest.
func (r *Rulings) Names(digest string) bool { return len(r.byDigest[digest]) > 0 }

// HasBans reports whether any ruling is a ban.
func (r *Rulings) HasBans() bool { return r.hasBans }

// InForce reports whether a ruling has not ended.
func InForce(ruling *proto.Ruling, now time.Time) bool {
	return ruling.GetUntilUnixMs() == 0 || now.UnixMilli() < ruling.GetUntilUnixMs()
}

// Ban returns a ban of a manifest, or nil.
func (r *Rulings) Ban(repository, digest string, now time.Time) *proto.Ruling {
	for _, ruling := range r.byDigest[digest] {
		if ruling.GetBan() && InForce(ruling.Ruling, now) && ruling.scope.Has(repository) {
			return ruling.Ruling
		}
	}
	return nil
}

// LastException returns the id of the newest exception, so that callers notice another one.
func (r *Rulings) LastException() string { return r.lastException.GetId() }

// Releases reports whether an operator has excepted an image from all gates. For one that was withdrawn, the exception must name its
// digest, and be newer than the withdrawal.
func (r *Rulings) Releases(image *proto.Sighting, now time.Time) bool {
	c := Case{Repository: image.GetRepository(), Digest: image.GetReference(), Rulings: r, Now: now}
	return c.exception(&policy.Gate{}, func(exception *proto.Ruling) bool {
		withdrawn := image.GetWithdrawnUnixMs()
		return exceptionKey(exception) == "" && (withdrawn == 0 || exception.GetDigest() != "" && exception.GetCreatedUnixMs() >= withdrawn)
	}) != nil
}

// lifts reports whether a ruling is an exception that counts at a gate.
func lifts(ruling *proto.Ruling, g *policy.Gate, now time.Time) bool {
	return !ruling.GetBan() && InForce(ruling, now) && (ruling.GetProject() == "" || ruling.GetProject() == g.Project)
}

// exceptionKey names the findings that an exception is for, as examinations record it. It is empty for one from the whole gate.
func exceptionKey(r *proto.Ruling) string {
	return strings.TrimSuffix(r.GetVulnerability()+" "+r.GetPackage(), " ")
}

// stillExcepted reports whether any exception covers the findings that an exceptionKey names.
func (c *Case) stillExcepted(g *policy.Gate, key string) bool {
	id, name, _ := strings.Cut(key, " ")
	return c.exception(g, Finding{IDs: []string{id}, Package: name}.isNamedBy) != nil
}

// isNamedBy reports whether an exception is for some findings, and this is one of them.
func (f Finding) isNamedBy(r *proto.Ruling) bool {
	fits := func(wanted string, names ...string) bool {
		return wanted == "" || slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
	}
	return exceptionKey(r) != "" && fits(r.GetVulnerability(), f.IDs...) && fits(r.GetPackage(), f.Package, f.Source)
}

// exception returns a wanted exception of the manifest at a gate, or nil.
func (c *Case) exception(g *policy.Gate, wanted func(*proto.Ruling) bool) *proto.Ruling {
	for _, digest := range []string{c.Digest, ""} {
		for _, ruling := range c.Rulings.byDigest[digest] {
			if wanted(ruling.Ruling) && ruling.scope.Has(c.Repository) && lifts(ruling.Ruling, g, c.Now) {
				return ruling.Ruling
			}
		}
	}
	return nil
}

// Describe says in a line what a ruling is about, until when, and why.
func Describe(ruling *proto.Ruling) string {
	text := ruling.GetRepositories()
	if ruling.GetDigest() != "" {
		text += "@" + ruling.GetDigest()
	}
	if len(ruling.GetDerived()) > 0 {
		text += " and what is built on it"
	}
	if ruling.GetPackage() != "" {
		text = "package " + ruling.GetPackage() + " in " + text
	}
	if ruling.GetVulnerability() != "" {
		text = ruling.GetVulnerability() + " in " + text
	}
	return fmt.Sprintf("%s%s: %s", text, until(ruling), ruling.GetReason())
}

func until(ruling *proto.Ruling) string {
	if ruling.GetUntilUnixMs() == 0 {
		return ""
	}
	return " until " + time.UnixMilli(ruling.GetUntilUnixMs()).UTC().Format("2006-01-02 15:04 MST")
}

// ExplainBan returns the sentence with which a banned manifest is refused.
func ExplainBan(repository, digest string, ban *proto.Ruling) string {
	if len(ban.GetDerived()) > 0 && digest != ban.GetDigest() && !slices.Contains(ban.GetParts(), digest) {
		digest += ", which is built on " + ban.GetDigest() + ","
	}
	return fmt.Sprintf("%s@%s is banned%s (%s): use another image, or ask %s, who made the ban %s", repository, digest, until(ban), ban.GetReason(), authorOf(ban), ban.GetId())
}

func authorOf(ruling *proto.Ruling) string {
	if author := ruling.GetAuthor(); author != "" && author != "operator" {
		return author
	}
	return "the operator"
}
