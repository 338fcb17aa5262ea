package proxies

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
)

// ParsePublic parses the registry's public URL. Image names have no room for a path, so it has none; a slash at the end is dropped.
func ParsePublic(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		if !strings.Contains(text, "://") && ValidHost(strings.TrimRight(text, "/")) {
			return nil, fmt.Errorf("%q has no scheme: write https://%s", text, strings.TrimRight(text, "/"))
		}
		return nil, fmt.Errorf("%q is not a URL like https://registry.example.com", text)
	case !ValidHost(u.Host) || u.Hostname() == "":
		return nil, fmt.Errorf("%q has no valid host", text)
	case u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != "":
		return nil, fmt.Errorf("%q has more than a scheme, a host and a port", text)
	case strings.Trim(u.Path, "/") != "":
		return nil, fmt.Errorf("%q has the path %s, for which names of images have no room: leave it out", text, u.Path)
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil && address.Unmap().IsUnspecified() {
		return nil, errors.New("clients can't connect to " + u.Host)
	}
	return &url.URL{Scheme: u.Scheme, Host: strings.ToLower(u.Host)}, nil
}

// At completes the origin by the registry's public URL, nil for none: it is what the client has used unless it is known to use another
// name. Only the name is compared, since many proxies lose the port.
func (o Origin) At(public *url.URL) Origin {
	if public == nil || o.HostKnown && Hostname(o.Host) != Hostname(public.Host) {
		return o
	}
	o.Scheme, o.Host, o.SchemeKnown, o.HostKnown = public.Scheme, public.Host, true, true
	return o
}
