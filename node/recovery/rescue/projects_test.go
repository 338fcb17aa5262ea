package rescue

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

// A project whose creation was lost comes back. One that the cluster has removed does not.
func TestLostProjectComesBack(t *testing.T) {
	old, _ := membertest.OpenStore(t)
	cluster, _ := membertest.OpenStore(t)
	ctx := t.Context()
	file, err := os.Create(filepath.Join(t.TempDir(), reportFile))
	for _, s := range []*metadata.Store{old, cluster} {
		err = errors.Join(err, s.RaiseLevel(ctx, 2, nil), s.RaiseLevel(ctx, 3, nil))
	}
	for _, name := range []string{"removed", "lost"} {
		err = errors.Join(err, old.EditProject(ctx, name, func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
			return metadata.ProjectEdit{Next: &proto.Project{}}, nil
		}))
	}
	newest, trailErr := old.Trail(ctx, metadata.TrailQuery{Limit: 1})
	if err := errors.Join(err, trailErr); err != nil {
		t.Fatal(err)
	}
	r := &report{out: io.Discard, file: file, counts: map[outcome]int{}}
	for range 2 { // A rescue can be repeated.
		err = errors.Join(err, bringBackProjects(ctx, old, cluster, []*proto.Change{newest[0].Change}, r))
	}
	rules := cluster.LocalPolicy()
	if err := errors.Join(err, r.close()); err != nil || rules.Project("lost") == nil || rules.Project("removed") != nil || r.counts[outcomeBack] != 1 {
		t.Errorf("the cluster has %v, and the report %v: %v", rules.Projects().Sorted(), r.counts, err)
	}
}
