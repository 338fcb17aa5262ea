// Package harbor reads a Harbor site by its API, version 2.0. It translates the configuration into a file for 'atoll cluster apply', and is a
// source of images that knows their push and pull times. It compares the site with a cluster, and removes the images there that
// Harbor has deleted. It changes nothing in Harbor.
//
// A translation gives nobody more access than Harbor does, deletes nothing that Harbor's retention keeps, and lists what differs.
package harbor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"

	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	apiPath = "/api/v2.0"
	// pageSize is the largest that Harbor allows.
	pageSize = 100
	// maxPages bounds a list, and maxAnswerBytes one of its pages.
	maxPages, maxAnswerBytes = 10_000, 32 << 20
	// listTries is how often a list is read that shrinks meanwhile.
	listTries = 3
	// replicationAgent is the only User-Agent whose reads Harbor does not take for pulls. With any other, an import would overwrite
	// the pull times that it has come for.
	replicationAgent = "harbor-registry-client"
)

var (
	errIncomplete = errors.New("it gives fewer entries than it has counted")
	errForeign    = errors.New("the answer is not what Harbor's API gives")
)

// Client asks one Harbor. It is safe for concurrent use.
type Client struct {
	outbound       *outbound.Client
	base           *url.URL
	user, password string
	info           systemInfo
	session        atomic.Pointer[session]
	// renewing has a place for one who may replace the session.
	renewing chan struct{}
}

// Connect returns a client once a Harbor has answered. It does not yet know whether the login is right.
func Connect(ctx context.Context, cfg outbound.Config) (*Client, error) {
	cfg.URL = strings.TrimSuffix(strings.TrimRight(cfg.URL, "/"), apiPath)
	cfg.Role, cfg.Agent = outbound.Source, replicationAgent
	c := &Client{user: cfg.User, password: cfg.Password, renewing: make(chan struct{}, 1)}
	cfg.User, cfg.Password = "", "" // No challenge gets the login.
	client, err := outbound.New(cfg)
	if err != nil {
		return nil, fmt.Errorf("--harbor: %w", err)
	}
	c.outbound = client
	if c.base, err = url.Parse(client.URL()); err == nil {
		c.session.Store(c.logIn(ctx))
		_, err = c.get(ctx, "/systeminfo", &c.info)
	}
	if err == nil && c.info.AuthMode == "" || outbound.Status(err) == http.StatusNotFound || isNoJSON(err) {
		err = fmt.Errorf("no Harbor 2 answers at %s: give the address of its web UI, without a path", client.URL())
	}
	if err != nil {
		client.Close()
		return nil, err
	}
	return c, nil
}

func isNoJSON(err error) bool {
	_, is := errors.AsType[*json.SyntaxError](err)
	return is
}

// Close ends the session, and closes the connections.
func (c *Client) Close() {
	c.logOut()
	c.outbound.Close()
}

// source returns the name by which a cluster knows this Harbor, whatever address it is reached at.
func (c *Client) source() string { return strings.ToLower(cmp.Or(c.info.Host, c.base.Host)) }

func (c *Client) isOwn(u *url.URL) bool {
	return u.Scheme == c.base.Scheme && strings.EqualFold(outbound.HostPort(u), outbound.HostPort(c.base))
}

// get reads the answer of a route of the API.
func (c *Client) get(ctx context.Context, route string, answer any) (http.Header, error) {
	header, err := c.fetch(ctx, apiPath+route, answer)
	if err == nil {
		return header, nil
	}
	path, _, _ := strings.Cut(route, "?")
	said := fmt.Sprintf("%s: GET %s: %s", c.base.Host, apiPath+path, outbound.Explain(err))
	if status := outbound.Status(err); status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || errors.Is(err, outbound.ErrStalled) {
		err = errors.Join(err, transfer.ErrUnavailable)
	}
	return nil, transfer.Errorf(err, "%s", said)
}

func (c *Client) fetch(ctx context.Context, path string, answer any) (http.Header, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base.String()+path, nil)
	if err != nil {
		return nil, err
	}
	q.Header.Set("Accept", "application/json")
	response, err := c.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	for r := response; r != nil; r = r.Request.Response { // A redirect loses the login, and some routes then show what is public.
		if to := r.Request.URL; !c.isOwn(to) {
			return nil, fmt.Errorf("it redirects to %s://%s, which gets no password: if that is Harbor, give that address", to.Scheme, to.Host)
		}
	}
	body := json.NewDecoder(io.LimitReader(response.Body, maxAnswerBytes))
	if response.StatusCode != http.StatusOK {
		refusal := &errcode.ErrorResponse{StatusCode: response.StatusCode, Method: q.Method, URL: q.URL}
		_ = body.Decode(&struct{ Errors *errcode.Errors }{&refusal.Errors}) // A proxy's page has no such list.
		return nil, refusal
	}
	if err := body.Decode(answer); err != nil {
		return nil, fmt.Errorf("%w: %w", errForeign, err)
	}
	return response.Header, nil
}

// list reads all pages of a route. With errIncomplete it also returns what it has got.
func (c *Client) list[T any](ctx context.Context, route string) (all []T, err error) {
	for range listTries {
		if all, err = c.listOnce[T](ctx, route); !errors.Is(err, errIncomplete) {
			return all, err
		}
	}
	path, _, _ := strings.Cut(route, "?")
	return all, fmt.Errorf("%s: GET %s: %w", c.base.Host, apiPath+path, err)
}

// listOnce counts the pages itself, since Harbor's links are not escaped. Pages are by position: an entry that is added meanwhile makes
// another come twice, and one that is removed makes another slip by.
func (c *Client) listOnce[T any](ctx context.Context, route string) (all []T, _ error) {
	separator := "?"
	if strings.Contains(route, "?") {
		separator = "&"
	}
	seen, first, most := map[string]bool{}, 0, 0
	for page := 1; page <= maxPages; page++ {
		var entries []json.RawMessage
		header, err := c.get(ctx, fmt.Sprintf("%s%spage=%d&page_size=%d", route, separator, page, pageSize), &entries)
		if err != nil {
			return nil, err
		}
		before := len(all)
		for _, entry := range entries {
			var one T
			if err := json.Unmarshal(entry, &one); err != nil {
				return nil, fmt.Errorf("%s: GET %s: %w: %w", c.base.Host, apiPath+route, errForeign, err)
			}
			if key := keyOf(entry); !seen[key] {
				seen[key], all = true, append(all, one)
			}
		}
		total, _ := strconv.Atoi(header.Get("X-Total-Count")) // Old releases send none for some lists.
		if page == 1 {
			first = total
		}
		more := strings.Contains(header.Get("Link"), `rel="next"`) || len(all) < first || total == 0 && len(entries) == pageSize
		switch most = max(most, total); {
		case total < most, len(all) == before && len(all) < first:
			return all, errIncomplete
		case !more, len(all) == before:
			return all, nil
		}
	}
	return nil, fmt.Errorf("%s: %s has more than %d pages", c.base.Host, route, maxPages)
}

// keyOf returns what tells an entry from the others of its list.
func keyOf(entry json.RawMessage) string {
	var ids struct {
		ID      json.Number `json:"id"`
		User    json.Number `json:"user_id"`
		Project json.Number `json:"project_id"`
	}
	_ = json.Unmarshal(entry, &ids) // Without a number, all of it counts.
	return cmp.Or(string(cmp.Or(ids.ID, ids.User, ids.Project)), string(entry))
}
