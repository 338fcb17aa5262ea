package audit

import (
	"io"

	"github.com/atollregistry/atoll/metadata"
)

// VisibleLog returns a writer for a log of JSON lines, one in each call. Names in a log come from outside, so it escapes what a
// terminal could take for a command, and hides what looks like a secret.
func VisibleLog(w io.Writer) io.Writer { return visibleLog{w} }

type visibleLog struct{ w io.Writer }

// Write implements io.Writer.
func (v visibleLog) Write(line []byte) (int, error) {
	if _, err := v.w.Write(VisibleJSON(metadata.HideSecrets(line))); err != nil {
		return 0, err
	}
	return len(line), nil
}

// WithoutSecrets hides what looks like a secret in a text for a terminal, whose output a pipeline may keep.
func WithoutSecrets(text string) string { return string(metadata.HideSecrets([]byte(text))) }
