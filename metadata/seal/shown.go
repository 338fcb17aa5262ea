package seal

import (
	"net/url"
	"strings"
)

const (
	// Hidden stands for a secret.
	Hidden = "(hidden)"
	// HiddenPath ends a URL of which only the host is shown.
	HiddenPath = "/" + Hidden
	// publicExport is where OSV offers its export to everybody.
	publicExport = "https://storage.googleapis.com/osv-vulnerabilities"
)

// ShownURL returns what people and logs get of a URL that is a secret. Many servers take their token in the path or the query.
func ShownURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return Hidden
	}
	host := u.Scheme + "://" + u.Host
	if text == host || text == host+"/" {
		return text
	}
	return host + HiddenPath
}

// ShownSource is ShownURL for a source of advisories. An image and OSV's own export are no secrets.
func ShownSource(text string) string {
	if !strings.Contains(text, "://") || text == publicExport {
		return text
	}
	return ShownURL(text)
}
