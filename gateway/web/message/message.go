// Package message takes a message for people apart, so that each place can show its parts in its own way. Messages cross the API, the log
// and releases as strings, in which a remedy's command stands as 'atoll node drain n1', and a section of the manual as docs/backup.md#verify.
package message

import "strings"

// Kind says what a Part is.
type Kind int

// The kinds of parts.
const (
	Text Kind = iota
	// Command is a remedy, with its quotes.
	Command
	// Section is one of the manual.
	Section
)

// Part is a piece of a message. All of them together are the message.
type Part struct {
	Kind Kind
	Text string
}

const (
	commandMark, sectionMark = "'atoll ", "docs/"
	nameLetters              = "abcdefghijklmnopqrstuvwxyz0123456789-"
)

// Parts returns those of a message, in their order.
func Parts(message string) (parts []Part) {
	textFrom := 0
	for at := 0; at < len(message); at++ {
		if part := partAt(message[at:]); part.Text != "" {
			parts = append(parts, Part{Text, message[textFrom:at]}, part)
			textFrom = at + len(part.Text)
			at = textFrom - 1
		}
	}
	return append(parts, Part{Text, message[textFrom:]})
}

// partAt returns the command or the section with which a text begins; an empty part for neither.
func partAt(text string) Part {
	if rest, isCommand := strings.CutPrefix(text, commandMark); isCommand && strings.Contains(rest, "'") {
		return Part{Command, text[:len(commandMark)+strings.Index(rest, "'")+1]}
	}
	page, isSection := strings.CutPrefix(text, sectionMark)
	if !isSection {
		return Part{}
	}
	rest, isSection := strings.CutPrefix(strings.TrimLeft(page, nameLetters), ".md")
	if !isSection {
		return Part{}
	}
	if anchor, hasAnchor := strings.CutPrefix(rest, "#"); hasAnchor {
		rest = strings.TrimLeft(anchor, nameLetters)
	}
	return Part{Section, text[:len(text)-len(rest)]}
}

// SectionOf returns the last section that a message names; empty for none.
func SectionOf(message string) (section string) {
	for _, part := range Parts(message) {
		if part.Kind == Section {
			section = part.Text
		}
	}
	return section
}
