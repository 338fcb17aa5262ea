package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/slowhash"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Bounds of an account.
const (
	// MaxSecrets is how many secrets a robot can have at a time.
	MaxSecrets = 5
	// MaxGroups is how many groups an account can be in, and how many a session can list itself.
	MaxGroups = 100
	// MaxDescriptionBytes bounds the description of an account.
	MaxDescriptionBytes = 1024
	// maxPasswordHashBytes bounds a password's hash; bcrypt's have 60 bytes.
	maxPasswordHashBytes = 128
	// secretHashBytes is the length of a SHA-256.
	secretHashBytes = 32
)

// accountNamesLevel is the level from which accounts and groups can have names like those of people and mailboxes.
const accountNamesLevel = 2

// personalSecretsLevel is the level from which users can have secrets besides their password, for programs of theirs.
const personalSecretsLevel = 2

// firstAccountName is the grammar of account and group names below that level.
var firstAccountName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// AccountNameRule describes valid names in errors.
const AccountNameRule = "a name has 1 to 255 bytes, begins with a letter or digit, and has no colon, *, ? or control character"

func init() {
	declareCommand((*commandTx).putAccount, commandKind{
		action:       proto.ChangeAction_CHANGE_ACTION_ACCOUNT_CHANGED,
		writes:       string(bucketAccounts),
		subject:      func(c *proto.Command) string { return c.GetPutAccount().GetAccount().GetName() },
		contentLevel: accountLevel,
		precheck:     func(c *proto.Command) error { return checkAccount(c.GetPutAccount().GetAccount()) },
		details: func(_ *Store, c *proto.Command) ([]string, error) {
			return diffAccounts(c.GetPutAccount().GetPrevious(), c.GetPutAccount().GetAccount()), nil
		},
	})
	declareCommand((*commandTx).deleteAccount, commandKind{
		action:  proto.ChangeAction_CHANGE_ACTION_ACCOUNT_DELETED,
		removes: string(bucketAccounts),
		subject: func(c *proto.Command) string { return c.GetDeleteAccount().GetName() },
	})
}

// IsAccountName reports whether a user, a robot or a group can have this name.
func IsAccountName(name string) bool {
	folded, ok := policy.FoldName(name)
	return ok && isFoldedAccountName(folded)
}

// isFoldedAccountName is the state machine's check of a name. It looks at bytes alone, since two releases may have
// different Unicode tables; Store has folded the case before. A colon would end the name in Basic credentials and
// marks users of other issuers; * and ? are for patterns.
func isFoldedAccountName(name string) bool {
	first := name != "" && (name[0] >= utf8.RuneSelf || 'a' <= name[0] && name[0] <= 'z' || '0' <= name[0] && name[0] <= '9')
	return first && len(name) <= nameBytes && utf8.ValidString(name) && !strings.HasSuffix(name, " ") &&
		!strings.ContainsFunc(name, func(r rune) bool {
			return r < ' ' || r == 0x7f || 'A' <= r && r <= 'Z' || strings.ContainsRune(":*?", r)
		})
}

// accountLevel returns the level that the names and secrets of an account require.
func accountLevel(command *proto.Command) uint32 {
	account := command.GetPutAccount().GetAccount()
	isNew := func(name string) bool { return !firstAccountName.MatchString(name) }
	switch {
	case slices.ContainsFunc(slowHashes(account), slowhash.IsApproved):
		return approvedHashLevel
	case account.GetKind() == proto.AccountKind_ACCOUNT_KIND_USER && len(account.GetSecrets()) > 0:
		return personalSecretsLevel
	case isNew(account.GetName()) || slices.ContainsFunc(account.GetGroups(), isNew):
		return accountNamesLevel
	}
	return OldestLevel
}

// putAccount creates or changes an account, unless it has changed since the proposer read it.
func (c *commandTx) putAccount(command *proto.PutAccount) error {
	if err := checkAccount(command.GetAccount()); err != nil {
		return err
	}
	key := keyOf(command.GetAccount().GetName())
	current, err := c.view.findRecord[*proto.Account](bucketAccounts, key)
	if err != nil {
		return err
	}
	if err := c.checkPolicy(command.PolicyRevision); err != nil {
		return err
	}
	if err := c.checkProject(command.GetAccount().GetProject(), command.GetProjectRevision()); err != nil {
		return err
	}
	if !pb.Equal(current, command.GetPrevious()) { // a nil message equals nil only
		return refuse(proto.Refusal_REFUSAL_CHANGED, "account %q has changed, or exists already", command.GetAccount().GetName())
	}
	next := pb.Clone(command.GetAccount()).(*proto.Account)
	next.UpdatedUnixMs = c.now
	switch {
	case current == nil:
		next.Generation, next.CreatedUnixMs = c.At.LogIndex, c.now
	case next.GetKind() != current.GetKind():
		return invalid("account %q can't change between user and robot; create another account", next.GetName())
	default:
		next.Generation, next.CreatedUnixMs = current.GetGeneration(), current.GetCreatedUnixMs()
		if endsLogins(current, next, c.now) {
			// A log index is never used again, so a later account of the same name can't revive old logins.
			next.Generation = max(current.GetGeneration()+1, c.At.LogIndex)
		}
	}
	if err := c.recordOrigin(current, next, command.GetAccount()); err != nil {
		return err
	}
	if err := c.followAccountChange(current, next); err != nil {
		return err
	}
	if err := c.moveRobot(next.GetName(), current.GetProject(), next.GetProject()); err != nil {
		return err
	}
	return c.put(bucketAccounts, key, next)
}

// endsLogins reports whether a change takes away something that somebody may have logged in with, so that
// tokens and certificates made from it must end as well. Groups are looked up at each request and need no
// such end. A secret with a later expiry does not end now.
func endsLogins(current, next *proto.Account, now int64) bool {
	if !current.GetDisabled() && next.GetDisabled() {
		return true
	}
	if !samePassword(current, next) {
		return true
	}
	if next.GetKind() == proto.AccountKind_ACCOUNT_KIND_USER {
		return false // What was made from a user's secret names it, and ends with it alone.
	}
	for _, secret := range current.GetSecrets() {
		keeps := func(kept *proto.AccountSecret) bool { return SameSecret(secret, kept) && secretCounts(kept, now) }
		if secretCounts(secret, now) && !slices.ContainsFunc(next.GetSecrets(), keeps) {
			return true
		}
	}
	return false
}

// secretCounts reports whether a secret is valid at a time, in Unix milliseconds.
func secretCounts(secret *proto.AccountSecret, now int64) bool {
	return secret.GetExpiresUnixMs() == 0 || now < secret.GetExpiresUnixMs()
}

// checkAccount refuses accounts that no correct node proposes.
func checkAccount(account *proto.Account) error {
	switch {
	case !isFoldedAccountName(account.GetName()):
		return invalid("account name %q: %s", account.GetName(), AccountNameRule)
	case account.GetKind() != proto.AccountKind_ACCOUNT_KIND_USER && account.GetKind() != proto.AccountKind_ACCOUNT_KIND_ROBOT:
		return invalid("account %q has the unknown kind %v", account.GetName(), account.GetKind())
	case account.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT && len(account.GetPasswordHash()) > 0:
		return invalid("account %q is a robot and can't have a password", account.GetName())
	case len(account.GetPasswordHash()) > maxPasswordHashBytes:
		return invalid("account %q has a password hash of %d bytes", account.GetName(), len(account.GetPasswordHash()))
	case len(account.GetImportFingerprint()) > secretHashBytes:
		return invalid("account %q has a fingerprint of %d bytes", account.GetName(), len(account.GetImportFingerprint()))
	case len(account.GetDescription()) > MaxDescriptionBytes:
		return invalid("account %q has a description of %d bytes, more than %d", account.GetName(), len(account.GetDescription()), MaxDescriptionBytes)
	case len(account.GetGroups()) > MaxGroups:
		return invalid("account %q is in %d groups, more than %d", account.GetName(), len(account.GetGroups()), MaxGroups)
	case len(account.GetSecrets()) > MaxSecrets:
		return invalid("account %q has %d secrets, more than %d", account.GetName(), len(account.GetSecrets()), MaxSecrets)
	}
	groups := map[string]bool{}
	for _, group := range account.GetGroups() {
		if !isFoldedAccountName(group) || groups[group] {
			return invalid("account %q has the group %q, which is no valid name or is listed twice", account.GetName(), group)
		}
		groups[group] = true
	}
	if err := cmp.Or(checkOwnRules(account), checkInvitation(account)); err != nil {
		return err
	}
	return checkSecrets(account)
}

func checkSecrets(account *proto.Account) error {
	ids := map[string]bool{}
	for _, secret := range account.GetSecrets() {
		if !firstAccountName.MatchString(secret.GetId()) || ids[secret.GetId()] || !hasValidHash(secret) || len(secret.GetDescription()) > MaxDescriptionBytes {
			return invalid("account %q has a malformed or duplicate secret %q", account.GetName(), secret.GetId())
		}
		ids[secret.GetId()] = true
	}
	return nil
}

func (c *commandTx) deleteAccount(command *proto.DeleteAccount) error {
	if command.GetOutsider() != "" {
		return c.removeOutsider(command)
	}
	key, current := keyOf(command.GetName()), &proto.Account{}
	found, err := c.Record(bucketAccounts, key, current)
	if err != nil {
		return err
	}
	if !found {
		return refuse(proto.Refusal_REFUSAL_ACCOUNT_UNKNOWN, "%q", command.GetName())
	}
	if err := c.checkPolicy(command.PolicyRevision); err != nil {
		return err
	}
	if err := c.checkProject(current.GetProject(), command.GetProjectRevision()); err != nil {
		return err
	}
	if command.GetPrevious() != nil && !pb.Equal(current, command.GetPrevious()) {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "account %q has changed", command.GetName())
	}
	return errors.Join(c.dropAccount(command.GetName(), current.GetProject()), c.noteRemoved(current), c.stopWorkOf(subjectWord(current)))
}

// account returns an account, or ErrAccountUnknown.
func (v view) account(name string) (*proto.Account, error) {
	account, err := v.findRecord[*proto.Account](bucketAccounts, keyOf(name))
	if err == nil && account == nil {
		return nil, ErrAccountUnknown
	}
	return account, err
}

// SubjectOf returns the policy's subject for an account.
func SubjectOf(account *proto.Account) policy.Subject {
	kind := policy.User
	if account.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT {
		kind = policy.Robot
	}
	return policy.Subject{Kind: kind, Name: account.GetName(), Groups: account.GetGroups(), Own: policy.CompileOwn(account.GetRules()), Project: account.GetProject()}
}

// Account returns an account by its name, ignoring case. It contains hashes of secrets, which must not be
// shown. Errors: ErrAccountUnknown, ErrUnavailable.
func (s *Store) Account(ctx context.Context, name string) (*proto.Account, error) {
	name, _ = policy.FoldName(name)
	return s.readCurrent(ctx, func(v view) (*proto.Account, error) { return v.account(name) })
}

// LocalAccount is Account from this node's state, without asking other nodes. Errors:
// ErrAccountUnknown, ErrCorrupt, ErrClosed.
func (s *Store) LocalAccount(name string) (*proto.Account, error) {
	name, _ = policy.FoldName(name)
	return s.readLocal(func(v view) (*proto.Account, error) { return v.account(name) })
}

// Accounts returns at most limit accounts with names after the given one, sorted by name, and whether there
// are more. Error: ErrUnavailable.
func (s *Store) Accounts(ctx context.Context, after string, limit int) (accounts []*proto.Account, more bool, err error) {
	limit = pageLimit(limit)
	err = s.read(ctx, func(v view) error {
		return v.Scan(bucketAccounts, span{After: []byte(after)}, func(name, value []byte) error {
			if len(accounts) == limit {
				more = true
				return errStop
			}
			account := &proto.Account{}
			accounts = append(accounts, account)
			return state.Decode(bucketAccounts, name, value, account)
		})
	})
	return accounts, more, err
}

// VisitLocalAccounts calls visit for each account in this node's state, sorted by name, without asking other nodes. visit runs in a
// transaction, and must not wait. The state may change meanwhile. Errors: ErrCorrupt, ErrClosed.
func (s *Store) VisitLocalAccounts(visit func(*proto.Account)) error {
	return s.visitRecords(bucketAccounts, func(_ string, account *proto.Account) { visit(account) })
}

// PutAccount creates an account if previous is nil; otherwise it changes the account if that still equals
// previous. Name and groups are stored as folded by policy.FoldName; the state machine sets generation and
// times. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutAccount(ctx context.Context, account, previous *proto.Account) error {
	return s.putAccount(ctx, account, &proto.PutAccount{Previous: previous})
}

// putAccount is PutAccount with the conditions that the command has.
func (s *Store) putAccount(ctx context.Context, account *proto.Account, command *proto.PutAccount) error {
	account = pb.Clone(account).(*proto.Account)
	names := append([]string{account.GetName()}, account.GetGroups()...)
	for i, name := range names {
		if !IsAccountName(name) {
			return fmt.Errorf("%w: %q can't be the name of an account or group: %s", ErrInvalid, name, AccountNameRule)
		}
		names[i], _ = policy.FoldName(name)
	}
	account.Name, account.Groups = names[0], names[1:]
	command.Account = account
	return s.submit(ctx, command)
}

// DeleteAccount deletes an account and ends its logins. Errors: ErrAccountUnknown, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) DeleteAccount(ctx context.Context, name string) error {
	name, _ = policy.FoldName(name)
	return s.submit(ctx, &proto.DeleteAccount{Name: name})
}
