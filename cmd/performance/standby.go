package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

const (
	// With more nodes, pushesPerSecond would take most of two cores.
	primaryNodes, standbyNodes = 3, 1
	// copyDurations is for how many times --duration the first copy would fill the link, at least.
	copyDurations = 3
	// memoryParts is for how many parts of the first copy the memory is told.
	memoryParts = 6
)

// ordinaryMB are the sizes of the images in the first copy, which repeat. Their layers are as in layerPercents.
var ordinaryMB = []int{5, 30, 10, 60, 20, 150}

func standbyRow() row {
	const what = "a standby of one node follows three over 100 Mbit/s with a round trip of 100 ms, and takes over"
	return row{name: "standby", what: what, nodes: primaryNodes, long: true, trial: measureStandby}
}

// farSite is a cluster at one end of a farLink. Its clients are at the same end.
type farSite struct {
	*cluster
	client *siteClient
	// farURL leads through the link to any node.
	farURL string
}

// twoSites is a primary and its standby.
type twoSites struct {
	*lab
	link             farLink
	primary, standby *farSite
	// smallImages counts those that were made.
	smallImages atomic.Int64
	findings    []finding
}

func measureStandby(ctx context.Context, l *lab, first *cluster) (_ []finding, err error) {
	given := first.setup
	given.folder = filepath.Join(first.folder, "standby")
	free := ports{next: l.options.firstPort}
	if given.hosts, err = free.hosts(standbyNodes); err != nil {
		return nil, err
	}
	t := &twoSites{lab: l}
	var second stage
	defer func() { err = errors.Join(err, second.close(), t.link.close()) }()
	if err := errors.Join(t.link.open(), second.add(ctx, given)); err != nil {
		return nil, err
	}
	if t.primary, err = t.attach(ctx, 0, first); err != nil {
		return nil, err
	}
	if t.standby, err = t.attach(ctx, 1, second.ours); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{t.firstCopy, t.delays, t.switches, t.pushRates} {
		limited, cancel := context.WithTimeout(ctx, turnMargin+time.Duration(copyDurations+l.options.turns)*l.options.duration)
		err := step(limited)
		cancel()
		if err != nil {
			return nil, err
		}
	}
	return t.findings, nil
}

func (t *twoSites) attach(ctx context.Context, end int, c *cluster) (*farSite, error) {
	address, err := t.link.expose(ctx, end, func() (net.Conn, error) { return net.Dial("tcp", c.hosts[rand.N(len(c.hosts))].registry) })
	return &farSite{cluster: c, client: newSiteClient(c.credentials, maxUnderWay), farURL: "https://" + address}, err
}

func (t *twoSites) tell(f finding) {
	fmt.Fprintf(t.progress, "%s: %s\n", f.What, f.Measured)
	t.findings = append(t.findings, f)
}

func (s *farSite) anyNode() *node { return s.nodes[rand.N(len(s.nodes))] }

func (s *farSite) push(ctx context.Context, image seeded.Image) error {
	return s.client.push(ctx, s.anyNode(), image)
}

func (s *farSite) pull(ctx context.Context, image seeded.Image) error {
	return s.client.pull(ctx, s.anyNode(), image)
}

func (s *farSite) get(ctx context.Context, path string, answer any) error {
	return s.client.getJSON(ctx, s.anyNode().url+api.Prefix+path, answer)
}

// post uses a route of the API. The answer may be nil.
func (s *farSite) post(ctx context.Context, path string, request, answer any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if body, err = s.client.send(ctx, http.MethodPost, s.anyNode().url+api.Prefix+path, "", "application/json", body); err != nil {
		return err
	}
	return json.Unmarshal(body, &answer)
}

// catchUp waits until the standby has all that the primary has now, and calls look again and again meanwhile.
func (t *twoSites) catchUp(ctx context.Context, look ...func() error) error {
	var mark standbys.StandbyMark
	if err := t.primary.get(ctx, standbys.GetMark.Path, &mark); err != nil {
		return err
	}
	return poll(ctx, memoryInterval, "the standby has caught up", func() (bool, error) {
		var status standbys.SiteStatus
		err := t.standby.get(ctx, standbys.GetStatus.Path, &status)
		for _, one := range look {
			err = errors.Join(err, one())
		}
		return len(status.Standbys) == 1 && status.Standbys[0].CompleteIndex >= mark.LogIndex, err
	})
}

// firstCopy counts the time from the command to follow until the standby has everything.
func (t *twoSites) firstCopy(ctx context.Context) error {
	bytes, err := t.fill(ctx)
	if err != nil {
		return err
	}
	plainRate, err := t.link.plainRate(ctx, t.options.duration/2)
	if err != nil {
		return err
	}
	var token standbys.StandbyToken
	if err := t.primary.post(ctx, standbys.AddToken.Path, standbys.NewStandbyToken{}, &token); err != nil {
		return err
	}
	began := time.Now()
	request := standbys.PrimaryToFollow{URL: t.primary.farURL, OwnURL: t.standby.farURL, Token: token.Token, CA: string(t.credentials.certPEM)}
	if err := t.standby.post(ctx, standbys.Follow.Path, request, nil); err != nil {
		return err
	}
	var memory []int64
	err = t.catchUp(ctx, func() error {
		for _, p := range t.standby.processes() {
			own, err := p.ownBytes()
			if err != nil {
				return err
			}
			memory = append(memory, own/mib)
		}
		return nil
	})
	if err != nil {
		return err
	}
	seconds := time.Since(began).Seconds()
	var peaks []int64
	for part := range slices.Chunk(memory, (len(memory)+memoryParts-1)/memoryParts) {
		peaks = append(peaks, slices.Max(part))
	}
	t.tell(finding{What: "plain download", Measured: fmt.Sprintf("%.1f MB/s", plainRate/1e6)})
	t.tell(finding{What: "first copy", Measured: fmt.Sprintf("%.0f MB in %.1f s", bytes/1e6, seconds)})
	t.tell(judgeRatio("first copy: rate against the plain download", bytes/seconds/plainRate, 0.8))
	t.tell(judgeRatio("first copy: rate against that of the link", bytes/seconds/farBytesPerSecond, 0))
	t.tell(finding{What: "first copy: most memory of a standby's node, over time", Measured: fmt.Sprint(peaks, " MiB")})
	return nil
}

// fill pushes the images of the first copy, and returns the size of their layers.
func (t *twoSites) fill(ctx context.Context) (bytes float64, err error) {
	for number := 0; err == nil && bytes < copyDurations*t.options.duration.Seconds()*farBytesPerSecond; number++ {
		size := ordinaryMB[number%len(ordinaryMB)] * 1e6
		var layers []int
		for _, percent := range layerPercents {
			layers = append(layers, size/100*int(percent))
		}
		bytes += float64(size)
		err = t.primary.push(ctx, seeded.NewSized("ordinary", number, layers...))
	}
	return bytes, err
}
