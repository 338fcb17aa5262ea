package gateway

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// wantsPage reports whether a browser asks, and there is a web UI to show it.
func (g *gateway) wantsPage(x *exchange) bool {
	return g.cfg.Pages != nil && strings.Contains(x.r.Header.Get("Accept"), "text/html")
}

// serveUnknownPath leads a browser from a name like /shop/web to its page, and refuses all else. It looks nothing up, so that
// the answer does not tell whether a private repository exists.
func (g *gateway) serveUnknownPath(x *exchange) error {
	if x.r.URL.Path == "/metrics" && !g.wantsPage(x) {
		return refusal.New(refusal.ErrRouteUnknown, "no such endpoint: each node has its metrics at its own port, operations.listen (docs/monitoring.md)", nil)
	}
	if !g.wantsPage(x) || !isReading(x.r.Method) {
		return refusal.ErrRouteUnknown
	}
	page := pageOfName(strings.Trim(x.r.URL.Path, "/"))
	if page == "" {
		return refusal.ErrRouteUnknown
	}
	x.w.Header().Set("Location", x.origin.Prefix+"/ui/"+page)
	return x.reply(http.StatusSeeOther)
}

// pageOfName returns the page of a repository or an image; empty for what is no name, or a path of the registry's protocols.
func pageOfName(name string) string {
	first, _, _ := strings.Cut(name, "/")
	if first == "v1" || first == "v2" {
		return ""
	}
	image, err := reference.Parse(name)
	if err != nil {
		return ""
	}
	repository := url.QueryEscape(image.Repository)
	digestOrTag := cmp.Or(image.Digest, image.Tag)
	if digestOrTag == "" {
		return "repository?name=" + repository
	}
	return "image?repository=" + repository + "&reference=" + url.QueryEscape(digestOrTag)
}
