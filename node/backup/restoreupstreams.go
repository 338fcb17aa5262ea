package backup

import (
	"context"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// checkUpstreams refuses a cluster with an upstream whose prefix the backup's own repositories have. They would become cached
// ones, whose tags follow that upstream.
func (r *restore) checkUpstreams(ctx context.Context) error {
	list, err := remote.Call(ctx, r.dataDir, upstreams.ListUpstreams, api.Page{})
	if err != nil {
		return fmt.Errorf("list upstreams: %w", err)
	}
	return eachRepository(ctx, r.archive.Store, func(repository string) error {
		for _, upstream := range list.Items {
			if strings.HasPrefix(repository, upstream.Name+"/") && !r.archive.LocalPolicy().Cached(repository) {
				return fmt.Errorf("the backup's repository %s would be a cached one here: remove the upstream first, with 'atoll upstream remove %s'", repository, upstream.Name)
			}
		}
		return nil
	})
}
