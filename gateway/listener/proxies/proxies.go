// Package proxies tells the client's address and the URL it used, as far as trusted proxies in front of a node report
// them.
package proxies

import (
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Origin is the client's address and the URL it used, as far as they are known behind proxies.
type Origin struct {
	// Client is the address of the client, or of the last untrusted proxy. Invalid if the connection has none.
	Client netip.Addr
	// Scheme is "http" or "https". Host is the registry's host as the client knows it, with its port if it was given.
	Scheme, Host string
	// Prefix is the path below which clients find the registry, such as "/registry"; empty for none.
	Prefix string
	// SchemeKnown and HostKnown are false if a proxy on the way does not report them or is not trusted. Scheme and Host
	// are then the proxy's.
	SchemeKnown, HostKnown bool
}

// maxForwardedElements limits the proxies examined. Any further one, towards the client, is taken for the client.
const maxForwardedElements = 16

// OriginOf returns a request's origin. Forwarded (RFC 7239) and the older X-Forwarded-For, -Proto, -Host and -Port are
// believed only as far as trusted proxies wrote them: clients can send these headers too. If any of the older ones is
// present, Forwarded is ignored: otherwise a client could override a proxy that writes only the older kind. A proxy
// that writes Forwarded must remove the others.
//
// One claim is believed from anybody: that the client uses https. A liar misdirects only itself, and clients behind an
// unknown proxy are not told to send passwords by plain HTTP.
func OriginOf(r *http.Request, trusted []netip.Prefix) Origin {
	direct := !IsForwarded(r.Header)
	o := Origin{Client: PeerOf(r), Scheme: "http", Host: r.Host, SchemeKnown: direct, HostKnown: direct && r.Host != ""}
	if r.TLS != nil || EndedTLS(r) {
		o.Scheme = "https"
	}
	if o.Host == "" { // such as a health check by HTTP/1.0
		o.Host = localHost(r)
	}
	if direct {
		return o
	}
	hops := forwardedHops(r.Header)
	if !IsTrusted(o.Client, trusted) {
		if len(hops) > 0 && hops[len(hops)-1].scheme == "https" {
			o.Scheme = "https"
		}
		return o
	}
	o.Prefix = forwardedPrefix(r.Header)
	port := ""
	for i := len(hops) - 1; i >= 0 && len(hops)-i <= maxForwardedElements; i-- {
		hop := hops[i]
		// Outer hops are nearer to the client: what they do not report is unknown.
		if o.SchemeKnown = hop.scheme == "http" || hop.scheme == "https"; o.SchemeKnown {
			o.Scheme = hop.scheme
		}
		if o.HostKnown = ValidHost(hop.host); o.HostKnown {
			o.Host = hop.host
		}
		port = hop.port
		if !hop.client.IsValid() {
			break // obfuscated or invalid: no address to trust
		}
		o.Client = hop.client
		if !IsTrusted(hop.client, trusted) {
			break
		}
	}
	o.Host = withPort(o.Host, port)
	return o
}

// localHost returns the address that the connection was made to, as the host of a URL; empty if unknown.
func localHost(r *http.Request) string {
	address, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok {
		return ""
	}
	local := address.AddrPort()
	return netip.AddrPortFrom(local.Addr().Unmap().WithZone(""), local.Port()).String()
}

// withPort adds the port that a proxy reports separately. Default ports are omitted, and an inner proxy may report 80
// where an outer one had 443.
func withPort(host, port string) string {
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || n == 80 || n == 443 || strings.Contains(host[strings.LastIndexByte(host, ']')+1:], ":") {
		return host
	}
	return host + ":" + strconv.FormatUint(n, 10)
}

// prefixGrammar matches plain paths, which cannot lead elsewhere.
var prefixGrammar = regexp.MustCompile(`^(/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$`)

// maxPrefixBytes is the longest prefix.
const maxPrefixBytes = 255

// forwardedPrefix returns the path prefix that proxies have removed, outermost first. An invalid one counts as none.
func forwardedPrefix(header http.Header) string {
	var prefix strings.Builder
	for _, part := range listOf(header["X-Forwarded-Prefix"]) {
		prefix.WriteString(strings.TrimSuffix(part, "/"))
	}
	if prefix.Len() == 0 || prefix.Len() > maxPrefixBytes || !prefixGrammar.MatchString(prefix.String()) {
		return ""
	}
	return prefix.String()
}

// PeerOf returns the other end of the connection; invalid if unknown.
func PeerOf(r *http.Request) netip.Addr {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return peer.Addr().Unmap()
}

// hop is what one proxy reports: who called it, and by which URL.
type hop struct {
	client       netip.Addr
	scheme, host string
	// port is reported separately from the host; empty if not.
	port string
}

// IsForwarded reports whether any proxy, trusted or not, has added a header.
func IsForwarded(header http.Header) bool {
	return slices.ContainsFunc([]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Prefix"}, func(name string) bool {
		return len(header[name]) > 0
	})
}

// forwardedHops returns the hops, the one nearest to this node last.
func forwardedHops(header http.Header) []hop {
	clients := listOf(header.Values("X-Forwarded-For"))
	schemes, hosts, ports := listOf(header.Values("X-Forwarded-Proto")), listOf(header.Values("X-Forwarded-Host")), listOf(header.Values("X-Forwarded-Port"))
	switch {
	case len(clients)+len(schemes)+len(hosts)+len(ports) == 0:
		return parseForwarded(header.Values("Forwarded"))
	case len(clients) == 0:
		// A proxy that hides the client's address; the last element is its own.
		return []hop{{scheme: strings.ToLower(last(schemes)), host: last(hosts), port: last(ports)}}
	}
	hops := make([]hop, len(clients))
	for i, client := range clients {
		hops[i] = hop{client: parseNode(client), scheme: strings.ToLower(at(schemes, i, len(clients))), host: at(hosts, i, len(clients)), port: at(ports, i, len(clients))}
	}
	return hops
}

// at returns the element for hop i of n. Most proxies write a single scheme and host for all hops.
func at(list []string, i, n int) string {
	switch {
	case len(list) == n:
		return list[i]
	case len(list) == 1:
		return list[0]
	default:
		return ""
	}
}

// last returns the last element; empty if there is none.
func last(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[len(list)-1]
}

// listOf splits the values of a list header.
func listOf(values []string) (list []string) {
	for _, value := range values {
		for element := range strings.SplitSeq(value, ",") {
			if element = strings.TrimSpace(element); element != "" {
				list = append(list, element)
			}
		}
	}
	return list
}

// parseForwarded parses Forwarded: comma-separated elements of semicolon-separated pairs, whose values may be quoted.
func parseForwarded(values []string) (hops []hop) {
	for _, value := range values {
		for _, element := range splitQuoted(value, ',') {
			var h hop
			for _, pair := range splitQuoted(element, ';') {
				name, value, _ := strings.Cut(pair, "=")
				value = unquote(strings.TrimSpace(value))
				switch strings.ToLower(strings.TrimSpace(name)) {
				case "for":
					h.client = parseNode(value)
				case "proto":
					h.scheme = strings.ToLower(value)
				case "host":
					h.host = value
				}
			}
			hops = append(hops, h)
		}
	}
	return hops
}

// splitQuoted splits at a separator outside of quotes, and drops empty parts.
func splitQuoted(text string, separator byte) (parts []string) {
	quoted, start := false, 0
	add := func(end int) {
		if part := strings.TrimSpace(text[start:end]); part != "" {
			parts = append(parts, part)
		}
	}
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == separator && !quoted:
			add(i)
			start = i + 1
		}
	}
	add(len(text))
	return parts
}

// unquote removes the quotes of a quoted-string (RFC 9110 section 5.6.4).
func unquote(text string) string {
	if len(text) < 2 || text[0] != '"' || text[len(text)-1] != '"' {
		return text
	}
	var plain strings.Builder
	for i := 1; i < len(text)-1; i++ {
		if text[i] == '\\' && i+1 < len(text)-1 {
			i++
		}
		plain.WriteByte(text[i])
	}
	return plain.String()
}

// parseNode parses an address with or without a port and IPv6 brackets. Anything else, such as "unknown", is invalid.
func parseNode(text string) netip.Addr {
	if pair, err := netip.ParseAddrPort(text); err == nil {
		return pair.Addr().Unmap()
	}
	address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	if err != nil {
		return netip.Addr{}
	}
	return address.Unmap()
}

// IsTrusted reports whether an address is in one of the trusted networks.
func IsTrusted(address netip.Addr, trusted []netip.Prefix) bool {
	return slices.ContainsFunc(trusted, func(prefix netip.Prefix) bool { return prefix.Contains(address.WithZone("")) })
}
