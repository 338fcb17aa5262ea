package standby

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/proto"
)

const teamApp = "team/app"

// disasters has three sites, and a model of what their clients were told.
type disasters struct {
	*world
	random *rand.Rand
	sites  []*cluster
	tokens map[string]string
	// backup is an earlier state of a primary.
	backup *cluster
	serial int
	// pushed has the acknowledged images, and deleted those that somebody has deleted at any site.
	pushed  []v1.Descriptor
	deleted map[digest.Digest]bool
	// revoked has the digests and members that each primary has removed, with the log indexes. It inherits what had reached it.
	revoked map[term]map[string]uint64
}

// term is one time that a cluster is the primary.
type term struct {
	cluster, family string
	epoch           uint64
}

// disasterStep reports whether it has happened.
type disasterStep struct {
	name   string
	weight int
	do     func(*disasters, *cluster) bool
}

var disasterSteps = []disasterStep{
	{"push", 10, (*disasters).push},
	{"deletion for good", 5, (*disasters).deleteForGood},
	{"change of members", 3, (*disasters).changeMembers},
	{"cut", 2, (*disasters).cutLink},
	{"kill", 1, (*disasters).kill},
	{"return", 2, (*disasters).heal},
	{"planned promotion", 3, func(d *disasters, c *cluster) bool { return d.promote(c, false) }},
	{"forced promotion", 2, func(d *disasters, c *cluster) bool { return d.promote(c, true) }},
	{"follow", 5, (*disasters).followNewest},
	{"rescue", 2, (*disasters).tryRescue},
	{"restore", 1, (*disasters).backUpOrRestore},
}

func TestDisastersLoseAndReviveNothing(t *testing.T) {
	needtest.Long(t, "takes a pair through many disasters")
	var deck []disasterStep
	for _, step := range disasterSteps {
		deck = append(deck, slices.Repeat([]disasterStep{step}, step.weight)...)
	}
	for _, seed := range needtest.Seeds(t, 0, *seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, func(w *world) {
				d := newDisasters(w, seed)
				happened := map[string]bool{}
				for round := 0; round < 3 || len(happened) < len(disasterSteps); round++ {
					if round == 30 {
						w.Fatalf("only these steps have happened: %v", happened)
					}
					for range 30 {
						step, site := deck[d.random.IntN(len(deck))], d.sites[d.random.IntN(len(d.sites))]
						if step.do(d, site) {
							w.Log(step.name, "at", site.host, d.serial)
							happened[step.name] = true
						}
						synctest.Sleep(time.Duration(5+d.random.IntN(1500)) * time.Millisecond)
					}
					d.settle()
				}
				d.rescueAll()
			})
		})
	}
}

func newDisasters(w *world, seed uint64) *disasters {
	d := &disasters{
		world: w, random: rand.New(rand.NewPCG(seed, 0)), sites: []*cluster{w.main, w.second, w.start("third", "third")},
		tokens: map[string]string{}, deleted: map[digest.Digest]bool{}, revoked: map[term]map[string]uint64{},
	}
	w.main.Must(w.main.setMembers("team"))
	d.found(w.main)
	return d
}

// found makes all other sites standbys of a new primary.
func (d *disasters) found(primary *cluster) {
	for _, host := range []string{"main", "second", "third", "backup"} {
		token, err := primary.site.addToken(d.Context(), host)
		primary.Must(err)
		d.tokens[host] = token.Token
	}
	d.gather(primary)
}

func (d *disasters) gather(primary *cluster) {
	others := slices.DeleteFunc(slices.Clone(d.sites), func(c *cluster) bool { return c == primary })
	for _, c := range others {
		c.Must(d.join(c, primary))
	}
	time.Sleep(10 * time.Second)
	for _, c := range others {
		d.awaitEqual(primary, c)
	}
}

// join uses force where it has to.
func (d *disasters) join(c, primary *cluster) error {
	d.token = d.tokens[c.host]
	if err := d.follow(c, primary.host, false); !isRefused(err) {
		return err
	}
	return d.follow(c, primary.host, true)
}

func (d *disasters) isUp(c *cluster) bool {
	_, up := d.hosts.Load(c.host)
	return up
}

func (d *disasters) writers() []*cluster {
	return slices.DeleteFunc(slices.Clone(d.sites), func(c *cluster) bool { return !c.Store.IsPrimary() })
}

// writer returns any site that takes writes, or nil.
func (d *disasters) writer() *cluster {
	writers := slices.DeleteFunc(d.writers(), func(c *cluster) bool { return !d.isUp(c) })
	if len(writers) == 0 {
		return nil
	}
	return writers[d.random.IntN(len(writers))]
}

func (d *disasters) revokedAt(primary *cluster) map[string]uint64 {
	site := primary.Store.LocalSite()
	own := term{primary.Store.ClusterID(), primary.Store.Family(), site.GetEpoch()}
	if d.revoked[own] == nil {
		d.revoked[own] = map[string]uint64{}
		for name, index := range d.revoked[term{site.GetPromotion().GetOldCluster(), own.family, own.epoch - 1}] {
			if index <= site.GetPromotion().GetOldIndex() {
				d.revoked[own][name] = site.GetPromotion().GetLogIndex()
			}
		}
	}
	return d.revoked[own]
}

func (d *disasters) push(*cluster) bool {
	c := d.writer()
	if c == nil {
		return false
	}
	d.serial++
	layer := fmt.Sprint("layer ", d.serial)
	if d.random.IntN(8) == 0 {
		d.held.Store(digest.FromString(layer).String(), true)
	}
	d.pushed = append(d.pushed, c.tagAs(teamApp, fmt.Sprint("v", d.random.IntN(20)), layer))
	return true
}

func (d *disasters) deleteForGood(*cluster) bool {
	c := d.writer()
	if c == nil || len(d.pushed) == 0 {
		return false
	}
	image := d.pushed[d.random.IntN(len(d.pushed))].Digest
	if c.Store.DeleteForever(d.Context(), teamApp, image.String(), nil) != nil {
		return false
	}
	d.deleted[image] = true
	d.revokedAt(c)[image.String()] = c.Store.LocalLogIndex()
	return true
}

func (d *disasters) changeMembers(*cluster) bool {
	c := d.writer()
	if c == nil {
		return false
	}
	d.serial++
	before := c.members("team")
	c.Must(c.setMembers("team", fmt.Sprint("user:u", d.serial)))
	for _, subject := range before {
		d.revokedAt(c)[subject] = c.Store.LocalLogIndex()
	}
	return len(before) > 0
}

func (d *disasters) cutLink(c *cluster) bool {
	other := d.sites[d.random.IntN(len(d.sites))]
	d.cuts.Store(linkOf(c.host, other.host), true)
	return other != c
}

func (d *disasters) kill(c *cluster) bool {
	c.stop()
	_, wasUp := d.hosts.LoadAndDelete(c.host)
	return wasUp
}

func (d *disasters) heal(*cluster) bool {
	d.cuts.Clear()
	d.held.Clear()
	for _, c := range d.sites {
		if _, wasUp := d.hosts.LoadOrStore(c.host, c); !wasUp {
			d.newLeader(c)
		}
	}
	return true
}

func (d *disasters) promote(c *cluster, force bool) bool {
	if !d.isUp(c) || c.Store.IsPrimary() || c.site.promote(d.Context(), force) != nil {
		return false
	}
	d.revokedAt(c)
	return true
}

// followNewest leaves a site alone that knows a later epoch than the writer.
func (d *disasters) followNewest(c *cluster) bool {
	primary := d.writer()
	return d.isUp(c) && primary != nil && primary.status().Epoch >= c.status().Epoch && !c.Store.IsPrimary() && d.join(c, primary) == nil
}

func (d *disasters) tryRescue(c *cluster) bool {
	if !d.isUp(c) {
		return false
	}
	report, err := c.site.rescue(d.Context(), standbys.RescueOptions{Force: true})
	return err == nil && len(report.Records) > 0
}

// backUpOrRestore replaces the primary by what a restore makes: another cluster with earlier records and trail, and without tokens.
func (d *disasters) backUpOrRestore(*cluster) bool {
	primary := d.settle()
	if d.backup == nil {
		d.serial++
		d.backup = d.start("backup", fmt.Sprint("restored", d.serial))
		primary.Must(d.join(d.backup, primary))
		d.awaitEqual(primary, d.backup)
		d.kill(d.backup)
		return false
	}
	d.tryRescue(primary) // What only its disks have would go with them.
	d.gather(primary)
	d.kill(primary)
	restored := d.backup
	d.backup = nil
	alone := &proto.Site{Revision: restored.Store.LocalSite().GetRevision(), Family: restored.Store.ClusterID()}
	restored.Must(restored.Store.PutSite(d.Context(), &proto.PutSite{Site: alone}))
	for _, token := range restored.Store.LocalStandbyTokens() {
		restored.Must(restored.Store.DeleteStandbyToken(d.Context(), token.GetName()))
	}
	restored.host, restored.site.NodeURL = primary.host, primary.site.NodeURL
	d.sites[slices.Index(d.sites, primary)] = restored
	d.heal(nil)
	d.found(restored)
	return true
}

// settle ends all faults, has all sites follow the one writer that is left, and checks them against the model.
func (d *disasters) settle() *cluster {
	d.heal(nil)
	time.Sleep(3 * remindEvery)
	writers := d.writers()
	if len(writers) != 1 {
		d.Fatalf("%d sites take writes: %+v, %+v, %+v", len(writers), d.sites[0].status(), d.sites[1].status(), d.sites[2].status())
	}
	primary := writers[0]
	d.gather(primary)
	d.within(time.Minute, "nothing that was deleted or revoked is back", func() bool {
		for name := range d.revokedAt(primary) {
			if slices.ContainsFunc(d.sites, func(c *cluster) bool { return c.keeps(name) || slices.Contains(c.members("team"), name) }) {
				return false
			}
		}
		return true
	})
	for _, image := range d.pushed {
		namesAndKeeps := func(c *cluster) bool {
			return c.keeps(image.Digest.String()) && strings.Contains(fmt.Sprint(c.status().OnlyHere), image.Digest.String())
		}
		if !primary.serves(teamApp, image) && !d.deleted[image.Digest] && !slices.ContainsFunc(d.sites, namesAndKeeps) {
			d.Fatalf("%s is not served, was not deleted, and no site names it", image.Digest)
		}
	}
	return primary
}

// keeps reports whether an image is in service or in history.
func (c *cluster) keeps(image string) bool {
	_, err := c.Store.LocalKeptManifest(teamApp, image)
	return err == nil
}

func (d *disasters) rescueAll() {
	for _, c := range d.sites {
		d.rescue(c, standbys.RescueOptions{Force: true})
	}
	primary := d.settle()
	for _, image := range d.pushed {
		if !primary.serves(teamApp, image) && !d.deleted[image.Digest] {
			d.Errorf("no rescue has brought %s", image.Digest)
		}
	}
}
