// Package cite ends a line of the status with the section of the manual that explains it. The web UI makes a link of that, and
// 'atoll help' prints it.
package cite

import (
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/web/message"
)

// Manual returns a line with a section, like docs/backup.md#verify, unless it names its own.
func Manual(line, section string) string {
	if section == "" || message.SectionOf(line) != "" {
		return line
	}
	return line + " (" + section + ")"
}

// Shorten cuts a line to a number of bytes, and keeps the section at its end.
func Shorten(line string, bytes int) string {
	section := " (" + message.SectionOf(line) + ")"
	if !strings.HasSuffix(line, section) || len(section) > bytes/2 {
		section = ""
	}
	text := brief.Text(strings.TrimSuffix(line, section), bytes-len(section), "...")
	return strings.ToValidUTF8(text, "") + section
}
