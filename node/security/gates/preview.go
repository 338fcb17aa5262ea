package gates

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// surveyTime is how long evidence is gathered before a change. urgentTime also includes the search for the images.
	surveyTime = 15 * time.Second
	urgentTime = 5 * time.Second
	// maxNamed bounds each list of a preview.
	maxNamed     = 50
	maxNamedTags = 5
)

// survey compares the verdicts before and after a change.
type survey struct {
	*Keeper
	change        gates.Change
	before, after terms
	// rulings are those that come or go.
	rulings []changedRuling

	stopped, opened imageList
	unjudged        int
}

type changedRuling struct {
	*proto.Ruling
	scope policy.Repositories
	// opens says that it is a ban that goes, or an exception that comes.
	opens bool
}

// impact is what a change may do in one repository.
type impact struct {
	// all says that any verdict may change. Otherwise only those on digests may.
	all     bool
	digests []string
	// opens says that images may open, so that those which are not in use matter too.
	opens bool
	// partsPulled has the last pull of each manifest for which its index stands.
	partsPulled map[string]time.Time
}

// candidate is an image in a repository that a change reaches.
type candidate struct {
	image
	*impact
}

// Preview implements gates.Previewer. An image in use that is served now, and can't be judged in time, counts as stopped,
// or as unjudged once an urgent change has waited enough.
func (k *Keeper) Preview(ctx context.Context, change gates.Change) (gates.Effects, error) {
	v := k.newSurvey(change)
	searching := ctx
	if change.Urgent {
		var cancel context.CancelFunc
		searching, cancel = context.WithTimeout(ctx, urgentTime)
		defer cancel()
	}
	candidates, err := v.candidates(searching)
	if err != nil {
		return gates.Effects{}, err
	}
	judging, cancel := context.WithTimeout(metadata.WithBarrier(searching), surveyTime)
	defer cancel()
	ctx = metadata.WithBarrier(ctx)
	for _, c := range candidates {
		if change.Urgent && searching.Err() != nil {
			v.unjudged++
			continue
		}
		members := []member{{digest: c.Digest}}
		if len(c.Children) > 0 {
			if members, err = k.members(ctx, c.subject()); err != nil && !isGone(err) {
				return gates.Effects{}, err
			}
		}
		v.compare(judging, c, members)
	}
	return gates.Effects{
		Stopped: v.stopped.lines(), Opened: v.opened.lines(), EndedBans: v.endedBans(), Unjudged: v.unjudged, UnknownSigners: v.unknownSigners(),
	}, ctx.Err()
}

func (k *Keeper) newSurvey(change gates.Change) *survey {
	v := &survey{Keeper: k, change: change, before: k.termsInForce()}
	v.after = k.termsAfter(v.before, change)
	for _, ruling := range slices.Concat(change.Rulings, onlyIn(v.before.rulings, v.after.rulings)) {
		goes := v.after.rulings.Find(ruling.GetId()) == nil
		if scope, err := policy.ParseRepositories(ruling.GetRepositories()); err == nil && gate.InForce(ruling, time.Now()) {
			v.rulings = append(v.rulings, changedRuling{ruling, scope, ruling.GetBan() == goes})
		}
	}
	return v
}

// unknownSigners returns only those that the change brings, since the others may be in other teams' projects.
func (v *survey) unknownSigners() []string {
	old := map[string]bool{}
	for _, line := range v.before.unknownSigners() {
		old[line] = true
	}
	lines := slices.DeleteFunc(v.after.unknownSigners(), func(line string) bool { return old[line] })
	return brief.List(lines, maxNamed, moreUnknownSigners)
}

func (v *survey) endedBans() (lines []string) {
	for _, ruling := range v.rulings {
		if ruling.GetBan() && slices.Contains(v.change.RemovedProjects, ruling.GetProject()) {
			lines = append(lines, ruling.GetId()+" of "+gate.Describe(ruling.Ruling))
		}
	}
	return brief.List(lines, maxNamed, "and %d more")
}

// candidates returns the images of the repositories that the change reaches: those that run, and then the last pulled first.
func (v *survey) candidates(ctx context.Context) (candidates []candidate, _ error) {
	if len(v.rulings)+len(v.before.rules.AllGates())+len(v.after.rules.AllGates()) == 0 {
		return nil, nil
	}
	ctx = metadata.WithBarrier(ctx)
	names, err := v.Store.RepositoryNames(ctx)
	if err != nil {
		return nil, err
	}
	flushed := false
	for _, name := range names {
		impact, err := v.impactOn(ctx, name)
		if err != nil {
			return nil, err
		}
		if !impact.all && len(impact.digests) == 0 {
			continue
		}
		if !flushed {
			if err := v.FlushPulls(ctx); err != nil {
				return nil, err
			}
			flushed = true
			ctx = metadata.WithBarrier(ctx)
		}
		images, err := v.images(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, image := range images {
			if image.isPart {
				impact.partsPulled[image.Digest] = image.Pulled.Last
			} else {
				candidates = append(candidates, candidate{image, impact})
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return b.Pulled.Last.Compare(a.Pulled.Last) })
	running := slices.DeleteFunc(slices.Clone(candidates), func(c candidate) bool { return !c.Running })
	return append(running, slices.DeleteFunc(candidates, func(c candidate) bool { return c.Running })...), nil
}

func (v *survey) impactOn(ctx context.Context, repository string) (*impact, error) {
	gated := len(enforcing(v.before.rules.Gates(repository))) > 0
	i := &impact{partsPulled: map[string]time.Time{}}
	i.opens = gated && changesSigners(v.change) || tightens(v.after.rules, v.before.rules, repository)
	i.all = i.opens || tightens(v.before.rules, v.after.rules, repository)
	for _, ruling := range v.rulings {
		if !ruling.scope.Has(repository) || !ruling.GetBan() && !gated {
			continue
		}
		i.opens = i.opens || ruling.opens
		if ruling.GetDigest() == "" {
			i.all = true
		} else if err := v.addDigests(ctx, i, repository, ruling.Ruling); err != nil {
			return nil, err
		}
	}
	return i, ctx.Err()
}

// addDigests adds the manifests of a ruling that a repository has, or may fetch for an index that it has.
func (v *survey) addDigests(ctx context.Context, i *impact, repository string, ruling *proto.Ruling) error {
	derived, err := v.Store.LocalDerivedIn(repository, ruling.GetDerived())
	if err != nil {
		return err
	}
	for _, image := range derived {
		i.digests = append(i.digests, image.Digest)
	}
	for _, digest := range append([]string{ruling.GetDigest()}, ruling.GetParts()...) {
		var indexes []string
		manifest, err := v.part(ctx, subject{from: repository}, digest)
		if err == nil && manifest == nil && v.before.rules.Cached(repository) {
			indexes, _, err = v.Store.IndexesOf(ctx, repository, digest, "", 1)
		}
		if err != nil {
			return err
		}
		if manifest == nil && len(indexes) == 0 {
			continue
		}
		i.digests = append(i.digests, digest)
		// A signature vouches for manifests that the ruling does not name, and so does an index that came after it.
		vouches := manifest.GetSubject() != "" || gate.IsEvidence(manifest.GetContent()) || isIndex(manifest)
		i.all = i.all || ruling.GetBan() && len(ruling.GetParts()) == 0 && vouches
	}
	return nil
}

// tightens reports whether a repository gets an enforcing gate with requirements that none of its present ones has.
func tightens(current, next *policy.Compiled, repository string) bool {
	present := enforcing(current.Gates(repository))
	return !allOf(enforcing(next.Gates(repository)), func(g *policy.Gate) bool {
		return slices.ContainsFunc(present, func(old *policy.Gate) bool {
			return old.Project == g.Project && slices.Equal(old.GetSignedBy(), g.GetSignedBy()) &&
				slices.Equal(old.GetAttestations(), g.GetAttestations()) && pb.Equal(old.GetVulnerabilities(), g.GetVulnerabilities())
		})
	})
}

// compare lists an image with the first of its members that stops, and with the first that opens.
func (v *survey) compare(ctx context.Context, c candidate, members []member) {
	var stop, opening string
	var unjudged bool
	for _, m := range members {
		pulled := slices.MaxFunc([]time.Time{c.Pulled.Last, c.partsPulled[m.digest]}, time.Time.Compare)
		mayStop := stop == "" && metadata.InUse(c.Running && c.Subject == "", pulled, time.Now())
		mayOpen := opening == "" && c.opens
		if !mayStop && !mayOpen || !c.all && !slices.Contains(c.digests, m.digest) {
			continue
		}
		before, err := v.refusal(ctx, v.before, c, m)
		if err != nil {
			unjudged = unjudged || !isGone(err)
			continue
		}
		served := before == ""
		if served && !mayStop || !served && !mayOpen {
			continue
		}
		switch after, err := v.refusal(ctx, v.after, c, m); {
		case isGone(err):
		case err != nil && served && !m.attachment:
			stop = v.describeStop(c.image, pulled, "it could not be judged now, and may still pass: a gate that reports admits images in the background")
		case err != nil:
			unjudged = true
		case served && after != "":
			stop = v.describeStop(c.image, pulled, after)
		case !served && after == "":
			opening = fmt.Sprintf("%s, refused so far (%s)", c.name(), before)
		}
	}
	visible := v.change.Visible == nil || v.change.Visible(c.repository)
	v.stopped.add(stop, visible)
	v.opened.add(opening, visible)
	if unjudged && stop == "" {
		v.unjudged++
	}
}

// refusal returns why a member of an image is refused by some terms, or an empty string if it is served.
func (v *survey) refusal(ctx context.Context, t terms, c candidate, m member) (reason string, _ error) {
	s := c.subject()
	s.enforcedOnly, s.dry = true, true
	verdict, err := v.judgeMember(ctx, t, s, m, v.unlessDecided(v.judge))
	switch {
	case err != nil:
		return "", err
	case verdict.Ban != nil:
		reason = "it is banned: " + verdict.Ban.GetReason()
	case len(verdict.Objections) > 0:
		reason = verdict.Objections[0].Reason
	default:
		return "", nil
	}
	if m.digest != c.Digest {
		reason = onPlatform(m.digest, reason)
	}
	return reason, nil
}

func (i image) name() string {
	if len(i.tags) > 0 {
		return i.repository + ":" + strings.Join(brief.List(slices.Clone(i.tags), maxNamedTags, "%d more tags"), ", ")
	}
	return i.repository + "@" + i.Digest
}

func (v *survey) describeStop(i image, pulled time.Time, reason string) string {
	if places, _ := v.Store.LocalPlaces(i.repository, i.Digest); len(places) > 0 { // A damaged state ends the node.
		return fmt.Sprintf("%s, which runs (%s): %s", i.name(), strings.Join(places, ", "), reason)
	}
	return fmt.Sprintf("%s, last pulled %s: %s", i.name(), pulled.UTC().Format("2006-01-02 15:04 MST"), reason)
}

// imageList has lines about the first images that the caller may see, and counts the others.
type imageList struct {
	named  []string
	others int
}

func (l *imageList) add(line string, visible bool) {
	switch {
	case line == "":
	case visible && len(l.named) < maxNamed:
		l.named = append(l.named, line)
	default:
		l.others++
	}
}

func (l *imageList) lines() []string {
	switch {
	case l.others == 0:
		return l.named
	case len(l.named) == 0:
		return []string{"images in repositories that you may not pull from"}
	}
	return append(l.named, fmt.Sprintf("and %d more", l.others))
}
