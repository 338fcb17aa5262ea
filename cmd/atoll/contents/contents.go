// Package contents has the commands that show what is in the registry, and delete it.
package contents

import (
	"cmp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// latest is the tag of a reference without any, as for other clients.
const latest = "latest"

// nameOf returns how people call an image, and what names it in its repository.
func nameOf(ref reference.Reference) (name, named string) {
	if ref.Digest != "" {
		return ref.Repository + "@" + ref.Digest, ref.Digest
	}
	named = cmp.Or(ref.Tag, latest)
	return ref.Repository + ":" + named, named
}

// date writes a time for people.
func date(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}

// person writes who did something as people do: ann for user:ann.
func person(subject string) string { return strings.TrimPrefix(subject, "user:") }

// shortDigest is the beginning of a digest, which tells it from others for the eye.
func shortDigest(digest string) string {
	_, encoded, _ := strings.Cut(digest, ":")
	return encoded[:min(len(encoded), 12)]
}

// maxCell is how many characters of a long text, such as a step of a build, a table shows.
const maxCell = 100

func clip(text string) string {
	if runes := []rune(text); len(runes) > maxCell {
		return string(runes[:maxCell-1]) + "…"
	}
	return text
}
