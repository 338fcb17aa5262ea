package proxies

import (
	"net"
	"net/netip"
	"strings"
)

// ValidHost reports whether text can be the host of a URL: a name or an address, with or without a port.
func ValidHost(host string) bool {
	if host == "" || len(host) > 255+len(":65535") {
		return false
	}
	for _, c := range []byte(host) {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !letter && !strings.ContainsRune("-._:[]", rune(c)) {
			return false
		}
	}
	return true
}

// Hostname returns a host in lower case, without port, brackets and final dot.
func Hostname(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// IsAddress reports whether clients take a host for an IP address. Some accept short and other notations, such as 127.1
// and 0x7f000001; no host name ends with a number.
func IsAddress(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	label := host[strings.LastIndexByte(host, '.')+1:]
	digits, hexadecimal := strings.CutPrefix(label, "0x")
	return strings.Trim(label, "0123456789") == "" || hexadecimal && strings.Trim(digits, "0123456789abcdef") == ""
}

// IsLocal reports whether a host is localhost or below it.
func IsLocal(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}
