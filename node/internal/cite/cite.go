// Package cite ends a line of the status with the section of the manual that explains it. The web UI makes a link of that, and
// 'atoll help' prints it.
package cite

import "regexp"

var citation = regexp.MustCompile(`docs/[a-z-]+\.md`)

// Manual returns a line with a section, like docs/backup.md#verify, unless it names its own.
func Manual(line, section string) string {
	if section == "" || citation.MatchString(line) {
		return line
	}
	return line + " (" + section + ")"
}
