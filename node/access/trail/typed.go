package trail

import (
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/node/operator/socket"
)

// Operators may type a secret where a name belongs. The refusal repeats it to them, but not to the logs, which others can
// read.

// LeftOut replaces what was typed in logs.
const LeftOut = "(omitted: may be a secret)"

// typedRefusal refuses a name that does not exist or is invalid.
type typedRefusal struct {
	socket.Refusal
	typed string
	// written is the refusal for the logs, without what was typed.
	written socket.Refusal
}

// Unwrap lets socket.Answer treat it as a refusal.
func (t typedRefusal) Unwrap() error { return t.Refusal }

// RefuseTyped returns a typedRefusal with the typed name quoted between before and after.
func RefuseTyped(before, typed, after string) error {
	return typedRefusal{Refusal: socket.Refusal(before + strconv.Quote(typed) + after), typed: typed, written: socket.Refusal(before + LeftOut + after)}
}

// hide removes what was typed from a text for the log, if it is the whole text or in quotes.
func (t typedRefusal) hide(text string) string {
	if text == t.typed {
		return LeftOut
	}
	return strings.ReplaceAll(text, strconv.Quote(t.typed), LeftOut)
}
