package check

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// requestTimeout is longer than a node holds a write during an election.
	requestTimeout = 30 * time.Second
	// parallel is how many addresses or nodes are tried at a time.
	parallel = 8
	// pullAgent is not outbound.Agent, so that a default upstream serves it as it serves docker.
	pullAgent = "atoll-check"
)

// check is one run of the command.
type check struct {
	registry *url.URL
	// image has no repository if any will do.
	image reference.Reference
	// pushTo is empty for no push.
	pushTo    string
	pushBytes int64
	login     login
	ca        string
	engines   []engine
	// addresses, if any, take the place of lookUp.
	addresses []netip.Addr
	lookUp    func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// host is the registry as the names of images have it.
func (c *check) host() string { return strings.TrimSuffix(c.registry.Host, ":443") }

// run returns an error only for settings that no client can be made of.
func (c *check) run(ctx context.Context) (*Report, error) {
	addresses, detail, err := c.resolve(ctx)
	report := &Report{URL: c.registry.String(), Steps: []Step{c.stepOf(ctx, "", "DNS", detail, err)}}
	visits := make([]visit, len(addresses))
	var group errgroup.Group
	group.SetLimit(parallel)
	for i, address := range addresses {
		v := &visits[i]
		v.check, v.address = c, address
		if len(addresses) > 1 && isOfUnusedFamily(address, addresses, hasRoute) {
			v.steps = []Step{c.stepOf(ctx, address.String(), "connection", "", diagnosis.NotChecked("this machine has no route for that version of IP"))}
			continue
		}
		group.Go(func() error { return v.run(ctx) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for _, v := range visits {
		report.Steps = append(report.Steps, v.steps...)
	}
	if i := slices.IndexFunc(visits, func(v visit) bool { return len(v.targets) > 0 }); i >= 0 {
		report.Steps = append(report.Steps, visits[i].tryNodes(ctx)...)
	}
	report.Interrupted = isInterrupted(ctx)
	report.OK = !report.Interrupted && len(report.with(failed)) == 0
	return report, nil
}

func isInterrupted(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }

// apiOf returns the registry's API. Its own refusals are of the type *api.Error.
func apiOf(registry *outbound.Client) api.Sender {
	return client.Client{
		Name: registry.URL(), Base: registry.URL() + api.Prefix,
		Transport: func(r *http.Request) (*http.Response, error) {
			if err := registry.SetPassword(r); err != nil {
				return nil, err
			}
			return registry.Do(r)
		},
		Explain: func(f client.Failure) error {
			if f.Said == nil {
				return errors.New(f.Status)
			}
			return f.Said
		},
	}.Call
}
