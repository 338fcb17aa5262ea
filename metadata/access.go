package metadata

import (
	"bytes"
	"sync/atomic"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// access holds what every request needs to check permissions. The machine publishes it
// after each commit that changes it, and after a restore.
type access struct {
	policy atomic.Pointer[policy.Compiled]
	// tokenKeys are secret; the newest comes first.
	tokenKeys atomic.Pointer[[]*proto.TokenKey]
	// compiled is the record that policy was compiled from. It saves compiling again when only nodes or
	// settings change, which happens more often. Only publish uses it, and calls of publish never overlap.
	compiled []byte
}

// publish takes the projects from the policy after a transaction, since there can be thousands. Without one it reads them all.
func (a *access) publish(v view, settings *proto.Settings, after *commandTx) error {
	keys, err := v.tokenKeys()
	if err != nil {
		return err
	}
	record, _, err := v.Value(bucketCluster, []byte(keyPolicy))
	if err != nil {
		return err
	}
	upstreams, err := v.upstreamNames()
	if err != nil {
		return err
	}
	projects, err := compiledProjects(v, after)
	if err != nil {
		return err
	}
	compiled := a.policy.Load()
	if compiled == nil || !bytes.Equal(record, a.compiled) {
		current, err := v.currentPolicy()
		if err != nil {
			return err
		}
		compiled, a.compiled = policy.Compile(current), bytes.Clone(record)
	}
	a.policy.Store(compiled.WithUpstreams(upstreams).WithProjects(projects).WithPublicForbidden(settings.GetPublicProjectsForbidden()))
	a.tokenKeys.Store(new(allOpened(v.keys, keys)))
	return nil
}

func compiledProjects(v view, after *commandTx) (policy.Projects, error) {
	if after != nil {
		return after.policy.Projects(), nil
	}
	var all []*policy.Project
	err := v.eachProject(func(p *proto.Project) { all = append(all, policy.CompileProject(p)) })
	return policy.NewProjects(all), err
}
