// Package redirect decides which pulls of blobs are redirected to another node, and signs and verifies their URLs.
package redirect

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/proto"
)

// RedirectMode says when pulls are redirected to the blob's home.
type RedirectMode string

const (
	// RedirectOff never redirects.
	RedirectOff RedirectMode = "off"
	// RedirectAuto redirects if that saves work and the client will follow.
	RedirectAuto RedirectMode = "auto"
	// RedirectAlways redirects whenever the client will follow.
	RedirectAlways RedirectMode = "always"
)

// Homes knows the best node to read a blob from, and asks other nodes to take a pull.
type Homes interface {
	// Home returns the blob's home among the healthy nodes, for clients of this node.
	Home(digest string, extents []*proto.Extent) Home
	// Neighbours returns the URLs of the nodes that serve clients beside this one. The caller may change the slice.
	Neighbours() []string
	// Offer reports whether the node with that URL has accepted a pull before ctx has ended.
	Offer(ctx context.Context, url string, offer Offer) bool
}

// offerTimeout bounds all offers for one pull.
const offerTimeout = time.Second

// Home is the best node to read a blob from.
type Home struct {
	// URL is the registry port of that node for clients; empty if no reachable node is known.
	URL string
	// Self says that it is this node.
	Self bool
	// AtHand says that this node can serve the blob alone: it is in its cache, or whole on its disk.
	AtHand bool
	// Keeps says that this node could cache pieces of the blob.
	Keeps bool
}

// Decision is why a pull was redirected or not, as a label of metrics.
type Decision string

// Decisions.
const (
	DecidedRedirect Decision = "redirect"
	DecidedOff      Decision = "off"      // disabled
	DecidedSigned   Decision = "signed"   // redirected to here
	DecidedRange    Decision = "range"    // a range of a lazy or resumed pull
	DecidedDeclined Decision = "declined" // the request opts out
	DecidedAgent    Decision = "agent"    // this client is known to fail
	DecidedPage     Decision = "page"     // browsers drop a page's origin on redirects
	DecidedSmall    Decision = "small"    // not worth another request
	DecidedAtHand   Decision = "at-hand"  // all of it is on this node's disk
	DecidedSelf     Decision = "self"     // this is the home
	DecidedCrowd    Decision = "crowd"    // the home has more to send than it can
	DecidedNoHome   Decision = "no-home"  // no other healthy node has a URL
	DecidedProxy    Decision = "proxy"    // a proxy hides the client's scheme
	DecidedScheme   Decision = "scheme"   // the scheme would change
	DecidedHost     Decision = "host"     // clients may refuse the host
	DecidedNoKey    Decision = "no-key"   // no signing key yet
)

// MakesCopy reports whether this node serves a pull in the place of the blob's home, and so should cache the blob. A
// lazy pull, which has no Transfer, never does.
func (d Decision) MakesCopy(p Pull) bool {
	return p.Transfer != nil && (d == DecidedCrowd || d == DecidedSigned)
}

// DeclineHeader and declineParameter opt out of redirects.
const (
	DeclineHeader    = "X-Atoll-No-Redirect"
	declineParameter = "redirect" // =0
)

// failingAgents are prefixes of the User-Agent of clients that fail on redirects: Jib sends its credentials along, and
// does not follow to http. ollama would keep to that one node and URL for the whole download, see Location.
var failingAgents = []string{"jib", ollamaAgent}

// Pull is a request for a blob.
type Pull struct {
	Request *http.Request
	// Query is the URL's query as far as it can be parsed, Path the blob's path on any node.
	Query              url.Values
	Path               string
	Origin             proxies.Origin
	Repository, Digest string
	// Transfer is the pull in this node's Backlog. If it is nil, load plays no part.
	Transfer *Transfer
	// Party is the name of the share.Party that the pull counts for, also at another node; empty for none.
	Party string
}

// Redirects decides which pulls are redirected.
type Redirects struct {
	// Homes is nil for no redirects.
	Homes Homes
	Mode  RedirectMode
	// MinBytes is the smallest blob worth a redirect.
	MinBytes int64
	// Life is how long a signed URL is valid.
	Life time.Duration
	Keys SigningKeys
}

// Target decides whether a pull is redirected, and where to.
func (r *Redirects) Target(p Pull, blob *proto.Blob, now time.Time) (target string, why Decision, err error) {
	if why := r.optedOut(p); why != "" {
		return "", why, nil
	}
	if _, redirects := share(p.Request, blob.GetSize()); !redirects {
		return "", DecidedRange, nil
	}
	always := r.Mode == RedirectAlways
	if !always && blob.GetSize() < uint64(r.MinBytes) {
		return "", DecidedSmall, nil
	}
	to, why := r.choose(p, blob)
	if to == "" {
		return "", cmp.Or(why, DecidedCrowd), nil
	}
	return r.signed(to, p, now)
}

// choose returns the URL of the node that should serve a pull; empty for this one.
func (r *Redirects) choose(p Pull, blob *proto.Blob) (to string, why Decision) {
	home := r.Homes.Home(p.Digest, blob.GetExtents())
	why = r.whyNotHome(p, home)
	if why == "" {
		to = home.URL
	}
	if r.Mode == RedirectAlways {
		return to, why
	}
	if p.Transfer != nil {
		return findTaker(r.Homes, p, home, to != ""), why
	}
	return to, why
}

// whyNotHome returns why the home has no advantage for a pull; empty if it has one.
func (r *Redirects) whyNotHome(p Pull, home Home) Decision {
	switch {
	case home.Self:
		return DecidedSelf
	case home.AtHand && r.Mode != RedirectAlways:
		return DecidedAtHand
	case home.URL == "":
		return DecidedNoHome
	}
	return whyNotFollowed(home.URL, p.Origin)
}

// findTaker returns the URL of a node that accepts a pull; empty for none. It asks the home first if that saves work,
// and then neighbours if this node is busy and they can cache the blob.
func findTaker(homes Homes, p Pull, home Home, homeSaves bool) string {
	hasCopy := home.Self || home.AtHand // The home caches the blob in any case.
	var urls []string
	first := home.URL
	if homeSaves {
		urls, first = []string{home.URL}, ""
	}
	if offers := p.Transfer.offer(false, hasCopy).Neighbours(); home.Keeps && offers > 0 {
		urls = append(urls, neighboursToAsk(homes, p, first, offers)...)
	}
	if len(urls) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(p.Request.Context(), offerTimeout)
	defer cancel()
	for i, to := range urls {
		if homes.Offer(ctx, to, p.Transfer.offer(i == 0 && homeSaves, hasCopy)) {
			return to
		}
	}
	return ""
}

// neighboursToAsk returns the URLs for so many offers, in random order but for a first one. That is the home
// unless it has been asked, since it has a copy.
func neighboursToAsk(homes Homes, p Pull, first string, offers int) []string {
	urls := slices.DeleteFunc(homes.Neighbours(), func(to string) bool { return whyNotFollowed(to, p.Origin) != "" })
	rand.Shuffle(len(urls), func(i, j int) { urls[i], urls[j] = urls[j], urls[i] })
	if at := slices.Index(urls, first); at > 0 {
		urls[0], urls[at] = urls[at], urls[0]
	}
	urls = slices.Repeat(urls, 2) // In a burst, a node may refuse because of pulls that it is about to give away.
	return urls[:min(len(urls), offers)]
}

// signed is Target for a pull that goes to the node with a URL.
func (r *Redirects) signed(to string, p Pull, now time.Time) (target string, why Decision, err error) {
	keys, err := r.Keys.SigningKeys()
	if err != nil {
		return "", DecidedNoKey, fmt.Errorf("look for a signing key: %w", err)
	}
	if len(keys) == 0 {
		return "", DecidedNoKey, nil
	}
	query := SignBlob(keys[0], p.Repository, p.Digest, now.Add(r.Life)) + partyParameter(keys[0], p.Party)
	return strings.TrimSuffix(to, "/") + p.Path + "?" + query, DecidedRedirect, nil
}

// optedOut returns why a pull is served here whatever the blob; empty if nothing speaks against a redirect.
func (r *Redirects) optedOut(p Pull) Decision {
	agent := strings.ToLower(p.Request.UserAgent())
	for _, failing := range failingAgents {
		if strings.HasPrefix(agent, failing) {
			return DecidedAgent
		}
	}
	switch {
	case IsSigned(p.Query):
		return DecidedSigned
	case r.Homes == nil || r.Mode == RedirectOff:
		return DecidedOff
	case p.Request.Header.Get("Origin") != "":
		return DecidedPage
	case p.Query.Get(declineParameter) == "0" || p.Request.Header.Get(DeclineHeader) != "":
		return DecidedDeclined
	}
	return ""
}

// whyNotFollowed returns why a client may refuse to follow to the target; empty if all known clients follow.
// go-containerregistry refuses private addresses other than the host it asked, regclient and oras refuse to go from
// https to http, and others resolve names and check the result. So the target must be the same host, or a name that the
// operator configured.
func whyNotFollowed(target string, from proxies.Origin) Decision {
	to, err := url.Parse(target)
	if err != nil || to.Host == "" {
		return DecidedNoHome
	}
	there, here := proxies.Hostname(to.Host), proxies.Hostname(from.Host)
	switch {
	case !from.SchemeKnown:
		return DecidedProxy
	case to.Scheme != from.Scheme:
		return DecidedScheme
	case !proxies.IsAddress(there) && !proxies.IsLocal(there):
		return ""
	case there != here || !from.HostKnown:
		return DecidedHost
	}
	return ""
}
