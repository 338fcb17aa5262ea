package headers

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/proto"
)

const (
	// Import marks the tag of a PUT as imported. A GET or HEAD that has it gets it back if the tag is so marked.
	Import = "X-Atoll-Import"
	// Earlier lists the digests that an imported tag has pointed at, the oldest first, separated by spaces.
	Earlier = "X-Atoll-Earlier"
	// Pushed marks the tag of a PUT as a copy, and says when it was pushed at its source, in Unix milliseconds; 0 if that is not
	// known. A GET or HEAD that has it, with any value, gets the tag's own time back.
	Pushed = "X-Atoll-Pushed"
	// Copied comes with that answer. It is true if an import or a mirror has set the tag, and false if somebody else has.
	// On a PUT it says that an import or a mirror brings the manifest, so that a tombstone refuses it.
	Copied = "X-Atoll-Copied"
	// Tombstone comes with a 404 for a digest, if the request has Pushed. It says why the manifest is to stay away.
	Tombstone = "X-Atoll-Tombstone"
	// Private says whether the repository is in a private project. A request for tags that has it, with any value, gets it back.
	Private = "X-Atoll-Private"
	// MaxEarlier bounds the list of Earlier. Proxies take header lines of 8 KiB.
	MaxEarlier = 100
)

// TagImport parses the headers of an import; nil without them.
func TagImport(header http.Header) (*proto.TagImport, error) {
	if header.Get(Import) == "" {
		return nil, nil
	}
	earlier := strings.Fields(header.Get(Earlier))
	if len(earlier) > MaxEarlier || slices.ContainsFunc(earlier, func(digest string) bool { return reference.CheckDigest(digest) != nil }) {
		return nil, refusal.New(refusal.ErrDigestInvalid, fmt.Sprintf("%s is not a list of at most %d digests", Earlier, MaxEarlier), nil)
	}
	return &proto.TagImport{Earlier: earlier}, nil
}

// TagOrigin parses the header Pushed; nil without it. A value that is no time counts as an unknown one.
func TagOrigin(header http.Header) *proto.TagOrigin {
	if header.Get(Pushed) == "" {
		return nil
	}
	unixMS, err := strconv.ParseInt(header.Get(Pushed), 10, 64)
	if err != nil {
		unixMS = 0
	}
	return &proto.TagOrigin{PushedUnixMs: unixMS}
}

// SetPushed sets that header. The zero time stands for an unknown one.
func SetPushed(header http.Header, pushed time.Time) {
	header.Set(Pushed, strconv.FormatInt(max(pushed.UnixMilli(), 0), 10))
}
