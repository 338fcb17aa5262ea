package access

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// Account returns the account with this kind and name.
func (o *Access) Account(ctx context.Context, kind, name string) (access.Account, error) {
	record, err := o.accounts().Account(ctx, name)
	if err == nil {
		err = checkKind(record, kind)
	}
	if errors.Is(err, metadata.ErrAccountUnknown) {
		err = noAccount(kind, name)
	}
	if err != nil {
		return access.Account{}, err
	}
	return o.describe(record), nil
}

// Accounts returns all accounts of a kind, sorted by name.
func (o *Access) Accounts(ctx context.Context, kind string) ([]access.Account, error) {
	accounts := []access.Account{}
	manages := func(*atoll.Account) bool { return true }
	if o.team != nil {
		manages = o.team.manages()
	}
	err := o.everyAccount(ctx, func(record *atoll.Account) bool {
		if kindWord(record.Kind) == kind && manages(record) {
			accounts = append(accounts, o.describe(record))
		}
		return true
	})
	return accounts, err
}

// accountsAtOnce bounds the accounts read in one transaction.
const accountsAtOnce = 100

// everyAccount calls visit for each account, sorted by name, until it returns false.
func (o *Access) everyAccount(ctx context.Context, visit func(*atoll.Account) bool) error {
	after := ""
	for more := true; more; {
		var records []*atoll.Account
		var err error
		if records, more, err = o.Store.Accounts(ctx, after, accountsAtOnce); err != nil {
			return fmt.Errorf("list accounts: %w", err)
		}
		for _, record := range records {
			after = record.Name
			if !visit(record) {
				return nil
			}
		}
	}
	return nil
}

// CreateAccount creates an account.
func (o *Access) CreateAccount(ctx context.Context, made access.NewAccount) (*access.AccountAnswer, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	answer, err := o.createAccount(ctx, made)
	o.RecordChange(ctx, made.Kind+" add", made.Name, made.String(), err)
	o.doubtGroups(answer, made.Groups, true)
	if project, name, found := strings.Cut(made.Name, "/"); found && err == nil && made.Kind == access.KindRobot {
		answer.Warnings = append(answer.Warnings, "a slash puts it into no project: a project's robot is named like "+project+"+"+name)
	}
	return answer, err
}

func (o *Access) createAccount(ctx context.Context, made access.NewAccount) (*access.AccountAnswer, error) {
	record := &atoll.Account{Name: made.Name, Description: made.Description, Groups: withGroups(nil, made.Groups, nil)}
	answer := &access.AccountAnswer{}
	var err error
	switch made.Kind {
	case access.KindUser:
		record.Kind = atoll.AccountKind_ACCOUNT_KIND_USER
		if made.Invite == nil || made.Password != "" {
			answer.Secret, err = setPassword(record, made.Password, o.MinPasswordLength)
			answer.Warnings = doubtPassword(made.Name, made.Password)
		}
		if o.NoPasswords {
			answer.Warnings = append(answer.Warnings, "no password logs anybody in here (auth.refuse-passwords): give the user a client certificate")
		}
	case access.KindRobot:
		record.Kind = atoll.AccountKind_ACCOUNT_KIND_ROBOT
		if record.Project, err = o.projectOf(ctx, made); err == nil {
			answer.Secret, err = addSecret(record, time.Now(), made.TTL)
		}
	default:
		err = socket.Refusal(fmt.Sprintf("account kind must be %s or %s, not %q", access.KindUser, access.KindRobot,
			made.Kind))
	}
	if err == nil {
		err = o.supply(record, made.Secret, answer)
	}
	if err == nil {
		err = checkAccountNames("account", made.Name)
	}
	if err == nil {
		err = checkAccountNames("group", made.Groups...)
	}
	if err == nil {
		err = setRules(record, made.Rules)
	}
	if err == nil {
		err = o.invite(ctx, record, made.Invite, answer, made.Password != "")
	}
	if err != nil {
		return nil, err
	}
	err = o.accounts().PutAccount(ctx, record, nil)
	if errors.Is(err, metadata.ErrChanged) {
		return nil, socket.Refusal(fmt.Sprintf("the name %q is taken: choose another name", made.Name))
	}
	if err != nil {
		return nil, explainAccess(err)
	}
	return o.answerAccount(ctx, answer, record)
}

// projectOf returns the project that a new robot belongs to; empty for none.
func (o *Access) projectOf(ctx context.Context, made access.NewAccount) (string, error) {
	name, _ := policy.FoldName(made.Name)
	project := policy.ProjectOfRobot(name)
	if made.Project != "" || project == "" {
		return made.Project, nil
	}
	if err := o.Store.CatchUp(ctx); err != nil {
		return "", err
	}
	if p := o.Store.LocalPolicy().Project(project); p == nil || p.Name != project {
		return "", nil // A plus may be in any name.
	}
	return project, nil
}

// ChangeAccount changes an account.
func (o *Access) ChangeAccount(
	ctx context.Context, name string, change access.AccountChange,
) (*access.AccountAnswer, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	answer, err := o.forcing(change.Force).changeAccount(ctx, name, change)
	o.RecordChange(ctx, change.Kind+" change", name, change.String(), err)
	o.doubtGroups(answer, change.AddGroups, false)
	return answer, err
}

func (o *Access) changeAccount(
	ctx context.Context, name string, change access.AccountChange,
) (*access.AccountAnswer, error) {
	answer, wasDisabled := &access.AccountAnswer{}, false
	var lockouts []string
	sent, err := o.accounts().ChangeAccount(ctx, name, func(record *atoll.Account) (err error) {
		if err := checkKind(record, change.Kind); err != nil {
			return err
		}
		old := pb.CloneOf(record)
		wasDisabled = record.GetDisabled()
		if answer.Secret, err = applyChange(change, record, time.Now(), o.MinPasswordLength); err != nil {
			return err
		}
		if lockouts, err = o.guardAccount(ctx, old, record); err != nil {
			return err
		}
		if change.Rotate != nil && change.Password == nil {
			if err := o.supply(record, change.Rotate.Secret, answer); err != nil {
				return err
			}
		}
		return o.invite(ctx, record, change.Invite, answer, change.Password != nil)
	})
	if errors.Is(err, metadata.ErrAccountUnknown) {
		return nil, noAccount(change.Kind, name)
	}
	if err != nil {
		return nil, explainAccess(err)
	}
	answer.Warnings = append(answer.Warnings, lockouts...)
	if change.Password != nil {
		answer.Warnings = append(answer.Warnings, doubtPassword(name, *change.Password)...)
	}
	replacesLogin := change.Password != nil || change.Rotate != nil || change.Revoke != ""
	if replacesLogin {
		answer.Warnings = append(answer.Warnings, o.leakWarnings(ctx, sent)...)
	}
	revokes := replacesLogin || sent.GetDisabled() && !wasDisabled || len(change.RemoveGroups) > 0
	if revokes && !o.quiet {
		answer.Warnings = append(answer.Warnings, o.unconfirmed(ctx)...)
	}
	if change.Disabled != nil && *change.Disabled == wasDisabled {
		answer.Warnings = append(answer.Warnings, "that is no change: it was so already")
	} else if change.Disabled != nil && wasDisabled {
		answer.Warnings = append(answer.Warnings, o.doubtSeenSecrets(sent)...)
	}
	answer, err = o.answerAccount(ctx, answer, sent)
	if err != nil || change.Disabled == nil || !*change.Disabled || o.quiet {
		return answer, err
	}
	if answer.Leftovers, err = o.leftovers(ctx, metadata.SubjectOf(sent)); err != nil {
		answer.Warnings = append(answer.Warnings, "what it leaves behind can't be listed now, so repeat this: "+err.Error())
	}
	return answer, nil
}

// RemoveAccount removes an account with its roles and rules. Its sessions end at once.
func (o *Access) RemoveAccount(ctx context.Context, kind, name string) (*access.AccountAnswer, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	answer, err := o.removeAccount(ctx, kind, name)
	o.RecordChange(ctx, kind+" remove", name, "", err)
	return answer, err
}

func (o *Access) removeAccount(ctx context.Context, kind, name string) (*access.AccountAnswer, error) {
	if who, isKnown := o.removableOutsider(ctx, kind, name); isKnown {
		return o.removeOutsider(ctx, who)
	}
	record, err := o.accounts().Account(ctx, name)
	if err == nil {
		err = checkKind(record, kind)
	}
	answer := &access.AccountAnswer{}
	if err == nil {
		answer.Warnings, err = o.guardAccount(ctx, record, nil)
	}
	if err == nil {
		answer.Account = o.describe(record)
		remove := func() error { return o.accounts().DeleteAccount(ctx, record.Name) }
		err = o.deleteWithRights(ctx, metadata.SubjectOf(record), remove, answer)
	}
	if errors.Is(err, metadata.ErrAccountUnknown) {
		return nil, noAccount(kind, name)
	}
	if err != nil {
		return nil, explainAccess(err)
	}
	answer.Warnings = append(answer.Warnings, o.unconfirmed(ctx)...)
	return answer, nil
}

// answerAccount completes the answer after record was written as sent.
func (o *Access) answerAccount(
	ctx context.Context, answer *access.AccountAnswer, sent *atoll.Account,
) (*access.AccountAnswer, error) {
	shownOnce := answer.Secret != "" || answer.Link != ""
	record, err := o.Store.Account(ctx, sent.Name)
	if err != nil {
		if !shownOnce {
			return nil, trail.AfterChange(fmt.Errorf("%s was changed, but can't be read back: %w", sent.Name, err))
		}
		record = sent // without timestamps: a generated secret must reach the operator, who has the only copy
	}
	answer.Account = o.describe(record)
	answer.Warnings = append(answer.Warnings, doubtRobotRules(record)...)
	if !record.Disabled && !o.Store.LocalPolicy().AnyRight(metadata.SubjectOf(record)) {
		answer.Warnings = append(answer.Warnings, mayDoNothing(metadata.SubjectOf(record)))
	}
	return answer, nil
}

// kindWord returns an account's kind as operators write it.
func kindWord(kind atoll.AccountKind) string {
	if kind == atoll.AccountKind_ACCOUNT_KIND_ROBOT {
		return access.KindRobot
	}
	return access.KindUser
}

func checkKind(record *atoll.Account, kind string) error {
	if actual := kindWord(record.Kind); actual != kind {
		return socket.Refusal(fmt.Sprintf("%s is a %s, not a %s: use 'atoll %s'", record.Name, actual, kind, actual))
	}
	return nil
}

// noAccount says that there is no account of a kind with a name, which may be a secret that somebody has typed.
func noAccount(kind, name string) error {
	return trail.RefuseTyped("there is no "+kind+" ", name, ": 'atoll "+kind+" list' shows them all")
}

// groupWords lists an account's groups for a message.
func groupWords(groups []string) string {
	if len(groups) == 0 {
		return "in no group"
	}
	return "in " + strings.Join(groups, ", ")
}

// explainAccess turns errors of the metadata store into messages for the operator.
func explainAccess(err error) error {
	switch {
	case errors.Is(err, metadata.ErrInvalid), errors.Is(err, metadata.ErrLevel):
		return socket.Refusal(err.Error())
	case errors.Is(err, metadata.ErrChanged):
		return socket.Refusal("somebody else changed it at the same time: check it, then try again")
	case errors.Is(err, metadata.ErrOutcomeUnknown):
		return fmt.Errorf("the change may have been made: check before you retry: %w", err)
	}
	return err
}

// checkAccountNames refuses invalid names; kind is "account" or "group".
func checkAccountNames(kind string, names ...string) error {
	for _, name := range names {
		if !metadata.IsAccountName(name) {
			return trail.RefuseTyped("", name, " is not a valid "+kind+" name: "+metadata.AccountNameRule)
		}
	}
	return nil
}
