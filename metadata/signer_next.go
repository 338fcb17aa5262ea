package metadata

import (
	"encoding/json"
	"encoding/pem"
	"reflect"
	"regexp"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// earlierRevisionsLevel is the level from which proofs can outlast a change of their signer.
	earlierRevisionsLevel = 4
	// maxEarlierRevisions bounds those of one signer. The oldest give way.
	maxEarlierRevisions = 256
)

// NextSigner returns the record that replaces old, which may be nil: a copy of next with its revision, and with the earlier revisions
// whose proofs still count. Repositories make no difference here, since gates compare them when they read such a proof.
func NextSigner(old, next *proto.Signer) *proto.Signer {
	next = pb.CloneOf(next)
	next.Revision = SignerRevision(next)
	if old == nil { // A signer from a backup brings its earlier revisions along.
		return next
	}
	// Each of these accepts all signatures that those before it accept.
	revisions := append(slices.Clone(old.GetEarlierRevisions()), old.GetRevision())
	if acceptsAllOf(next, old) {
		revisions = slices.DeleteFunc(revisions, func(revision uint64) bool { return revision == next.Revision })
	} else { // Only a return to an earlier revision keeps any.
		revisions = revisions[:max(0, slices.Index(revisions, next.Revision))]
	}
	next.EarlierRevisions = revisions[max(0, len(revisions)-maxEarlierRevisions):]
	return next
}

// LocalNextSigner returns what PutSigner would store: NextSigner by this node's state.
func (s *Store) LocalNextSigner(next *proto.Signer) *proto.Signer {
	return NextSigner(s.LocalSigner(next.GetName()), next)
}

// acceptsAllOf reports whether next accepts every signature that old accepts. In doubt it says no. It follows node/security/signers.
func acceptsAllOf(next, old *proto.Signer) bool {
	switch {
	case old.GetTrustedRoot() != "":
		return next.GetIssuer() == old.GetIssuer() && coversIdentity(next.GetIdentity(), old.GetIdentity()) &&
			extendsRoot(next.GetTrustedRoot(), old.GetTrustedRoot())
	case old.GetAuthorities() != "":
		return coversSubject(next.GetIdentity(), old.GetIdentity()) && extendsPEM(next.GetAuthorities(), old.GetAuthorities())
	}
	return extendsPEM(next.GetKey(), old.GetKey())
}

// coversIdentity reports whether one pattern matches all names that another does. Only a * of next can match a * of old.
func coversIdentity(next, old string) bool {
	whole := `\A` + strings.ReplaceAll(regexp.QuoteMeta(next), `\*`, `.*`) + `\z`
	matches, err := regexp.MatchString(whole, old)
	return err == nil && matches
}

// coversSubject reports whether one distinguished name demands no attribute that another does not.
func coversSubject(next, old string) bool {
	if next == old || next == "*" {
		return true
	}
	escapesCommas := strings.ContainsAny(next+old, `\"`)
	return !escapesCommas && containsAll(subjectAttributes(old), subjectAttributes(next))
}

func subjectAttributes(subject string) (attributes []string) {
	for attribute := range strings.SplitSeq(subject, ",") {
		attributes = append(attributes, strings.Trim(attribute, " "))
	}
	return attributes
}

// extendsPEM reports whether next has all keys or certificates of old.
func extendsPEM(next, old string) bool {
	blocks := pemBlocks(old)
	return next == old || len(blocks) > 0 && containsAll(pemBlocks(next), blocks)
}

func pemBlocks(text string) (blocks [][]byte) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block.Bytes)
	}
	return blocks
}

// extendsRoot reports whether one of Sigstore's trusted roots has all authorities and logs of another, unchanged.
func extendsRoot(next, old string) bool {
	var before, after map[string]any
	if json.Unmarshal([]byte(old), &before) != nil || json.Unmarshal([]byte(next), &after) != nil {
		return next == old
	}
	for field := range before {
		if !containsAll(jsonList(after[field]), jsonList(before[field])) {
			return false
		}
	}
	return !tightensLogs(jsonList(after["tlogs"]), jsonList(before["tlogs"])) && !tightensLogs(jsonList(after["ctlogs"]), jsonList(before["ctlogs"]))
}

// tightensLogs reports whether added logs demand more. The first of its kind makes an entry in it necessary, and one with a known id
// replaces the other.
func tightensLogs(next, old []any) bool {
	idOf := func(log any) any {
		fields, _ := log.(map[string]any)
		return []any{fields["logId"], fields["log_id"]}
	}
	return slices.ContainsFunc(next, func(log any) bool {
		replaces := func(known any) bool {
			return reflect.DeepEqual(idOf(known), idOf(log)) && !reflect.DeepEqual(known, log)
		}
		return len(old) == 0 || slices.ContainsFunc(old, replaces)
	})
}

// jsonList returns the elements of a decoded value, if it is a list.
func jsonList(value any) []any {
	list, _ := value.([]any)
	return list
}

func containsAll[T any](list, wanted []T) bool {
	for _, one := range wanted {
		if !slices.ContainsFunc(list, func(other T) bool { return reflect.DeepEqual(one, other) }) {
			return false
		}
	}
	return true
}
