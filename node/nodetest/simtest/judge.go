package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// view is what the ledger says of a site, for a request that begins now and is judged at its end.
type view struct {
	*world
	site *site
	// from is the moment up to which the site has all writes.
	from moment
	// partial says that the site is being restored, so that anything may still be missing.
	partial bool
	// thorough has a pull read all members of an image.
	thorough bool
}

func (w *world) viewOf(s *site) view {
	v := view{world: w, site: s, from: s.has, partial: s.restore != nil}
	if s == w.primary {
		v.from = w.now()
	}
	return v
}

func (v view) has(k key, values ...string) odds { return v.is(k, v.from, values...) }

// isUnsettled reports whether a request about a whole repository may be taking effect.
func (v view) isUnsettled(repository string) bool {
	return slices.ContainsFunc(v.writes[key{ofRepository, repository, ""}], func(w *write) bool { return w.ended == never })
}

func (v view) isValid(l *login) odds {
	if l.isFixed() {
		return surely(true)
	}
	return v.has(l.key(), present).and(v.has(l.account.key(), present))
}

// hasRole says whether a login has a role in a project, or a higher one.
func (v view) hasRole(l *login, project, role string) odds {
	if l.isFixed() {
		return surely(l == v.admin)
	}
	return v.isValid(l).and(v.has(key{ofMember, project, l.account.name}, roles[slices.Index(roles, role):]...))
}

func (v view) mayPull(l *login, project string) odds {
	visibility := key{ofVisibility, "", project}
	asUser := surely(l.isUsers()).and(v.isValid(l)).and(v.has(visibility, "internal"))
	asAnybody := v.has(visibility, "public").and(odds{may: true, must: v.isValid(l).must}) // Wrong logins may be refused there too.
	return v.hasRole(l, project, "reader").or(asUser).or(asAnybody)
}

// holds says whether a repository has an image, and does not refuse it.
func (v view) holds(repository, digest string) odds {
	return v.has(key{ofImage, repository, digest}, present).and(v.isBanned(v.images[digest]).not())
}

// mustServe reports whether a tag or a digest has to lead to an image, since no request or rule can have removed it.
func (v view) mustServe(repository, reference string) bool {
	if v.partial || v.isUnsettled(repository) {
		return false
	}
	if !isDigest(reference) {
		isMissing := func(digest string) bool { return digest == absent || !v.holds(repository, digest).must }
		isKept := isImmutable(reference) || !hasRetention(repository)
		return isKept && !slices.ContainsFunc(v.values(key{ofTag, repository, reference}, v.from), isMissing)
	}
	if !hasRetention(repository) || v.has(key{ofRunning, repository, reference}, present).must {
		return v.holds(repository, reference).must
	}
	return slices.ContainsFunc(v.keysOf(ofTag, repository), func(tag key) bool {
		return v.has(tag, reference).must && v.mustServe(repository, tag.name)
	})
}

// pull reads an image and judges the answers. It returns an error if the image has to be served and was not, for a reason that
// may pass.
func (v view) pull(c registryClient, reference string) (result string, owed error) {
	what := fmt.Sprintf("%s %s for %s at %s", c.repository, short(reference), c.login.name, c.server)
	served, got, err := c.getManifest(reference)
	if got.isStale() && v.closing && !v.site.overwhelmed {
		return told(err), fmt.Errorf("%s comes with the warning %s", what, got.header.Get("Warning"))
	}
	if err == nil && !got.isStale() {
		v.judgeServed(c, reference, served, what)
	}
	if err == nil {
		err = c.getBlobs(served)
	} else if isDigest(reference) && outcomeOf(err) == refused {
		v.judgeLayerAlone(c, v.images[reference], what)
		_ = v.pullMembers(c, v.images[reference], what) // They are not owed without their image, but must not be served wrongly.
	}
	if err == nil {
		err = v.pullMembers(c, served, what)
	}
	if err == nil || got.isStale() || !v.mustServe(c.repository, reference) || !v.mayPull(c.login, projectOf(c.repository)).must {
		return told(err), nil
	}
	if lost, ok := errors.AsType[blobError](err); ok && v.site.lost[lost.digest] {
		if v.thorough && !v.isReportedBroken(c, served) {
			owed = fmt.Errorf("%s is not reported as broken: %w", what, err)
		}
		return "no copy is left: " + told(err), owed
	} else if ok && v.site.overwhelmed {
		what += ", whose layer the last damage has left in" + cmp.Or(v.site.left[lost.digest], " shards") // Surveys name no layer of several extents.
	}
	isFinal := statusOf(err) == http.StatusNotFound || served == nil && slices.Contains([]int{401, 403}, statusOf(err))
	if isFinal && (served == nil || v.holds(c.repository, served.digest).must && v.mustServe(c.repository, served.digest)) {
		v.violate(acknowledgedIsServed, "%s is refused: %v", what, err)
	}
	return told(err), fmt.Errorf("%s: %w", what, err)
}

// judgeServed checks that a manifest may have been served.
func (v view) judgeServed(c registryClient, reference string, served *image, what string) {
	v.judgeRight(c.login, v.mayPull(c.login, projectOf(c.repository)), what+" is served")
	if v.has(key{ofBan, "", served.digest}, banned).must {
		v.violate(withdrawnIsRefused, "%s is served, although %s is banned", what, short(served.digest))
	}
	if v.isUnsettled(c.repository) {
		return
	}
	stored := key{ofImage, c.repository, served.digest}
	if !v.has(stored, present).may && !(v.partial && v.has(stored, inHistory).may) {
		v.violate(removedStaysGone, "%s is served, although %s is one of %q", what, short(served.digest), v.values(stored, v.from))
	}
	if tag := (key{ofTag, c.repository, reference}); !isDigest(reference) && !v.has(tag, served.digest).may {
		v.violate(acknowledgedIsServed, "%s is %s, and should be one of %q", what, short(served.digest), v.values(tag, v.from))
	}
}

// judgeLayerAlone has somebody who may not pull an image ask for its layer, whose digest they know.
func (v view) judgeLayerAlone(c registryClient, i *image, what string) {
	if len(i.blobs) == 0 || v.mayPull(c.login, projectOf(c.repository)).may {
		return
	}
	got, err := c.do(http.MethodHead, c.path("blobs", v.layerOfSize[uint64(len(i.blobs[0]))]), nil)
	if err == nil && !got.isStale() {
		v.judgeRight(c.login, v.mayPull(c.login, projectOf(c.repository)), "a layer of "+what+" is served")
	}
}

// judgeRight checks the right to something that has happened.
func (v view) judgeRight(l *login, right odds, happened string) {
	switch {
	case right.may:
	case !v.isValid(l).may:
		v.violate(removedStaysGone, "%s, although the login is one of %q, and its account one of %q",
			happened, v.values(l.key(), v.from), v.values(l.account.key(), v.from))
	default:
		v.violate(withdrawnIsRefused, "%s, although %s lacks the right", happened, l.name)
	}
}

// judgeTagged checks an acknowledged write of a tag against the earlier ones.
func (w *world) judgeTagged(tagged *write) {
	for _, earlier := range w.writes[tagged.key] {
		isOther := earlier.value != tagged.value && earlier.value != absent
		if isImmutable(tagged.name) && isOther && earlier.ended != never && !earlier.doubted && !tagged.doubted {
			w.violate(withdrawnIsRefused, "a request has given the immutable tag %s:%s, which was %s, to %s",
				tagged.scope, tagged.name, short(earlier.value), short(tagged.value))
		}
	}
}

// judgeUndone checks that an image which history has given back can have been there.
func (v view) judgeUndone(stored key, others []string) {
	if !slices.Contains(others, present) && !slices.Contains(others, inHistory) && !v.isUnsettled(stored.scope) {
		v.violate(removedStaysGone, "%s@%s was restored from history, although it is one of %q", stored.scope, short(stored.name), others)
	}
}
