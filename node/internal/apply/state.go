package apply

import (
	"context"
	"errors"
	"maps"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/proto"
)

// state is what is configured in a cluster. Its records are shared, and never change.
type state struct {
	settings  *proto.Settings
	policy    *proto.Policy
	projects  map[string]*proto.Project
	accounts  map[string]*proto.Account
	webhooks  map[string]*proto.Webhook
	upstreams map[string]*proto.Upstream
	mirrors   map[string]*proto.Mirror
	signers   map[string]*proto.Signer
	edges     map[string]*proto.EdgeGroup
}

// read returns the cluster's state, with all that was acknowledged before.
func (e *Engine) read(ctx context.Context) (*state, error) {
	if err := e.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	s := &state{
		settings: e.Store.LocalSettings(), projects: map[string]*proto.Project{}, accounts: map[string]*proto.Account{},
		webhooks: byName(e.Store.LocalWebhooks()), upstreams: byName(e.Store.LocalUpstreams()), mirrors: byName(e.Store.LocalMirrors()),
		signers: byName(e.Store.LocalSigners()), edges: byName(e.Store.LocalEdgeGroups()),
	}
	var err error
	s.policy, err = e.Store.Policy(ctx)
	return s, errors.Join(err,
		e.Store.VisitLocalProjects(func(p *proto.Project) { s.projects[p.GetName()] = p }),
		e.Store.VisitLocalAccounts(func(a *proto.Account) { s.accounts[a.GetName()] = a }))
}

func (s *state) clone() *state {
	return &state{s.settings, s.policy, maps.Clone(s.projects), maps.Clone(s.accounts), maps.Clone(s.webhooks), maps.Clone(s.upstreams), maps.Clone(s.mirrors), maps.Clone(s.signers), maps.Clone(s.edges)}
}

func byName[T interface{ GetName() string }](records []T) map[string]T {
	all := make(map[string]T, len(records))
	for _, record := range records {
		all[record.GetName()] = record
	}
	return all
}

func names[T any](all map[string]T) []string { return slices.Sorted(maps.Keys(all)) }

// copyOr returns a copy of a record to change, or a new one if there is none.
func copyOr[T pb.Message](old, fresh T) T {
	if !old.ProtoReflect().IsValid() {
		return fresh
	}
	return pb.CloneOf(old)
}

// unless returns a value for a file, which leaves out the usual one.
func unless[T comparable](usual, value T) (none T) {
	if value == usual {
		return none
	}
	return value
}

// dump writes every section, also an empty one, so that the dump applied with prune brings back this state.
func (e *Engine) dump(ctx context.Context, _ *struct{}) (*configfile.ConfigDump, error) {
	s, err := e.read(ctx)
	if err != nil {
		return nil, err
	}
	text, err := configfile.Write(&configfile.File{
		Note:     "Made by 'atoll dump'. " + configfile.Hidden + " stands for a secret that the cluster keeps.",
		Settings: e.Space.SetIn(s.settings), Policy: policyText(s.policy),
		Projects:   dumpAll(s.projects, func(p *proto.Project) (configfile.Project, bool) { return dumpProject(p, s.settings), true }),
		Users:      dumpAll(s.accounts, func(a *proto.Account) (configfile.User, bool) { return userOf(a), !isRobot(a) }),
		Robots:     dumpAll(s.accounts, func(a *proto.Account) (configfile.Robot, bool) { return robotOf(a), isRobot(a) }),
		Signers:    dumpAll(s.signers, func(s *proto.Signer) (configfile.Signer, bool) { return signerOf(s), true }),
		EdgeGroups: dumpAll(s.edges, func(g *proto.EdgeGroup) (configfile.EdgeGroup, bool) { return edgeGroupOf(g), true }),
		Webhooks:   dumpAll(s.webhooks, func(h *proto.Webhook) (configfile.Webhook, bool) { return dumpWebhook(h), true }),
		Upstreams:  dumpAll(s.upstreams, func(u *proto.Upstream) (configfile.Upstream, bool) { return upstreamOf(u), !u.GetRemoving() }),
		Mirrors:    dumpAll(s.mirrors, func(m *proto.Mirror) (configfile.Mirror, bool) { return mirrorOf(m), true }),
	})
	return &configfile.ConfigDump{Text: string(text)}, err
}

func dumpAll[R, T any](records map[string]R, dump func(R) (object T, listed bool)) map[string]T {
	objects := map[string]T{}
	for name, record := range records {
		if object, listed := dump(record); listed {
			objects[name] = object
		}
	}
	return objects
}
