// Package v1search answers GET /v1/search, the one request of the first registry protocol that docker search and podman search still
// send. It asks the API, so it finds what the caller may pull.
package v1search

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

const (
	// defaultResults is what docker asks for unless told otherwise, and maxResults the most that it lets people ask for.
	defaultResults = 25
	maxResults     = 100
)

type results struct {
	Query   string   `json:"query"`
	Count   int      `json:"num_results"`
	Results []result `json:"results"`
}

// result has no stars, and is neither official nor automated.
type result struct {
	Name        string `json:"name"`
	Description string `json:"description"`
}

// Answer finds repositories by their names and descriptions, the most pulled first. Who asks is in the request's context.
func Answer(w http.ResponseWriter, r *http.Request, handler http.Handler) error {
	limit, err := strconv.Atoi(r.URL.Query().Get("n"))
	if err != nil || limit < 1 {
		limit = defaultResults
	}
	found := results{Query: r.URL.Query().Get("q"), Results: []result{}}
	asked := url.Values{"text": {found.Query}, "limit": {strconv.Itoa(min(limit, maxResults))}, "order": {"pulls"}}
	var list api.List[contents.Repository]
	own := client.Client{Name: "the API", Base: api.Prefix, Transport: client.InProcess(handler), Explain: func(f client.Failure) error {
		return cmp.Or(f.Said, &api.Error{Status: f.StatusCode, Message: f.Text})
	}}
	err = own.Call(r.Context(), http.MethodGet, "/repositories?"+asked.Encode(), nil, &list)
	if refused := api.ErrorOf(err); refused != nil && slices.Contains([]string{"not_upgraded", "repositories_unsorted", "too_many"}, refused.Code) { // Names always have an order.
		asked.Del("order")
		err = own.Call(r.Context(), http.MethodGet, "/repositories?"+asked.Encode(), nil, &list)
	}
	if err != nil {
		return err
	}
	for _, repository := range list.Items {
		found.Results = append(found.Results, result{repository.Name, repository.Description})
	}
	found.Count = len(found.Results)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(found) // A broken connection is the only way that this fails.
	return nil
}
