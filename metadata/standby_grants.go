package metadata

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Accounts, projects and groups of edges have grants that are revoked one by one. An old primary lists those that it still has, and the
// new one revokes all others. It adds none, since a name may belong to somebody else there.

// sieve is asked about each grant of a record, by its name. What it refuses is taken away.
type sieve func(format string, args ...any) (keep bool)

// sift passes the grants of a record through a sieve. It reports whether that kind of record has any.
func (s *Store) sift(record pb.Message, keep sieve) bool {
	switch record := record.(type) {
	case *proto.Account:
		siftAccount(record, s.cfg.Now().UnixMilli(), keep)
	case *proto.Project:
		siftProject(record, keep)
	case *proto.EdgeGroup:
		s.siftEdgeGroup(record, keep)
	default:
		return false
	}
	return true
}

// shortHash keeps the list of a large project small. Sites of different releases compare these, so names must not change.
func shortHash(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// markOf tells secrets apart, and reveals nothing of them.
func markOf(secret []byte) string {
	sum := sha256.Sum256(secret)
	return fmt.Sprintf("%x", sum[:4])
}

func siftAccount(account *proto.Account, now int64, keep sieve) {
	account.Disabled = account.GetDisabled() || !keep("the right to log in")
	password := account.GetPasswordHash()
	if imported := account.GetImportFingerprint(); len(imported) > 0 { // The first login replaces an imported hash.
		password = imported
	}
	if len(password) > 0 && !keep("password %s", markOf(password)) {
		account.PasswordHash = nil
		account.ImportFingerprint = nil
	}
	if invitation := account.GetInvitation(); invitation != nil && !keep("invitation %s", markOf(invitation.GetSha256())) {
		account.Invitation = nil
	}
	account.Secrets = slices.DeleteFunc(account.Secrets, func(secret *proto.AccountSecret) bool {
		return secretCounts(secret, now) && !keep("secret %s", secret.GetId())
	})
	account.Groups = slices.DeleteFunc(account.Groups, func(group string) bool { return !keep("group %s", group) })
	var rules []*proto.PolicyRule
	for _, rule := range account.GetRules() {
		rules = append(rules, siftRule(rule, keep)...)
	}
	account.Rules = rules
}

// siftRule returns the rule if all of it stays, or else one for each of its patterns that has a right left.
func siftRule(rule *proto.PolicyRule, keep sieve) (left []*proto.PolicyRule) {
	isWhole := true
	for _, pattern := range rule.GetRepositories() {
		part := pb.CloneOf(rule)
		part.Repositories = []string{pattern}
		part.Rights = slices.DeleteFunc(part.Rights, func(right string) bool { return !keep("%s in %s", right, pattern) })
		isWhole = isWhole && len(part.GetRights()) == len(rule.GetRights())
		if len(part.GetRights()) > 0 {
			left = append(left, part)
		}
	}
	if isWhole {
		return []*proto.PolicyRule{rule}
	}
	return left
}

// siftProject takes a role or a visibility to include all lower ones, so that a raised one revokes nothing.
func siftProject(project *proto.Project, keep sieve) {
	for step := proto.Visibility_VISIBILITY_INTERNAL; step <= project.GetVisibility(); step++ {
		if !keep("visibility %s or wider", lastWord(step)) {
			project.Visibility = step - 1
		}
	}
	for _, member := range project.GetMembers() {
		for step := proto.Role_ROLE_READER; step <= member.GetRole(); step++ {
			if !keep("%s as %s or higher", member.GetSubject(), lastWord(step)) {
				member.Role = step - 1
			}
		}
	}
	project.Members = slices.DeleteFunc(project.Members, func(member *proto.Member) bool { return member.GetRole() == proto.Role_ROLE_UNSPECIFIED })
}

// lastWord turns ROLE_OWNER into owner.
func lastWord(value fmt.Stringer) string {
	_, word, _ := strings.Cut(value.String(), "_")
	return strings.ToLower(word)
}

func (s *Store) siftEdgeGroup(group *proto.EdgeGroup, keep sieve) {
	group.Tokens = slices.DeleteFunc(group.Tokens, func(token *proto.EdgeToken) bool {
		return token.GetExpiresUnixMs() > s.cfg.Now().UnixMilli() && !keep("token %d", token.GetSerial())
	})
	group.Open = slices.DeleteFunc(group.Open, func(pattern string) bool { return !keep("open %s", pattern) })
	group.Warmers = slices.DeleteFunc(group.Warmers, func(subject string) bool { return !keep("warmer %s", subject) })
	group.RetiredKeys = slices.DeleteFunc(group.RetiredKeys, func(key *proto.RetiredEdgeKey) bool { return !keep("key %s", markOf(key.GetSeed())) })
	if !keep("key %s", markOf(group.GetSeed())) {
		s.ResetEdgeKey(group)
		group.Epoch++
	}
}

// grantsOf returns nil for a kind of record that has none.
func (s *Store) grantsOf(record pb.Message) *proto.Grants {
	grants := &proto.Grants{}
	list := func(format string, args ...any) bool {
		grants.Hashes = append(grants.Hashes, shortHash(fmt.Sprintf(format, args...)))
		return true
	}
	if !s.sift(record, list) {
		return nil
	}
	if group, ok := record.(*proto.EdgeGroup); ok {
		grants.EdgeRemovals = group.GetRemovals()
	}
	return grants
}

// essenceOf hashes a record that has grants, apart from what says when it was changed. It returns 0 for other kinds.
func essenceOf(record pb.Message) uint64 {
	record = pb.Clone(record)
	switch record := record.(type) {
	case *proto.Account:
		record.Generation, record.UpdatedUnixMs = 0, 0
	case *proto.Project:
		record.Id, record.Revision, record.UpdatedUnixMs, record.RetentionChangedUnixMs = 0, 0, 0, 0
	case *proto.EdgeGroup:
		record.Revision, record.Epoch = 0, 0
		for _, removal := range record.GetRemovals() {
			removal.UntilUnixMs = 0
		}
	default:
		return 0
	}
	encoded, err := encode(record)
	if err != nil {
		return 0
	}
	return shortHash(string(encoded))
}

// revoke takes from a record what another site's no longer grants, and names that.
func (s *Store) revoke(record pb.Message, theirs *proto.Grants) (revoked []string) {
	if group, ok := record.(*proto.EdgeGroup); ok {
		for _, removal := range theirs.GetEdgeRemovals() {
			token := removal.GetToken()
			if removal.GetName() != "" { // Later tokens are this site's own.
				token = min(token, group.GetLastToken())
			}
			if token <= group.GetLastToken() && !IsEdgeRemoved(group, removal.GetName(), token) {
				AddEdgeRemoval(group, removal.GetName(), token, s.cfg.Now())
				revoked = append(revoked, "edge "+cmp.Or(removal.GetName(), fmt.Sprint("of token ", token)))
			}
		}
	}
	account, _ := record.(*proto.Account)
	hadLogin := hasLogin(account)
	s.sift(record, func(format string, args ...any) bool {
		name := fmt.Sprintf(format, args...)
		kept := slices.Contains(theirs.GetHashes(), shortHash(name))
		if !kept {
			revoked = append(revoked, name)
		}
		return kept
	})
	if hadLogin && !hasLogin(account) {
		revoked[len(revoked)-1] += " (which leaves no password or secret: set a new one)"
	}
	return revoked
}

func hasLogin(account *proto.Account) bool {
	return len(account.GetPasswordHash()) > 0 || len(account.GetSecrets()) > 0
}

// RepeatRevocations revokes what another site's account, project or group of edges no longer grants, unless this site has written that
// record since. It names what it has revoked, and reports whether the records are equal then. A dry run tells that also of a record
// that was written. Errors: ErrInvalid, and those of the commands.
func (s *Store) RepeatRevocations(ctx context.Context, theirs *proto.StrandedRecord, dryRun bool) (revoked []string, equal bool, _ error) {
	k, err := kindOfKey(theirs.GetKey())
	guarded := s
	if err == nil && !dryRun {
		guarded, err = s.ifUnchanged(ctx, theirs)
	}
	if err != nil {
		return nil, false, err
	}
	key := theirs.GetKey().GetKey()
	own, err := s.readLocal(func(v view) (pb.Message, error) {
		value, found, err := v.Value(bucket(k.Bucket), key)
		if err != nil || !found || k.Message == nil {
			return nil, err
		}
		record, err := k.decode(key, value)
		return opened(v.keys, record), err
	})
	if err != nil {
		return nil, false, err
	}
	next := pb.Clone(own)
	revoked = s.revoke(next, theirs.GetGrants())
	equal = essenceOf(next) == theirs.GetEssence()
	if len(revoked) == 0 || dryRun {
		return revoked, equal, nil
	}
	switch next := next.(type) {
	case *proto.Account:
		err = guarded.PutAccount(ctx, next, own.(*proto.Account))
	case *proto.Project:
		err = guarded.EditProject(ctx, next.GetName(), func(*policy.Compiled, *proto.Project) (ProjectEdit, error) { return ProjectEdit{Next: next}, nil })
	case *proto.EdgeGroup:
		err = guarded.PutEdgeGroup(ctx, next)
	}
	return revoked, equal, err
}
