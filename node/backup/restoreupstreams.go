package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

// checkUpstreams refuses a cluster with an upstream whose prefix the backup's own repositories have. They would become cached
// ones, whose tags follow that upstream.
func (r *restore) checkUpstreams(ctx context.Context) error {
	response, body, err := r.do(ctx, http.MethodGet, api.Prefix+upstreams.ListUpstreams.Path, nil, nil)
	if err != nil || response.StatusCode == http.StatusNotFound { // The first release has neither the API nor upstreams.
		return err
	}
	var list api.List[upstreams.Upstream]
	if response.StatusCode != http.StatusOK || json.Unmarshal(body, &list) != nil {
		return fmt.Errorf("list upstreams: the node answered %s: %.200s", response.Status, body)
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
