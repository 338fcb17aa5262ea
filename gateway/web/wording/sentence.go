package wording

import (
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/atollregistry/atoll/gateway/web/message"
)

// The API speaks to programs and to people at a shell, so its messages begin in lower case. On pages they are sentences.

// durations are as Go writes them: 5m0s.
var durations = regexp.MustCompile(`\b(\d+h)?(\d+m)?\d+s\b`)

// confirmation is a remedy by a flag, for which a page has a box.
var confirmation = regexp.MustCompile(`(confirm th(?:is|at)) with --[a-z-]+`)

// userNames are shown without the prefix that they have in rules.
var userNames = strings.NewReplacer(" no user:", " no user ", " user:", " ")

func durationWord(text string) string {
	d, err := time.ParseDuration(text)
	if err != nil {
		return text
	}
	var words []string
	for _, unit := range []struct {
		length time.Duration
		noun   string
	}{{time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}} {
		if n := int(d / unit.length); n > 0 || unit.length == time.Second && len(words) == 0 {
			words = append(words, Count(n, unit.noun))
		}
		d %= unit.length
	}
	return strings.Join(words, " ")
}

// Sentence makes a sentence for people of a message of the API.
func Sentence(text string) string {
	parts := message.Parts(text)
	text = ""
	for _, part := range parts {
		if part.Kind == message.Text {
			part.Text = userNames.Replace(" " + durations.ReplaceAllStringFunc(part.Text, durationWord))[1:]
			part.Text = confirmation.ReplaceAllString(part.Text, "$1 below")
		}
		text += part.Text
	}
	first, _, _ := strings.Cut(text, " ")
	if strings.ContainsFunc(first, func(c rune) bool { return !unicode.IsLower(c) && c != '\'' }) || first == "" {
		return text // begins with a name, or as it should
	}
	letter, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(letter)) + text[size:]
}
