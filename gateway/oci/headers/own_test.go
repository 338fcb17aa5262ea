package headers

import (
	"strings"
	"testing"
)

func TestParseHeadersRefuses(t *testing.T) {
	for line, problem := range map[string]string{
		"":                               "is not a header",
		"X-Frame-Options":                "is not a header",
		": DENY":                         "is not a header",
		"X Frame: DENY":                  "is not a header",
		"X-Frame-Options: a\r\nX-B: c":   "is not a header",
		"content-length: 0":              "Content-Length is set by the registry",
		"WWW-Authenticate: Basic":        "Www-Authenticate is set by the registry",
		"Access-Control-Allow-Origin: *": "set registry.cors-origins",
	} {
		if _, err := ParseOwn([]string{"X-Good: 1", line}); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("%q: got %v, want %q in it", line, err, problem)
		}
	}
}
