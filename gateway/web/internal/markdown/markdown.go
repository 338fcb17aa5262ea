// Package markdown renders READMEs, which anybody who may push has written. What it returns runs no script, loads nothing, and has
// no headings above the third level, so it can stand in any page.
package markdown

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"html/template"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
)

const (
	// maxSourceBytes is how much of a README is shown.
	maxSourceBytes = 256 << 10
	// maxHTMLBytes bounds the result: a long address can be used by thousands of short references.
	maxHTMLBytes = 1 << 20
	// patience is how long a page waits for a README. goldmark takes quadratic time for some texts, and can't be interrupted.
	patience = 500 * time.Millisecond
	// remembered is how many results are kept.
	remembered = 32
)

var shared = newFormatter(patience)

// Render returns a README as HTML. If that takes too long or gets too large, it returns the README as plain text and says so.
func Render(source string) template.HTML { return shared.render(source) }

// formatter works on one README at a time, so that hostile ones occupy one processor at most.
type formatter struct {
	patience time.Duration
	turn     chan struct{}
	results  *lru.Cache[[sha256.Size]byte, template.HTML]
}

func newFormatter(patience time.Duration) *formatter {
	results := bounded.Cache[[sha256.Size]byte, template.HTML](remembered)
	return &formatter{patience: patience, turn: make(chan struct{}, 1), results: results}
}

func (r *formatter) render(source string) template.HTML {
	var note template.HTML
	if len(source) > maxSourceBytes {
		source, note = source[:maxSourceBytes], `<p class="notes">This README is too long, and only its beginning is shown.</p>`
	}
	source = strings.ToValidUTF8(source, "\uFFFD")
	key := sha256.Sum256([]byte(source))
	if known, found := r.results.Get(key); found {
		return known + note
	}
	late := time.After(r.patience)
	select {
	case r.turn <- struct{}{}:
	case <-late:
		return asText(source) + note
	}
	done := make(chan template.HTML, 1)
	go func() {
		defer func() { <-r.turn }()
		result := convert(source)
		r.results.Add(key, result)
		done <- result
	}()
	select {
	case result := <-done:
		return result + note
	case <-late:
		return asText(source) + note
	}
}

func convert(source string) (result template.HTML) {
	defer func() {
		if recover() != nil { // No handler is above this goroutine, and a README must not end the node.
			result = asText(source)
		}
	}()
	common := asCommonMark(source)
	if !isShallow(common) {
		return asText(source)
	}
	var written boundedBuffer
	if content := []byte(common); readmeRenderer.Render(&written, content, readmeParser.Parse(content)) != nil {
		return asText(source)
	}
	return template.HTML(written.content.String()) //nolint:gosec // goldmark has escaped all text, and restrict has checked the links.
}

func asText(source string) template.HTML {
	const note = `<p class="notes">This README is too complex to format, so it is shown as it was written.</p>`
	return template.HTML(note + "<pre>" + template.HTMLEscapeString(source) + "</pre>") //nolint:gosec // It is escaped.
}

// boundedBuffer takes maxHTMLBytes.
type boundedBuffer struct{ content bytes.Buffer }

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.content.Len()+len(p) > maxHTMLBytes {
		return 0, errors.New("the HTML is too large")
	}
	return b.content.Write(p)
}
