package headers

import (
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// protocolHeaders cannot be set by the operator: clients depend on them, and they differ by response.
var protocolHeaders = []string{
	"Accept-Ranges", "Allow", "Cache-Control", "Connection", "Content-Encoding", "Content-Length", "Content-Range", "Content-Type", "Date",
	"Docker-Content-Digest", "Docker-Distribution-Api-Version", "Docker-Upload-Location", "Docker-Upload-Uuid", "Etag", "Link", "Location", "Oci-Filters-Applied", "Oci-Subject",
	"Oci-Tag", "Range", "Retry-After", "Trailer", "Transfer-Encoding", "Upgrade", "Warning", "Www-Authenticate", "X-Request-Id",
}

// ParseOwn parses the operator's own response headers, each written as "NAME: VALUE".
func ParseOwn(lines []string) (http.Header, error) {
	header := http.Header{}
	var faults []error
	for _, line := range lines {
		name, value, found := strings.Cut(line, ":")
		name, value = textproto.CanonicalMIMEHeaderKey(strings.TrimSpace(name)), strings.TrimSpace(value)
		switch {
		case !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			faults = append(faults, fmt.Errorf("%q is not a header, like \"Strict-Transport-Security: max-age=31536000\"", line))
		case strings.HasPrefix(name, "Access-Control-"):
			faults = append(faults, fmt.Errorf("%s depends on the request: set registry.cors-origins to let web pages use the registry", name))
		case slices.Contains(protocolHeaders, name):
			faults = append(faults, fmt.Errorf("%s is set by the registry and cannot be overridden: remove it", name))
		default:
			header.Add(name, value)
		}
	}
	return header, errors.Join(faults...)
}
