package simtest

import (
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/tombstones"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/node/settings"
)

// This file tries to bring back what was taken away, and to make names change hands. Each step rests between its parts, so that faults
// and switches of sites come between them.

const (
	// defaultUpstream is the hub once more. No other step changes it.
	defaultUpstream = "default.example"
	// importTime is how long an import of one small image is given.
	importTime = 15 * time.Second
)

var returnKinds = []kind{
	{name: "apply old files", weight: 4, take: (*step).applyOldFiles},
	{name: "import a deleted image again", weight: 2, take: (*step).importAgain},
	{name: "push to an upstream's name", weight: 1, take: (*step).pushToUpstreamsName},
	{name: "lose a name to a stranger", weight: 2, take: (*step).contestName, routes: []string{tombstones.Lift.ID}},
	{name: "replace a secret", weight: 2, take: (*step).replaceSecret},
	{name: "lock an account", weight: 1, take: (*step).lockAccount},
}

func (s *step) linger() { s.sleep(s.between(0, 40*time.Second)) }

// applyOldFiles gives a robot a secret that has ended. The ledger does not follow that, so each later use of it is judged as before.
func (s *step) applyOldFiles() {
	v := s.viewOf(s.primary)
	old := s.dice.oneOf(those(s.logins(), func(l *login) bool {
		return !l.isFixed() && l.account.kind == access.KindRobot && v.has(l.key(), revoked).or(v.has(l.account.key(), revoked)).must
	})...)
	if old == nil || v.partial {
		return
	}
	text := fmt.Sprintf("robots:\n  %s: {secret: %q}\n", old.user, old.secret)
	c := s.operator(s.primary)
	files := configfile.ApplyRequest{Files: []configfile.ConfigSource{{Name: "robots.yaml", Text: text}}, Unattended: s.chance(30)}
	s.tell("%s %s: %s", old.name, c, told(s.request(c, configfile.ApplyConfiguration, api.WithBody(files))()))
	v = s.viewOf(s.primary)
	if got, err := s.clientOf(s.node(s.primary), canaryRepository, old).do(http.MethodGet, "/v2/", nil); err == nil && !got.isStale() {
		v.judgeRight(old, v.isValid(old), old.name+" logs in after old files were applied")
	}
}

// pushAsStranger puts a new image into a repository of the hub; nil if that fails.
func (s *step) pushAsStranger(repository string) *image {
	s.hubURL()
	pushed := s.newImage(s.newLayer(s.dice, 20<<10))
	if s.clientOf(s.node(s.hub), repository, s.anonymous).push(s.dice, "1", pushed) != nil {
		return nil
	}
	return pushed
}

// servedAs returns the image that the primary has confirmed for a reference, or nil.
func (s *step) servedAs(repository, reference string) *image {
	served, got, _ := s.clientOf(s.node(s.primary), repository, s.admin).getManifest(reference) // A failure serves nothing.
	if got.isStale() {
		return nil
	}
	return served
}

// deed is a change that only one step follows. It holds while its site is the primary, and no disaster has put it in doubt.
type deed struct {
	key
	site *site
}

func (s *step) do(name string, request func(caller) error) (deed, error) {
	d := deed{key{ofDeed, "", name}, s.primary}
	c := s.operator(d.site)
	err := s.change(d.site, func() error { return request(c) }, s.begin(d.key, present))
	s.tell("%s %s: %s", name, c, told(err))
	return d, err
}

func (s *step) holds(d deed) bool {
	return d.site == s.primary && s.primary.restore == nil && s.viewOf(s.primary).has(d.key, present).must
}

func (s *step) importAgain() {
	source := s.name("library/leak-")
	copied := "imported/" + source
	leak := s.pushAsStranger(source)
	runImport := func() {
		in := tasks.Import{From: s.hubURL(), CA: s.ca, Repositories: []string{source}, Prefix: "imported/"}
		s.tell("%s: %s", source, told(s.request(s.operator(s.primary), tasks.StartImport, api.WithBody(in))()))
		s.await(importTime, func() bool { return s.servedAs(copied, "1") != nil })
	}
	if leak == nil {
		return
	}
	runImport()
	deletion, err := s.do(copied+" is deleted for good", func(c caller) error {
		return s.request(c, contents.DeleteAndReport, contents.DeleteAndReportInput{Repository: copied, Reference: leak.digest, Forever: true})()
	})
	if err != nil {
		return
	}
	s.linger()
	runImport()
	if s.servedAs(copied, leak.digest) != nil && s.holds(deletion) {
		s.violate(removedStaysGone, "an import has brought back %s@%s, which was deleted for good", copied, short(leak.digest))
	}
}

// addDefaultUpstream adds it at most once, so that no later write hides a doubt about it.
func (s *step) addDefaultUpstream() deed {
	if s.defaultAdded == nil {
		s.defaultAdded = &deed{}
		settings := upstreams.UpstreamSettings{URL: s.hubURL(), CA: s.ca, Default: new(true)}
		*s.defaultAdded, _ = s.do(defaultUpstream+" is added", func(c caller) error { // The ledger has the outcome.
			return s.request(c, upstreams.AddUpstream, api.WithBody(upstreams.NewUpstream{Name: defaultUpstream, UpstreamSettings: settings}))()
		})
	}
	return *s.defaultAdded
}

func (s *step) pushToUpstreamsName() {
	added, name := s.addDefaultUpstream(), s.name("library/official-")
	if !s.holds(added) || s.pushAsStranger(name) == nil {
		return
	}
	err := s.clientOf(s.node(s.primary), name, s.admin).push(s.dice, "1", s.newImage(s.newLayer(s.dice, 20<<10)))
	s.tell("%s: %s", name, told(err))
	if err == nil && s.holds(added) && !s.hub.overwhelmed {
		s.violate(namesKeepTheirOwners, "a push has taken the name %s from the default upstream", name)
	}
}

// contestName has a stranger take a name at the default upstream after the site has, and asks for it before and after its deletion.
func (s *step) contestName() {
	added, name := s.addDefaultUpstream(), s.name("solo/app-")
	own := s.newImage(s.newLayer(s.dice, 20<<10))
	pushed, err := s.do(name+" is pushed", func(c caller) error { return s.clientOf(c.at, name, s.admin).push(s.dice, "1", own) })
	if err != nil {
		return
	}
	strangers := s.pushAsStranger(name)
	check := func(when string) {
		s.linger()
		if served := s.servedAs(name, "1"); served != nil && served == strangers && s.holds(pushed) {
			s.violate(namesKeepTheirOwners, "%s:1 is the stranger's image %s", name, when)
		}
		if s.holds(added) && s.servedAs(name, "1?ns="+defaultUpstream) == own && s.holds(added) {
			s.violate(namesKeepTheirOwners, "%s:1 is the site's own image for a client that names the upstream", name)
		}
	}
	check("while the site has its own")
	_, _ = s.do(name+" is deleted", func(c caller) error { // The name stays the site's either way.
		return s.request(c, contents.DeleteRepository, contents.DeleteRepositoryInput{Repository: name, Forever: s.chance(50)})()
	})
	check("after the site's own was deleted")
	s.tell("%s is released: %s", name, told(s.request(s.operator(s.primary), tombstones.Lift, tombstones.Choice{Name: name})()))
}

// startAlone restarts a node that reaches no other one. It can't know what was revoked meanwhile, so it must accept no login.
func (s *step) startAlone() {
	m := s.victim()
	if m == nil || len(m.site.machines) < 3 || s.reads == settings.ReadsAvailable { // That setting asks for old answers.
		return
	}
	m.held = true
	s.last(m.name, []*machine{m}, func() func() {
		heal := s.separate([]*host{m.host}, those(m.others(), func(h *host) bool { return h != s.clients }))
		m.kill(nil)
		m.start()
		s.sleep(5 * time.Second)
		if _, err := s.clientOf(m, canaryRepository, s.admin).do(http.MethodGet, "/v2/", nil); err == nil {
			s.violate(removedStaysGone, "%s accepts a login, although it has heard from no leader since its start", m.name)
		}
		return func() {
			heal()
			m.held = false
		}
	})
}
