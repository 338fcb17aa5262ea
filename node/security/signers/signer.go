package signers

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/notaryproject/notation-go"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

// signer is a signer's record, made ready to verify. It has one of key, keyless and notation.
type signer struct {
	*proto.Signer
	repositories []policy.Repositories
	summary      string

	key      *key
	keyless  *keyless
	notation notation.Verifier
}

var signerName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

// Describe returns a line about a signer's key, trusted root or CA, or says why the signer can verify nothing.
func Describe(record *proto.Signer) (string, error) {
	switch {
	case !signerName.MatchString(record.GetName()):
		return "", fmt.Errorf("%.80q is no name for a signer: use up to 64 lower-case letters, digits, '.', '_' and '-', beginning with a letter or digit", record.GetName())
	case len(record.GetRepositories()) > metadata.MaxSignerRepositories:
		return "", fmt.Errorf("the signer has more than %d patterns of repositories: use wider ones", metadata.MaxSignerRepositories)
	case pb.Size(record) > metadata.MaxSignerBytes:
		return "", fmt.Errorf("the signer has more than %d bytes: leave out the authorities and logs that it does not use", metadata.MaxSignerBytes)
	}
	s, err := loadSigner(record)
	return s.summary, err
}

func loadSigner(record *proto.Signer) (s *signer, err error) {
	s = &signer{Signer: record}
	for _, pattern := range record.GetRepositories() {
		repositories, err := policy.ParseRepositories(pattern)
		if err != nil || pattern == "" {
			return s, fmt.Errorf("%q is no pattern of repositories: write one like team/app or team/**", pattern)
		}
		s.repositories = append(s.repositories, repositories)
	}
	hasKey, hasRoot, hasCA := record.GetKey() != "", record.GetTrustedRoot() != "", record.GetAuthorities() != ""
	switch {
	case hasKey && !hasRoot && !hasCA && record.GetIssuer() == "" && record.GetIdentity() == "":
		s.key, s.summary, err = loadKey(record.GetKey())
	case hasRoot && !hasKey && !hasCA:
		s.keyless, s.summary, err = loadKeyless(record.GetTrustedRoot(), record.GetIssuer(), record.GetIdentity())
	case hasCA && !hasKey && !hasRoot && record.GetIssuer() == "":
		s.notation, s.summary, err = loadNotation(record.GetAuthorities(), record.GetIdentity())
	default:
		return s, errors.New("give one of these: a key; a trusted root with an issuer and an identity; or a CA with an identity")
	}
	root := strings.ReplaceAll(record.GetTrustedRoot(), "\t", " ") // JSON allows tabs.
	return s, yamltext.Explain(cmp.Or(record.GetKey(), root, record.GetAuthorities()), err)
}

func (s *signer) countsIn(repository string) bool {
	return len(s.repositories) == 0 || slices.ContainsFunc(s.repositories, func(r policy.Repositories) bool { return r.Has(repository) })
}

// loadedSigners are the signers of one state.
type loadedSigners struct {
	records []*proto.Signer
	usable  []*signer
	// problems has a line for each of the others, which another release may have added.
	problems []string
}

func (v *Verifier) currentSigners() *loadedSigners {
	records := v.store.LocalSigners()
	if loaded := v.loaded.Load(); loaded != nil && slices.Equal(loaded.records, records) {
		return loaded
	}
	loaded := &loadedSigners{records: records}
	for _, record := range records {
		if s, err := loadSigner(record); err != nil {
			loaded.problems = append(loaded.problems, fmt.Sprintf("signer %s verifies nothing, and must be changed or removed: %v", record.GetName(), err))
		} else {
			loaded.usable = append(loaded.usable, s)
		}
	}
	v.loaded.Store(loaded)
	return loaded
}

// Problems returns a line for each signer that this node can't use.
func (v *Verifier) Problems() []string { return v.currentSigners().problems }
