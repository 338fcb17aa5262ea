package live

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/atollregistry/atoll/gateway/headers"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// IsPrivate implements transfer.Projects. atoll tells it with a list of tags. Another registry is asked only once.
func (r *Registry) IsPrivate(ctx context.Context, repository string) (bool, error) {
	if r.isUntold.Load() {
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
		r.isUntold.Store(!r.cluster) // During an upgrade, another node may tell.
		return false, transfer.ErrUntold
	}
	if status := outbound.Status(err); status/100 == 4 && !errors.Is(r.explain(err), transfer.ErrUnavailable) { // The copy meets that too.
		return false, transfer.ErrUntold
	}
	return false, r.explain(err)
}
