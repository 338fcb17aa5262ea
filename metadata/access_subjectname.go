package metadata

import (
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
)

// LocalSubjectName returns the subject that a person means by a name, as the policy and the trail write it. An account is found by the name
// that it logs in with, in any case. A name that no account has is a user's, unless it is like that of a project's robot.
func (s *Store) LocalSubjectName(text string) string {
	kind, name, hasKind := strings.Cut(text, ":")
	hasKind = hasKind && (kind == "user" || kind == "robot" || kind == "group")
	if !hasKind {
		name = text
	}
	isOwnWork := !hasKind && strings.Contains(text, ":") && (kind == "mirror" || kind == "upstream" || kind == "standby")
	if text == "" || text == "operator" || text == "anonymous" || isOwnWork {
		return text
	}
	account, err := s.LocalAccount(name)
	switch {
	case err == nil && (!hasKind || strings.HasPrefix(SubjectOf(account).String(), kind+":")):
		return SubjectOf(account).String()
	case hasKind:
		return text
	case policy.ProjectOfRobot(name) != "" && !strings.ContainsAny(name, ":@"):
		return "robot:" + name
	}
	return "user:" + name
}
