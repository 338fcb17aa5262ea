// Package yamltext reads the YAML that people write, so that all of atoll's files accept the same forms. It also explains why a text
// that looks right is not the YAML that was meant: the YAML library names only the token that it stumbled over.
package yamltext

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// bracketed matches an IPv6 address without quotes, which YAML reads as a list.
var bracketed = regexp.MustCompile(`[ ,\[]\[[0-9A-Fa-f.]*:[0-9A-Fa-f:.]*\]`)

// bareStar matches a * without quotes, which YAML reads as an alias.
var bareStar = regexp.MustCompile(`(^|[ ,\[])\*([^A-Za-z0-9_]|$)`)

const curlyQuotes = "“”„‘’‚«»"

// curlyQuote matches the quote of a word processor at the start of a key or a value. To YAML it is a letter.
var curlyQuote = regexp.MustCompile(`(^|[-:,\[{]) *[` + curlyQuotes + `]`)

// maxLookalikes bounds the errors for one text.
const maxLookalikes = 5

// Explain returns the error from reading a text, preceded by the text's lookalikes, which are its likely cause. It returns nil for nil.
func Explain(text string, err error) error {
	if err == nil {
		return nil
	}
	if causes := Lookalikes(text); len(causes) > 0 {
		return errors.Join(append(causes, err)...)
	}
	return err
}

// Lookalikes finds what looks right to people but not to YAML. Report it only for a text with errors, since in some places it
// does no harm.
func Lookalikes(text string) (faults []error) {
	number := 0
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		number++
		isUTF8 := utf8.ValidString(line)
		line, _, _ = strings.Cut(strings.TrimRight(line, "\r\n"), "#") // Browsers end the lines of a form with CR LF.
		odd := strings.IndexFunc(line, isInvisible)
		switch {
		case len(faults) == maxLookalikes:
			return faults
		case !isUTF8:
			faults = append(faults, fmt.Errorf("line %d is not UTF-8: save the file as UTF-8", number))
		case textfile.IsFence(line):
			faults = append(faults, textfile.FenceError(number))
		case odd >= 0 && line[odd] == '\t':
			faults = append(faults, fmt.Errorf("line %d has a tab: use spaces", number))
		case odd >= 0:
			faults = append(faults, fmt.Errorf("line %d has an invisible character or a special space (%U): use a plain space", number, []rune(line[odd:])[0]))
		case curlyQuote.MatchString(line):
			faults = append(faults, fmt.Errorf(`line %d has curly quotes: use straight ones, " or '`, number))
		case bareStar.MatchString(strings.TrimSpace(line)):
			faults = append(faults, fmt.Errorf("line %d: a text that begins with * needs quotes: \"*\"", number))
		case bracketed.MatchString(line):
			faults = append(faults, fmt.Errorf("line %d has an address in brackets, which YAML reads as a list: quote it, as in \"[::]:5000\"", number))
		}
	}
	return faults
}
