// Package cite ends a line of the status with the section of the manual that explains it. The web UI makes a link of that, and
// 'atoll help' prints it.
package cite

import (
	"regexp"
	"strings"

	"github.com/atollregistry/atoll/consensus/brief"
)

var citation = regexp.MustCompile(`docs/[a-z-]+\.md`)

// Manual returns a line with a section, like docs/backup.md#verify, unless it names its own.
func Manual(line, section string) string {
	if section == "" || citation.MatchString(line) {
		return line
	}
	return line + " (" + section + ")"
}

var closingCitation = regexp.MustCompile(` \(docs/[a-z0-9.#-]{1,100}\)$`)

// Shorten cuts a line to a number of bytes, and keeps the section at its end.
func Shorten(line string, bytes int) string {
	section := closingCitation.FindString(line)
	text := brief.Text(strings.TrimSuffix(line, section), bytes-len(section), "...")
	return strings.ToValidUTF8(text, "") + section
}
