package simtest

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

// Somebody hijacks a repository of the hub, for less than the minimum age of a second upstream and a third mirror.

const (
	hijackedRepository = "library/tool"
	minAge             = 40 * time.Second
	agedUpstream       = "aged.example"
	agedMirror         = "aged"
)

var hijackKinds = []kind{
	{name: "hijack the hub", weight: 5, take: (*step).hijack},
	{name: "update the hijacked repository", weight: 2, take: func(s *step) { s.tell("%s", told(s.updateTool())) }},
	{name: "pull with a minimum age", weight: 6, take: (*step).pullAged},
	chore(1, copies.DateImport, func(s *step) copies.DateImportInput {
		exported := time.Now().Add(-s.between(0, time.Hour))
		return copies.DateImportInput{Repository: "imported/" + hubRepository, Body: copies.ImportedFile{Time: exported}}
	}),
}

func (s *step) atHijacked() registryClient {
	return s.clientOf(s.node(s.hub), hijackedRepository, s.anonymous)
}

// updateTool pushes an honest image, and adds the upstream and the mirror unless they are there. Like a chore, adding them waits
// for a restore: if that was cut off before it began, the site rightly refuses it once the mirror has brought an image.
func (s *step) updateTool() error {
	address, age := s.hubURL(), upstreams.AgeSettings{MinAge: minAge.String()}
	if err := s.atHijacked().push(s.dice, "latest", s.drawImage(s.dice)); err != nil {
		return err // The repository may not exist, and a mirror of it would fail for good.
	}
	s.unrepaired = false
	if s.primary.restore != nil {
		return nil
	}
	upstream := upstreams.UpstreamSettings{URL: address, CA: s.ca, TTL: "5s", AgeSettings: age}
	mirror := mirrors.MirrorSettings{From: address, CA: s.ca, Repositories: []string{hijackedRepository}, Prefix: new(agedMirror), Every: "15s", AgeSettings: age}
	_ = s.request(s.operator(s.primary), upstreams.AddUpstream, api.WithBody(upstreams.NewUpstream{Name: agedUpstream, UpstreamSettings: upstream}))()
	_ = s.request(s.operator(s.primary), mirrors.AddMirror, api.WithBody(mirrors.NewMirror{Name: agedMirror, MirrorSettings: mirror}))()
	return nil
}

// beginAging makes the repository, and has the site ask for it.
func (s *step) beginAging() {
	if s.hijacked == nil {
		s.hijacked = map[string]bool{}
		s.tell("the first image: %s", told(s.updateTool()))
		s.pullAged()
	}
	s.hubURL()
}

func (s *step) hijack() {
	s.beginAging()
	bad, tag, began := s.newImage(s.newLayer(s.dice, 8<<10)), s.dice.oneOf("latest", "added"), time.Now()
	s.hijacked[bad.digest] = false
	s.tell("%s is %s: %s", tag, short(bad.digest), told(s.atHijacked().push(s.dice, tag, bad)))
	s.spawn(func() {
		plain := s.clientOf(s.node(s.primary), theUpstream.Name+"/"+hijackedRepository, s.admin)
		s.tell("without a minimum age: %s", told(plain.pull(tag)))
	})
	s.spawn(func() {
		if s.getAged(tag) == bad && time.Since(began) < minAge {
			s.violate(withdrawnIsRefused, "%s was served after %s", short(bad.digest), time.Since(began))
		}
	})
	s.sleep(s.between(time.Second, minAge/2))
	err := s.atHijacked().deleteManifest(bad.digest)
	s.hijacked[bad.digest] = err == nil && time.Since(began) < minAge
	repairErr := s.updateTool()
	s.unrepaired = s.unrepaired || repairErr != nil && tag == "latest"
	s.tell("withdrawn: %s; repaired: %s", told(err), told(repairErr))
}

func (s *step) pullAged() {
	if s.hijacked == nil {
		return
	}
	references := append(slices.Sorted(maps.Keys(s.hijacked)), "latest", "latest", "latest", "added")
	if got := s.getAged(s.dice.oneOf(references...)); got != nil && s.hijacked[got.digest] {
		s.violate(withdrawnIsRefused, "%s was served, although the hub had withdrawn it while it was young", short(got.digest))
	}
}

// getAged returns the image that a site serves through the upstream or from the mirror, or nil.
func (s *step) getAged(reference string) *image {
	at := s.node(s.dice.oneOf(s.primary, cmp.Or(s.standby, s.primary)))
	c := s.clientOf(at, s.dice.oneOf(agedUpstream, agedUpstream, agedMirror)+"/"+hijackedRepository, s.admin)
	got, _, err := c.getManifest(reference)
	s.tell("%s %s at %s: %s", c.repository, short(reference), c.server, told(err))
	return got
}

// banWithdrawn bans what the status names as withdrawn.
func (s *step) banWithdrawn(*machine) error {
	c := s.operator(s.primary)
	list, err := s.world.call(c, upstreams.ListWithdrawn, upstreams.ListSightedInput{})
	for _, image := range list.Items {
		if _, wasHijacked := s.hijacked[image.Digest]; image.Soon && !wasHijacked {
			s.violate(okMeansServed, "the status advises a ban of %s@%s, whose tag has only moved forward", image.Repository, short(image.Digest))
		}
		if image.State == "served" {
			ban := gates.NewRuling{Image: image.Repository + "@" + image.Digest, Reason: "hijacked", WithDerived: true}
			banErr := s.request(c, gates.AddBan, api.WithBody(ban))()
			err = cmp.Or(err, banErr)
		}
	}
	return err
}
