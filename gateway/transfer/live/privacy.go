package live

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// untoldLife is how long a registry that does not tell is not asked again. It may be an atoll that is being upgraded.
const untoldLife = 10 * time.Second

// IsPrivate implements transfer.Projects. atoll tells it with a list of tags.
func (r *Registry) IsPrivate(ctx context.Context, repository string) (bool, error) {
	if at := r.untold.Load(); at != nil && time.Since(*at) < untoldLife {
		return false, transfer.ErrUntold
	}
	var told string
	at := r.repository(repository)
	at.TagListPageSize = 1
	at.Client = ClientFunc(func(q *http.Request) (*http.Response, error) {
		q.Header.Set(headers.Private, "?")
		response, err := r.client.Do(q)
		if err == nil {
			told = response.Header.Get(headers.Private)
		}
		return response, err
	})
	err := at.Tags(ctx, "", func([]string) error { return errEnough })
	if private, parseErr := strconv.ParseBool(told); parseErr == nil {
		return private, nil
	}
	if err == nil || errors.Is(err, errEnough) {
		if !r.cluster { // During an upgrade, another node may tell.
			r.untold.Store(new(time.Now()))
		}
		return false, transfer.ErrUntold
	}
	if status := outbound.Status(err); status/100 == 4 && !errors.Is(r.explain(err), transfer.ErrUnavailable) { // The copy meets that too.
		return false, transfer.ErrUntold
	}
	return false, r.explain(err)
}
