package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// maxDetailBytes bounds what the trail says about one change.
const maxDetailBytes = 8 << 10

func (s *Store) policyDetails(command *proto.Command) ([]string, error) {
	current, err := s.readLocal(view.currentPolicy)
	if err != nil {
		return nil, err
	}
	difference := policy.Diff(current, command.GetPutPolicy().GetPolicy())
	return strings.FieldsFunc(difference, func(r rune) bool { return r == '\n' }), nil
}

func (s *Store) projectDetails(command *proto.Command) ([]string, error) {
	next := command.GetPutProject().GetProject()
	current, err := s.LocalProject(next.GetName())
	details := policy.DiffProjects(current, next)
	if current == nil {
		details = slices.Insert(details, 0, "created")
	}
	return details, err
}

// shorten cuts details to maxDetailBytes, and says what it has left out.
func shorten(details []string) []string {
	left := maxDetailBytes
	for i, line := range details {
		if len(line) > left {
			cut := strings.ToValidUTF8(line[:left], "") + "..."
			return append(details[:i:i], cut, fmt.Sprintf("(cut short after %d of %d lines)", i, len(details)))
		}
		left -= len(line)
	}
	return details
}

// diffAccounts describes the changes between two versions of an account, without any hash. old is nil for a new one.
func diffAccounts(old, next *proto.Account) (lines []string) {
	note := func(changed bool, format string, args ...any) {
		if changed {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}
	note(old == nil, "created as %s", SubjectOf(next))
	note(!old.GetDisabled() && next.GetDisabled(), "disabled")
	note(old.GetDisabled() && !next.GetDisabled(), "enabled")
	note(old.GetDescription() != next.GetDescription(), "description %q", next.GetDescription())
	note(replacesImportedHash(old, next), "imported hash replaced at login")
	if !samePassword(old, next) {
		note(len(next.GetPasswordHash()) > 0, "new password")
		note(len(next.GetPasswordHash()) == 0, "no password")
	}
	before, after := accountParts(old), accountParts(next)
	for _, part := range before {
		note(!slices.Contains(after, part), "- %s", part)
	}
	for _, part := range after {
		note(!slices.Contains(before, part), "+ %s", part)
	}
	return lines
}

// accountParts describes each group, rule and secret of an account, and its invitation.
func accountParts(account *proto.Account) (parts []string) {
	for _, group := range account.GetGroups() {
		parts = append(parts, "group "+group)
	}
	for _, rule := range account.GetRules() {
		parts = append(parts, "may "+strings.Join(rule.GetRights(), ", ")+" in "+strings.Join(rule.GetRepositories(), ", "))
	}
	for _, secret := range account.GetSecrets() {
		part := "secret " + secret.GetId()
		if expires := secret.GetExpiresUnixMs(); expires != 0 {
			part += " until " + timeOf(expires).UTC().Format("2006-01-02 15:04 MST")
		}
		parts = append(parts, part)
	}
	if invitation := account.GetInvitation(); invitation != nil {
		parts = append(parts, "invitation until "+timeOf(invitation.GetExpiresUnixMs()).UTC().Format("2006-01-02 15:04:05 MST"))
	}
	return parts
}

// projectOf returns the name under which a change is listed for a project: the project that it is about, or the first element of its
// repository.
func projectOf(change *proto.Change) string {
	return cmp.Or(change.GetProject(), policy.ProjectName(ChangeScope(change)))
}
