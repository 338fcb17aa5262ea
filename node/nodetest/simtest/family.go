package simtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// This file judges the members of an image: its platforms, attestations and signatures, and the indexes of its build's jobs. They have
// no keys of their own. What the ledger says of their owners decides.

// pullMembers reads one member of an image, or all in a thorough view. It returns the first failure that breaks a whole image.
func (v view) pullMembers(c registryClient, i *image, what string) error {
	members := i.members()
	if len(members) > 0 && !v.thorough {
		i.pulls++
		members = []*image{members[i.pulls%len(members)]}
	}
	var failed error
	for _, member := range members {
		err := v.pullMember(c, i, member, what)
		isOwed := v.has(key{ofFamily, c.repository, i.digest}, whole).must && !slices.Contains(i.helpers, member)
		if err != nil && isOwed && failed == nil && !v.isTornAndReported(c, i, member) {
			failed = fmt.Errorf("its member %s: %w", short(member.digest), err)
		}
	}
	return failed
}

// pullMember finds a member as clients do, and reads it.
func (v view) pullMember(c registryClient, owner, member *image, what string) error {
	served, got, err := c.getManifest(member.reference())
	if got.isStale() {
		return nil
	}
	if err != nil {
		return err
	}
	v.judgeMemberServed(c, served, fmt.Sprintf("the member %s of %s", short(served.digest), what))
	if member.isReferrer {
		got, err = c.do(http.MethodGet, c.path("referrers", owner.digest), nil)
		if err == nil && !got.isStale() && !bytes.Contains(got.body, []byte(member.digest)) {
			err = &failure{http.StatusNotFound, "the list of referrers lacks it"}
		}
	}
	if err != nil {
		return err
	}
	return c.getBlobs(served)
}

// judgeMemberServed checks that some image may still have a member that was served.
func (v view) judgeMemberServed(c registryClient, member *image, what string) {
	v.judgeRight(c.login, v.mayPull(c.login, projectOf(c.repository)), what+" is served")
	owners := member.owners
	if len(member.parts) > 0 { // The index of a job belongs to each image that has its platform.
		owners = member.parts[0].owners
	}
	owners = those(owners, func(owner *image) bool { return v.has(key{ofFamily, c.repository, owner.digest}, whole, partial).may })
	if len(owners) == 0 {
		v.violate(removedStaysGone, "%s is served, although all images that have it were deleted for good: %s", what, member.owners)
	}
	bansIt := func(owner *image) bool {
		isCovered := owner.banNamesParts || v.mustBeKept(c.repository, owner)
		return isCovered && slices.Contains(owner.parts, member) && v.has(key{ofBan, "", owner.digest}, banned).must
	}
	if len(those(owners, bansIt)) == len(owners) {
		v.violate(withdrawnIsRefused, "%s is served, although all images that have it are banned: %s", what, owners)
	}
}

// mustBeKept reports whether a repository has to have an image, banned or not, since no rule deletes it.
func (v view) mustBeKept(repository string, i *image) bool {
	isLasting := !hasRetention(repository) && !v.partial && !v.isUnsettled(repository)
	return isLasting && v.has(key{ofImage, repository, i.digest}, present).must
}

// isBanned says whether an image is refused. The ban of another index may hit it through a platform that they share.
func (v view) isBanned(i *image) odds {
	result := v.has(key{ofBan, "", i.digest}, banned)
	for _, part := range i.parts {
		for _, owner := range part.owners {
			result.may = result.may || v.has(key{ofBan, "", owner.digest}, banned).may
		}
	}
	return result
}

// isTornAndReported reports whether a client has deleted a part of an index, and the site calls that index broken.
func (v view) isTornAndReported(c registryClient, index, part *image) bool {
	if !v.has(key{ofPart, c.repository, part.digest}, inHistory).may {
		return false
	}
	return v.await(noticeTime, func() bool { return v.isReportedBroken(c, index) })
}

// isReportedBroken reports whether the status or the list of tags tells an operator that an image can't be pulled. An image without a
// tag, or a site that does not answer, counts as reported.
func (v view) isReportedBroken(c registryClient, i *image) bool {
	status, err := v.status(c.at)
	if err != nil || status.Health == cluster.HealthLosing ||
		strings.Contains(strings.Join(status.Problems, "\n"), c.repository) {
		return true
	}
	tags, _ := v.world.call(bySocket(c.at), contents.ListTags, contents.ListTagsInput{Repository: c.repository, Limit: 1000})
	return !slices.ContainsFunc(tags.Items, func(tag contents.Tag) bool { return tag.Digest == i.digest && !tag.Broken })
}

// checkBlobsAreGone asks for the blobs that only an image had which was deleted for good. Those that a second push, a restore or a
// standby has touched may stay for an hour, so it leaves these out.
func (s *step) checkBlobsAreGone() error {
	if s.restores > 0 || s.standby != nil {
		return nil
	}
	v := s.viewOf(s.primary)
	var errs []error
	wasPushedOnce := func(k key) bool {
		return len(those(s.writes[k], func(w *write) bool { return w.value == partial })) == 1
	}
	for _, k := range those(s.keys, func(k key) bool { return k.kind == ofFamily && wasPushedOnce(k) && v.has(k, gone).must }) {
		deleted := s.images[k.name]
		for _, i := range those(append(deleted.members(), deleted), func(i *image) bool { return len(i.blobs) > 0 && len(i.owners) <= 1 }) {
			c := s.clientOf(s.node(s.primary), k.scope, s.admin)
			config := digest.FromBytes(i.blobs[len(i.blobs)-1]).String()
			if got, err := c.do(http.MethodGet, c.path("blobs", config), nil); err == nil && !got.isStale() {
				errs = append(errs, fmt.Errorf("%s has the blob %s of %s, which was deleted for good", k.scope, short(config), deleted))
			}
		}
	}
	return errors.Join(errs...)
}

// checkListedTags pulls the tags that a site lists and the ledger does not follow, which are those of platforms and signatures.
func (s *step) checkListedTags(at *site) error {
	if at.open {
		return nil
	}
	var errs []error
	for _, repository := range repositories {
		c := s.clientOf(s.node(at), repository, s.admin)
		got, _ := c.do(http.MethodGet, c.path("tags", "list"), nil) // The repository may be gone.
		var list struct{ Tags []string }
		_ = json.Unmarshal(got.body, &list) // A refusal has no tags.
		for _, tag := range those(list.Tags, func(tag string) bool { return len(s.writes[key{ofTag, repository, tag}]) == 0 }) {
			err := c.pull(tag)
			blob, _ := errors.AsType[blobError](err)
			if isBanned := statusOf(err) == http.StatusForbidden; err != nil && !isBanned && !at.lost[blob.digest] {
				errs = append(errs, fmt.Errorf("%s lists %s:%s: %w", c.server, repository, tag, err))
			}
		}
	}
	return errors.Join(errs...)
}
