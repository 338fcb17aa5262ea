package headers

import (
	"net/http"
	"strings"
)

// maxWarningBytes limits the warnings of one response (OCI distribution specification, "Warnings").
const maxWarningBytes = 4096

// Warn adds a Warning header, a message for the client's user (RFC 7234 section 5.5; code 299 and agent "-" as in the
// OCI specification). containers/image shows it. What does not fit, or is there already, is dropped.
func Warn(header http.Header, text string) {
	warning := `299 - "` + warningText.Replace(text) + `"`
	total := len(warning)
	for _, before := range header.Values("Warning") {
		if before == warning {
			return
		}
		total += len(before)
	}
	if total <= maxWarningBytes && !strings.ContainsFunc(text, isControl) {
		header.Add("Warning", warning)
	}
}

// warningText escapes text for a quoted string.
var warningText = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func isControl(r rune) bool { return r < ' ' || r == 0x7f }
