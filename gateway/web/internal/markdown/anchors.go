package markdown

import (
	"strconv"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
)

// anchorPrefix keeps the ids of headings apart from those of the page.
const anchorPrefix = "readme-"

// anchors names headings as GitHub does, for which tables of contents are written. It counts how often each name was asked for.
type anchors map[string]int

// idOf returns an id that no earlier heading has.
func (a anchors) idOf(heading *ast.Heading, source []byte) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case r == ' ' || r == '-':
			return '-'
		case r == '_' || unicode.In(r, unicode.Letter, unicode.Number, unicode.Mark):
			return unicode.ToLower(r)
		}
		return -1
	}, wordsOf(heading, source))
	id := name
	for a[id] > 0 {
		id = name + "-" + strconv.Itoa(a[name])
		a[name]++
	}
	a[id]++
	return anchorPrefix + id
}

// wordsOf returns the text of a heading or an image, without markup and the images in it.
func wordsOf(parent ast.Node, source []byte) string {
	var words strings.Builder
	_ = ast.Walk(parent, func(node ast.Node, entering bool) (ast.WalkStatus, error) { // It returns no error.
		if !entering || node != parent && node.Kind() == ast.KindImage {
			return ast.WalkSkipChildren, nil
		}
		switch node := node.(type) {
		case *ast.Text:
			words.WriteString(node.Value.Value(source))
		case *ast.CodeSpan:
			words.WriteString(node.Value.Value(source))
		case *ast.AutoLink:
			words.WriteString(node.Label.Value(source))
		}
		return ast.WalkContinue, nil
	})
	return words.String()
}
