package headers

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/proto"
)

// MaxETags is how many entity tags one request may list.
const MaxETags = 64

// Precondition parses If-Match and If-None-Match of a request that changes a tag or manifest (RFC 9110 section 13.1);
// nil without them. Entity tags are quoted digests, as in responses to GET and HEAD. The state machine checks the
// precondition in the same step as the change. If a client repeats a request because it got no response, its own first
// try may make the precondition fail: the error says what is there.
func Precondition(header http.Header) (*proto.Precondition, error) {
	wanted := &proto.Precondition{}
	anything, tags, err := parseETags(header, "If-Match")
	if err != nil {
		return nil, err
	}
	wanted.Exists = anything || len(tags) > 0
	for _, tag := range tags {
		// Comparison is strong: a weak tag, or one that is no digest, matches nothing.
		wanted.Digests = append(wanted.Digests, tag.strong())
	}
	anything, tags, err = parseETags(header, "If-None-Match")
	if err != nil {
		return nil, err
	}
	wanted.Missing = anything
	for _, tag := range tags {
		if tag.opaque != "" { // what does not exist has no digest
			wanted.NotDigests = append(wanted.NotDigests, tag.opaque)
		}
	}
	if !wanted.Exists && !wanted.Missing && len(wanted.NotDigests) == 0 {
		return nil, nil
	}
	return wanted, nil
}

// entityTag is an entity tag (RFC 9110 section 8.8.3).
type entityTag struct {
	opaque string
	weak   bool
}

// strong returns the digest that must match.
func (e entityTag) strong() string {
	if e.weak || e.opaque == "" {
		return "never"
	}
	return e.opaque
}

// parseETags parses the entity tags of a header. anything says that it is "*", which must stand alone.
func parseETags(header http.Header, name string) (anything bool, tags []entityTag, err error) {
	lines := header.Values(name)
	rest := strings.Join(lines, ",")
	malformed := refusal.New(refusal.ErrPreconditionInvalid, name+" is not * or a list of quoted digests", nil)
	if strings.Trim(rest, " \t") == "*" {
		return true, nil, nil
	}
	for {
		rest = strings.TrimLeft(rest, " \t,")
		if rest == "" {
			break
		}
		var tag entityTag
		rest, tag.weak = strings.CutPrefix(rest, "W/")
		quoted, found := strings.CutPrefix(rest, `"`)
		if !found {
			return false, nil, malformed
		}
		tag.opaque, rest, found = strings.Cut(quoted, `"`)
		rest = strings.TrimLeft(rest, " \t")
		if !found || !isETagText(tag.opaque) || (rest != "" && rest[0] != ',') {
			return false, nil, malformed
		}
		if len(tags) == MaxETags {
			return false, nil, refusal.New(refusal.ErrPreconditionInvalid, fmt.Sprintf("%s has more than %d entity tags", name, MaxETags), nil)
		}
		tags = append(tags, tag)
	}
	if len(lines) > 0 && len(tags) == 0 {
		return false, nil, malformed // it would hold for nothing, or for anything
	}
	return false, tags, nil
}

// isETagText reports whether text may stand inside an entity tag's quotes.
func isETagText(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f })
}

// MatchesETag reports whether an If-None-Match header lists the entity tag (RFC 9110 section 13.1.2).
func MatchesETag(header, etag string) bool {
	for candidate := range strings.SplitSeq(header, ",") {
		candidate = strings.TrimPrefix(strings.TrimSpace(candidate), "W/")
		if candidate == etag || candidate == "*" {
			return true
		}
	}
	return false
}
