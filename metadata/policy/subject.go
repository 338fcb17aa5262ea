package policy

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/atollregistry/atoll/proto"
)

// Kind is the kind of a Subject.
type Kind uint8

const (
	// Anonymous has not logged in.
	Anonymous Kind = iota
	// User is a person, known by an account, a file or another issuer.
	User
	// Robot is a program with a secret made by atoll.
	Robot
)

// Subject is who makes a request. The zero Subject is anonymous.
type Subject struct {
	Kind Kind
	// Name is empty for Anonymous.
	Name string
	// Groups that the subject is in. Robots can be in groups, too.
	Groups []string
	// Own are a robot's rights besides those that the policy gives.
	Own Own
	// IgnoresCase says that the name and the groups come from a directory, where upper and lower case are the same.
	IgnoresCase bool
	// Project is the one that a robot belongs to; empty for none.
	Project string
	// OperateDenied withholds the rights Operate and Audit whatever the rules say, because of how the subject has logged in.
	OperateDenied bool
	// Workload marks a user that is a pod or a pipeline. Like a robot, it gets only what names it. Its first group is its team.
	Workload bool
}

// IsPerson reports whether the subject is among those whom "authenticated" stands for.
func (s Subject) IsPerson() bool { return s.Kind == User && !s.Workload }

// IsNamedBy reports whether a rule's or a member's subject, like user:ann, names this very user or robot.
func (s Subject) IsNamedBy(subject string) bool {
	kind, name, _ := strings.Cut(subject, ":")
	return kind+":"+compared(name, s.IgnoresCase) == s.Compared()
}

// Compared returns the subject like String, but in the form in which rules are compared with it.
func (s Subject) Compared() string {
	s.Name = compared(s.Name, s.IgnoresCase)
	return s.String()
}

// String returns the subject as a policy names it: "user:NAME", "robot:NAME" or
// "anonymous".
func (s Subject) String() string {
	switch s.Kind {
	case User:
		return prefixUser + s.Name
	case Robot:
		return prefixRobot + s.Name
	default:
		return wordAnonymous
	}
}

// ParseSubject parses the result of Subject.String. It leaves Groups empty.
func ParseSubject(text string) (Subject, error) {
	p, err := parsePrincipal(text)
	switch {
	case err != nil && !errors.Is(err, errUnknownSubject):
		return Subject{}, err
	case err != nil:
		return Subject{}, notOneSubject(text)
	case p.isPattern():
		return Subject{}, fmt.Errorf("%q is a pattern, not a single subject", text)
	case p.kind == principalAnonymous:
		return Subject{}, nil
	case p.kind == principalUser:
		return Subject{Kind: User, Name: p.name}, nil
	case p.kind == principalRobot:
		return Subject{Kind: Robot, Name: p.name}, nil
	default:
		return Subject{}, notOneSubject(text)
	}
}

func notOneSubject(text string) error {
	return fmt.Errorf("%q is not a single subject: name a user:NAME, a robot:NAME or anonymous", text)
}

var errUnknownSubject = errors.New("unknown subject")

// Subjects in a policy.
const (
	wordAnonymous     = "anonymous"
	wordAuthenticated = "authenticated"
	prefixUser        = "user:"
	prefixRobot       = "robot:"
	prefixGroup       = "group:"
)

const (
	// MaxNameBytes bounds names of users, robots and groups in a policy below level 2.
	MaxNameBytes = 200
	// longestName bounds them from level 2 on. Issuers give names of up to 255 characters, and a prefix precedes them.
	longestName = 1 << 10
)

type principalKind uint8

const (
	principalAnonymous principalKind = iota
	principalAuthenticated
	principalUser
	principalRobot
	principalGroup
)

// principal is the subject of a rule: a single one, a group of them, or a pattern. It is comparable, so it can be a map
// key.
type principal struct {
	kind principalKind
	name string
}

// String undoes parsePrincipal.
func (p principal) String() string {
	switch p.kind {
	case principalAuthenticated:
		return wordAuthenticated
	case principalUser:
		return prefixUser + p.name
	case principalRobot:
		return prefixRobot + p.name
	case principalGroup:
		return prefixGroup + p.name
	default:
		return wordAnonymous
	}
}

func parsePrincipal(text string) (principal, error) {
	switch text {
	case wordAnonymous:
		return principal{kind: principalAnonymous}, nil
	case wordAuthenticated:
		return principal{kind: principalAuthenticated}, nil
	}
	for _, form := range []struct {
		prefix string
		kind   principalKind
	}{{prefixUser, principalUser}, {prefixRobot, principalRobot}, {prefixGroup, principalGroup}} {
		if name, found := strings.CutPrefix(text, form.prefix); found {
			return principal{form.kind, name}, checkName(text, name)
		}
	}
	if strings.Contains(text, "=") {
		return principal{}, fmt.Errorf(`%w %q: write a DN in quotes, as in "group:ldap:cn=leads,dc=example"`, errUnknownSubject, text)
	}
	return principal{}, fmt.Errorf(
		"%w %q: a subject is anonymous, authenticated, user:NAME, robot:NAME or group:NAME", errUnknownSubject, text)
}

// isPattern reports whether the principal is a pattern for names.
func (p principal) isPattern() bool { return strings.Contains(p.name, "*") }

// folded returns the principal in the form in which it is compared.
func (p principal) folded(ignoreCase bool) principal {
	if p.kind == principalGroup {
		p.name = comparedGroup(p.name, ignoreCase)
	} else {
		p.name = compared(p.name, ignoreCase)
	}
	return p
}

// checkName refuses names that nobody can have, and patterns that match nothing.
func checkName(subject, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("subject %q has no name after the colon", subject)
	case len(name) > longestName:
		return fmt.Errorf("subject %.40q... is longer than %d bytes", subject, longestName)
	case !utf8.ValidString(name):
		return fmt.Errorf("subject %q is not valid UTF-8", subject)
	case strings.ContainsFunc(name, isControl):
		return fmt.Errorf("subject %q has a control character, such as a line break", subject)
	}
	if i := strings.Index(name, anyElements); i >= 0 && (i != len(name)-len(anyElements) || i > 0 && !strings.ContainsRune(":/", rune(name[i-1]))) {
		return fmt.Errorf("subject %q: ** matches all that follows, and can only be at the end, after a colon or slash, as in user:gh:**", subject)
	}
	return nil
}

// isControl reports whether a character is one of Unicode's control characters. That set is fixed for all versions.
func isControl(r rune) bool { return r < ' ' || 0x7f <= r && r < 0xa0 }

// HasFirstNames reports whether the first release accepts the names of all subjects in the policy: visible ASCII
// characters, no patterns.
func HasFirstNames(p *proto.Policy) bool {
	for _, rule := range p.GetRules() {
		for _, subject := range rule.GetSubjects() {
			who, _ := parsePrincipal(subject) // Check reports errors.
			if len(who.name) > MaxNameBytes || strings.ContainsFunc(who.name, func(r rune) bool { return r <= ' ' || r > '~' || r == '*' || r == '?' }) {
				return false
			}
		}
	}
	return true
}
