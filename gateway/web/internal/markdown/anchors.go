package markdown

import (
	"strconv"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/util"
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

// wordsOf returns a heading's text without its markup and images.
func wordsOf(heading *ast.Heading, source []byte) string {
	var words []byte
	_ = ast.Walk(heading, func(node ast.Node, entering bool) (ast.WalkStatus, error) { // It returns no error.
		if !entering || node.Kind() == ast.KindImage {
			return ast.WalkSkipChildren, nil
		}
		switch node := node.(type) {
		case *ast.Text:
			words = append(words, node.Value(source)...)
		case *ast.AutoLink:
			words = append(words, node.Label(source)...)
		}
		return ast.WalkContinue, nil
	})
	return string(util.ResolveEntityNames(words))
}
