package simtest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/api/running"
)

var transferKinds = []kind{
	{name: "push", weight: 8, take: (*step).push},
	{name: "pull", weight: 9, take: (*step).pull},
	{name: "ask why, and pull", weight: 2, take: (*step).askWhy},
	{name: "crowd of pulls", weight: 2, take: (*step).pullInCrowd},
	{name: "copy", weight: 1, take: (*step).copyImage, routes: []string{copies.CopyImage.ID}},
	{name: "abandon a push", weight: 1, take: (*step).abandonPush},
}

var deletionKinds = []kind{
	{name: "delete a tag", weight: 3, take: (*step).deleteTag, routes: []string{contents.DeleteTag.ID}},
	{name: "delete an image", weight: 7, take: (*step).deleteImage, routes: []string{contents.DeleteImage.ID, contents.DeleteAndReport.ID}},
	{name: "delete a repository", weight: 1, take: (*step).deleteRepository, routes: []string{contents.DeleteRepository.ID}},
	{name: "delete history", weight: 1, take: (*step).deleteHistory, routes: []string{contents.DeleteHistory.ID}},
	{name: "restore a tag", weight: 2, take: (*step).restoreTag, routes: []string{contents.RestoreTag.ID}},
	{name: "restore an image", weight: 2, take: (*step).restoreImage, routes: []string{contents.RestoreImage.ID}},
	{name: "restore a repository", weight: 1, take: (*step).restoreRepository, routes: []string{contents.RestoreRepository.ID}},
	{name: "report an image as running", weight: 5, take: (*step).reportRunning, routes: []string{running.Report.ID}},
	{name: "report an image as gone", weight: 2, take: (*step).stopRunning, routes: []string{running.RemoveReporter.ID}},
}

func (s *step) clientOf(at *machine, repository string, l *login) registryClient {
	return registryClient{world: s.world, server: at.config.Registry.URL, at: at, repository: repository, login: l}
}

// drawKey returns a key of a kind that somebody has written, more often a recent one. Its name is empty if there is none.
func (s *step) drawKey(kinds ...string) key {
	keys := those(s.keys, func(k key) bool { return slices.Contains(kinds, k.kind) && len(s.writes[k]) > 0 })
	if s.chance(40) {
		keys = keys[max(0, len(keys)-6):]
	}
	return s.dice.oneOf(keys...)
}

// drawTag returns a tag to push to.
func (s *step) drawTag(repository string) string {
	if repository == "blue/tool" || s.chance(65) {
		return s.dice.oneOf("latest", "stable", s.name("build-"))
	}
	return fmt.Sprint("v", s.IntN(4))
}

// tagAs sends a request that puts an image into a repository, under a tag.
func (s *step) tagAs(c caller, repository, tag string, i *image, request func() error) error {
	tagged := s.begin(key{ofTag, repository, tag}, i.digest)
	err := s.changeAs(c, repository, "developer", request, tagged, s.begin(key{ofImage, repository, i.digest}, present))
	if err == nil {
		s.judgeTagged(tagged)
	}
	return err
}

// changeAs is change for a request that needs a role in the project of a repository.
func (s *step) changeAs(c caller, repository, role string, request func() error, writes ...*write) error {
	v := s.viewOf(c.at.site)
	err := s.change(c.at.site, request, writes...)
	if err == nil && c.login != nil {
		v.judgeRight(c.login, v.hasRole(c.login, projectOf(repository), role), fmt.Sprintf("%s has changed %s", c.login.name, repository))
	}
	return err
}

// member returns somebody who asks the primary, and who probably has a role in the project of a repository.
func (s *step) member(repository, role string) caller {
	return caller{s.node(s.primary), s.drawLogin(projectOf(repository), role)}
}

// abandonPush leaves blobs without a manifest, and an upload that it cancels or never ends.
func (s *step) abandonPush() {
	c := s.clientOf(s.node(s.primary), s.dice.oneOf(repositories...), s.admin)
	err := c.pushBlobs(s.dice, s.drawImage(s.dice))
	var begun answer
	if err == nil {
		begun, err = c.do(http.MethodPost, c.path("blobs", "uploads/"), nil)
	}
	if err == nil {
		begun, err = c.do(http.MethodPatch, begun.header.Get("Location"), s.newLayer(s.dice, 300<<10))
	}
	if err == nil && s.chance(50) {
		_, err = c.do(http.MethodDelete, begun.header.Get("Location"), nil)
	}
	s.tell("%s at %s: %s", c.repository, c.server, told(err))
}

func (s *step) copyImage() {
	from := s.drawKey(ofImage)
	to := s.dice.oneOf(repositories...)
	tag := s.drawTag(to)
	if from.name == "" {
		return
	}
	c := s.member(to, "developer")
	in := copies.CopyImageInput{Repository: from.scope, Reference: from.name, To: to, Tag: tag}
	v := s.viewOf(c.at.site)
	family := s.begin(key{ofFamily, to, from.name}, partial)
	err := s.tagAs(c, to, tag, s.images[from.name], s.request(c, copies.CopyImage, in))
	mayBeDeleted := func(part *image) bool { return v.has(key{ofPart, from.scope, part.digest}, inHistory).may }
	isWhole := v.has(key{ofFamily, from.scope, from.name}, whole).must && !slices.ContainsFunc(s.images[from.name].parts, mayBeDeleted)
	s.settleFamily(family, c.at.site, err, isWhole && v.mustServe(from.scope, from.name))
	if statusOf(err) == http.StatusConflict { // A copy that can't set its tag has stored the image.
		s.follows(family, key{ofImage, to, from.name}, present).doubted = true
	}
	s.tell("%s@%s to %s:%s %s: %s", from.scope, short(from.name), to, tag, c, told(err))
}

func (s *step) pull() { s.pullAt(s.drawKey(ofTag, ofImage)) }

// pullInCrowd has several clients pull one image at once, which fills caches.
func (s *step) pullInCrowd() {
	wanted := s.drawKey(ofTag)
	for range 3 + s.IntN(4) {
		s.spawn(func() { s.pullAt(wanted) })
	}
}

func (s *step) pullAt(wanted key) {
	if wanted.name == "" {
		return
	}
	at := s.primary
	if s.standby != nil && s.chance(40) {
		at = s.standby
	}
	c := s.clientOf(s.node(at), wanted.scope, s.drawLogin(projectOf(wanted.scope), "reader"))
	result, _ := s.viewOf(at).pull(c, wanted.name) // The watch judges failures that may pass.
	s.tell("%s %s as %s at %s: %s", wanted.scope, short(wanted.name), c.login.name, c.server, result)
}

// byEitherProtocol returns a request that deletes a tag or an image by the registry protocol, or else the one by the API.
func (s *step) byEitherProtocol(c caller, deleted key, byAPI func() error) func() error {
	if s.chance(50) {
		return byAPI
	}
	return func() error { return s.clientOf(c.at, deleted.scope, c.login).deleteManifest(deleted.name) }
}

func (s *step) deleteTag() {
	tag := s.drawKey(ofTag)
	if tag.name == "" {
		return
	}
	c := s.member(tag.scope, "maintainer")
	byAPI := s.request(c, contents.DeleteTag, contents.DeleteTagInput{Repository: tag.scope, Tag: tag.name})
	err := s.changeAs(c, tag.scope, "maintainer", s.byEitherProtocol(c, tag, byAPI), s.begin(tag, absent))
	s.tell("%s:%s %s: %s", tag.scope, tag.name, c, told(err))
}

func (s *step) deleteImage() { s.deleteStored(s.drawKey(ofImage), s.dice.oneOf(inHistory, gone)) }

func (s *step) deleteStored(stored key, fate string) {
	if stored.name == "" {
		return
	}
	c := s.member(stored.scope, "owner")
	deletion := s.byEitherProtocol(c, stored, s.request(c, contents.DeleteImage, contents.DeleteImageInput{Repository: stored.scope, Digest: stored.name}))
	v := s.viewOf(c.at.site)
	deleted := s.begin(stored, fate)
	writes := []*write{deleted}
	if fate == gone {
		family := s.begin(key{ofFamily, stored.scope, stored.name}, gone)
		writes = append(writes, family)
		deletion = func() error { return s.deleteForGood(c, family) }
	}
	err := s.changeAs(c, stored.scope, "maintainer", deletion, writes...)
	for _, tag := range s.keysOf(ofTag, stored.scope) {
		if err == nil && v.has(tag, stored.name).may {
			s.follows(deleted, tag, absent).doubted = true
		}
	}
	s.tell("%s@%s is %s, %s: %s", stored.scope, short(stored.name), fate, c, told(err))
}

// deleteForGood believes an answer that spares a part for a push or for a tag of its own, which the ledger does not follow.
func (s *step) deleteForGood(c caller, family *write) error {
	in := contents.DeleteAndReportInput{Repository: family.scope, Reference: family.name, Forever: true}
	report, err := s.world.call(c, contents.DeleteAndReport, in)
	for _, spared := range report.Spared {
		s.tell("%s", spared.Sentence())
		if !strings.HasPrefix(spared.Reason, "the image ") {
			family.value = partial
		}
	}
	return err
}

// follows enters what an acknowledged write has done to another key.
func (s *step) follows(cause *write, k key, value string) *write {
	effect := s.begin(k, value)
	effect.began = cause.began
	effect.ended = cause.ended
	effect.doubted = cause.doubted
	return effect
}

// changeRepository sends a request about a whole repository. Unless that is refused, enter is called for each tag, image and family.
func (s *step) changeRepository(repository, fate string, send func(caller) func() error, enter func(v view, cause *write, k key)) {
	c := s.member(repository, "owner")
	v := s.viewOf(c.at.site)
	cause := s.begin(key{ofRepository, repository, ""}, fate)
	err := s.changeAs(c, repository, "developer", send(c), cause)
	s.tell("%s is %s, %s: %s", repository, fate, c, told(err))
	enterAll := func() {
		for _, k := range slices.Concat(s.keysOf(ofTag, repository), s.keysOf(ofImage, repository), s.keysOf(ofFamily, repository)) {
			enter(v, cause, k)
		}
	}
	switch outcomeOf(err) {
	case acknowledged:
		enterAll()
	case unknown: // It has taken effect, or never will, once it can't be stuck in a link any more.
		s.spawn(func() {
			s.sleep(stuckTime)
			s.await(longestSeed, s.hasNoFault)
			s.settle(acknowledged, cause)
			cause.doubted = true
			enterAll()
		})
	}
}

func (s *step) deleteRepository() {
	fate := s.dice.oneOf(inHistory, inHistory, gone)
	in := contents.DeleteRepositoryInput{Repository: s.dice.oneOf("blue/tool", "blue/tool", "blue/app"), Forever: fate == gone}
	send := func(c caller) func() error { return s.request(c, contents.DeleteRepository, in) }
	s.changeRepository(in.Repository, fate, send, func(v view, cause *write, k key) {
		switch {
		case k.kind == ofTag:
			s.follows(cause, k, absent)
		case fate == gone || v.has(k, present).may:
			s.follows(cause, k, fate)
		}
	})
}

func (s *step) deleteHistory() {
	in := contents.InRepository{Repository: s.dice.oneOf(repositories...)}
	send := func(c caller) func() error { return s.request(c, contents.DeleteHistory, in) }
	s.changeRepository(in.Repository, gone, send, func(v view, cause *write, k key) {
		if v.has(k, inHistory).must {
			s.follows(cause, k, gone)
		}
	})
}

func (s *step) restoreRepository() {
	in := contents.InRepository{Repository: "blue/tool"}
	send := func(c caller) func() error { return s.request(c, contents.RestoreRepository, in) }
	s.changeRepository(in.Repository, present, send, func(v view, cause *write, k key) {
		for _, earlier := range s.writes[k] {
			if k.kind == ofTag || earlier.value == present && v.has(k, inHistory).may {
				s.follows(cause, k, earlier.value).doubted = true
			}
		}
	})
}

func (s *step) restoreTag() {
	tag := s.drawKey(ofTag)
	earlier := s.dice.oneOf(s.writes[tag]...)
	if earlier == nil || earlier.value == absent {
		return
	}
	c := s.member(tag.scope, "developer")
	in := contents.RestoreTagInput{Repository: tag.scope, Tag: tag.name, Digest: earlier.value}
	tagged := s.begin(tag, earlier.value)
	err := s.undo(c, key{ofImage, tag.scope, earlier.value}, s.request(c, contents.RestoreTag, in), tagged)
	if err == nil {
		s.judgeTagged(tagged)
	}
	s.tell("%s:%s = %s %s: %s", tag.scope, tag.name, short(earlier.value), c, told(err))
}

func (s *step) restoreImage() {
	v := s.viewOf(s.primary)
	stored := s.dice.oneOf(those(s.keys, func(k key) bool { return k.kind == ofImage && v.has(k, inHistory, gone).may })...)
	if stored.name == "" {
		return
	}
	c := s.member(stored.scope, "developer")
	err := s.undo(c, stored, s.request(c, contents.RestoreImage, contents.RestoreImageInput{Repository: stored.scope, Digest: stored.name}))
	s.tell("%s@%s %s: %s", stored.scope, short(stored.name), c, told(err))
}

// undo sends a request that brings an image back from history.
func (s *step) undo(c caller, stored key, request func() error, writes ...*write) error {
	v := s.viewOf(c.at.site)
	undone := s.begin(stored, present)
	err := s.changeAs(c, stored.scope, "developer", request, append(writes, undone)...)
	if err == nil {
		undone.value = absent // for a look at the other writes alone
		v.judgeUndone(stored, s.values(stored, v.from))
		undone.value = present
	}
	return err
}
