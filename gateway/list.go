package gateway

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Page sizes of lists of tags and repositories.
const (
	defaultPageEntries = 1000
	maxPageEntries     = 10000
)

// page is the part of a list that the client asked for.
type page struct {
	// entries is the page size; 0 if the client wants none.
	entries int
	// after is the entry before the first one; it need not exist.
	after string
}

// parsePage reads the n and last parameters. Empty ones are ignored.
func parsePage(query url.Values) (page, error) {
	p := page{entries: defaultPageEntries, after: query.Get("last")}
	wanted := query.Get("n")
	if wanted == "" {
		return p, nil
	}
	n, ok := headers.ParseBytes(wanted)
	if !ok && headers.IsDigits(wanted) {
		n, ok = maxPageEntries, true // a number, but too large for uint64
	}
	if !ok {
		return page{}, refusal.New(refusal.ErrPageInvalid, "n must be a whole number, 0 or more", map[string]string{"n": wanted})
	}
	p.entries = int(min(n, maxPageEntries))
	return p, nil
}

// limit is the page size for the query. It is at least 1, since the list may not exist.
func (p page) limit() int { return max(p.entries, 1) }

// cut reduces the result to what the client asked for.
func (p page) cut(entries []string, more bool) ([]string, bool) {
	if p.entries == 0 {
		return []string{}, false
	}
	if entries == nil {
		entries = []string{} // encoded as [], not null
	}
	return entries, more && len(entries) > 0
}

// linkNext adds a link to the next page. It is relative, since several clients refuse one on another host, and the node
// may not know by which name it was reached.
func (x *exchange) linkNext(path string, query url.Values) {
	x.w.Header().Set("Link", "<"+x.origin.Prefix+path+"?"+query.Encode()+`>; rel="next"`)
}

// listTags answers GET of a repository's tags.
func (g *gateway) listTags(ctx context.Context, x *exchange) error {
	p, err := parsePage(x.query)
	if err != nil {
		return err
	}
	watched, stale := metadata.WatchStale(ctx)
	tags, more, err := g.metadata.Tags(watched, x.repository, p.after, p.limit())
	g.tellPrivate(x)
	if err != nil {
		return fmt.Errorf("list tags: %w", err)
	}
	x.warnIfStale(stale)
	if tags, more = p.cut(tags, more); more {
		next := url.Values{"n": {strconv.Itoa(p.entries)}, "last": {tags[len(tags)-1]}}
		x.linkNext("/v2/"+x.repository+"/tags/list", next)
	}
	return x.replyJSON(http.StatusOK, "application/json", struct {
		Name string   `json:"name"`
		Tags []string `json:"tags"`
	}{x.repository, tags})
}

// listRepositories answers GET of the catalog.
func (g *gateway) listRepositories(ctx context.Context, x *exchange) error {
	p, err := parsePage(x.query)
	if err != nil {
		return err
	}
	watched, stale := metadata.WatchStale(ctx)
	repositories, more, err := g.readableRepositories(watched, x, p)
	if err != nil {
		return fmt.Errorf("list repositories: %w", err)
	}
	x.warnIfStale(stale)
	if repositories, more = p.cut(repositories, more); more {
		next := url.Values{"n": {strconv.Itoa(p.entries)}, "last": {repositories[len(repositories)-1]}}
		x.linkNext("/v2/_catalog", next)
	}
	return x.replyJSON(http.StatusOK, "application/json", struct {
		Repositories []string `json:"repositories"`
	}{g.withoutCached(x, repositories)})
}

// readableRepositories returns the page of repositories that the client may read, and whether there are more. The
// response must not reveal that others exist.
func (g *gateway) readableRepositories(ctx context.Context, x *exchange, p page) (readable []string, more bool, err error) {
	if g.auth == nil || x.who.Method == login.MethodOperator {
		return g.metadata.Repositories(ctx, p.after, p.limit())
	}
	current := g.auth.Accounts.LocalPolicy()
	if !current.AnyRight(x.who.Subject) {
		return nil, false, nil
	}
	batch := p.limit() + 1 // It grows only if permissions hide some.
	for after, left := p.after, true; left; {
		var names []string
		if names, left, err = g.metadata.Repositories(ctx, after, min(batch, maxPageEntries)); err != nil {
			return nil, false, err
		}
		batch = 2 * len(names)
		for _, name := range names {
			switch {
			case !current.Rights(x.who.Subject, name).Has(policy.Pull):
			case len(readable) == p.limit():
				return readable, true, nil
			default:
				readable = append(readable, name)
			}
		}
		if len(names) == 0 {
			break
		}
		after = names[len(names)-1]
	}
	return readable, false, nil
}
