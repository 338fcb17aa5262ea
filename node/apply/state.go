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

// state has the records that several kinds are checked against. They are shared, and never change.
type state struct {
	settings *proto.Settings
	policy   *proto.Policy
	projects map[string]*proto.Project
	accounts map[string]*proto.Account
}

// read returns the cluster's state, with all that was acknowledged before.
func (e *Engine) read(ctx context.Context) (*state, error) {
	if err := e.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	s := &state{settings: e.Store.LocalSettings(), projects: map[string]*proto.Project{}, accounts: map[string]*proto.Account{}}
	var err error
	s.policy, err = e.Store.Policy(ctx)
	return s, errors.Join(err,
		e.Store.VisitLocalProjects(func(p *proto.Project) { s.projects[p.GetName()] = p }),
		e.Store.VisitLocalAccounts(func(a *proto.Account) { s.accounts[a.GetName()] = a }))
}

func (s *state) clone() *state {
	return &state{s.settings, s.policy, maps.Clone(s.projects), maps.Clone(s.accounts)}
}

func byName[T interface{ GetName() string }](records []T) map[string]T {
	return objectsOf(records, func(record T) T { return record })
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

// dumper fills a file from the cluster.
type dumper struct {
	*Engine
	*state
	file configfile.File
}

// dump writes every section, also an empty one, so that the dump applied with prune brings back this state.
func (e *Engine) dump(ctx context.Context, _ *struct{}) (*configfile.ConfigDump, error) {
	s, err := e.read(ctx)
	if err != nil {
		return nil, err
	}
	d := &dumper{Engine: e, state: s}
	d.file.Note = "Made by 'atoll cluster dump'. " + configfile.Hidden + " stands for a secret that the cluster keeps."
	for _, kind := range kinds {
		kind.dump(d)
	}
	text, err := configfile.Write(&d.file)
	return &configfile.ConfigDump{Text: string(text)}, err
}

func objectsOf[R interface{ GetName() string }, T any](records []R, objectOf func(R) T) map[string]T {
	objects := map[string]T{}
	for _, record := range records {
		objects[record.GetName()] = objectOf(record)
	}
	return objects
}
