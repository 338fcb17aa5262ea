package projects

import (
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/proto"
)

// checkNoHost refuses a name that clients would take for a registry's. Those that put a registry's name before its images know many
// spellings of it, such as index.docker.io, and do so whether or not it is an upstream.
func checkNoHost(name string) error {
	if strings.Contains(name, ".") || name == "localhost" {
		return api.Denied("%s looks like the name of a registry, which only operators give to projects: choose one without a dot", name)
	}
	return nil
}

// isUpstreams reports whether the default upstream is known to have names that a project of this name would have too.
func (r *routes) isUpstreams(name string) (bool, error) {
	names := upstream.Names(r.Store.LocalUpstreams())
	if !names.HasDefault() {
		return false, nil
	}
	if cached, err := r.Store.LocalHasImagesIn(names.Default().GetName() + "/" + name); err != nil || cached {
		return cached, err
	}
	use, err := r.Store.LocalNameUse(names.Twin(name))
	return use.Exists || name == upstream.OfficialImages, err
}

// hiddenNames warns an operator who takes names from the default upstream, by adding or adopting a project.
func (r *routes) hiddenNames(before, after *proto.Project) []string {
	names, name := upstream.Names(r.Store.LocalUpstreams()), after.GetName()
	if after.GetSelfService() || before != nil && !before.GetSelfService() || r.Store.LocalUpstream(name) != nil {
		return nil
	}
	if hides, _ := r.isUpstreams(name); !hides || !names.HasDefault() { // The change is made, with or without a warning.
		return nil
	}
	return []string{fmt.Sprintf("upstream %s has images with names in %s too: docker now gets the project's images or none for them, "+
		"unless it is given %[1]s/ before the name", names.Default().GetName(), name)}
}
