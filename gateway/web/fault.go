package web

import "strings"

// paragraph is a line of a message, with the indented lines that follow it.
type paragraph struct {
	Text  string
	Items []string
}

// FaultParagraphs returns what went wrong in the form that it has in a terminal, where indented lines are a list.
func (v view) FaultParagraphs() (paragraphs []paragraph) {
	for line := range strings.Lines(v.Fault) {
		text := strings.TrimSpace(line)
		switch {
		case text == "":
		case strings.HasPrefix(line, " ") && len(paragraphs) > 0:
			last := &paragraphs[len(paragraphs)-1]
			last.Items = append(last.Items, text)
		default:
			paragraphs = append(paragraphs, paragraph{Text: text})
		}
	}
	return paragraphs
}
