package login

import (
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Outsiders have no account here: somebody else says who they are. Their groups come with their tokens and sessions (see Recorder), and an
// operator can end those.

// outsider returns the subject for a name and groups. The prefix keeps them apart from accounts and their groups.
func outsider(prefix, name string, groups []string) (policy.Subject, error) {
	subject, err := policy.ParseSubject("user:" + prefix + name)
	if err != nil {
		return policy.Subject{}, err
	}
	for _, group := range groups {
		if group != "" {
			subject.Groups = append(subject.Groups, prefix+strings.ToValidUTF8(group, "\uFFFD"))
		}
	}
	return subject, nil
}

// SubjectInDirectory returns the subject for a person of the directory that has this prefix. It fails if no policy can name the person.
func SubjectInDirectory(prefix string, who directory.Person) (policy.Subject, error) {
	subject, err := outsider(prefix, who.Name, who.Groups)
	subject.IgnoresCase = err == nil
	return subject, err
}

// resumeOutsider completes the identity of an outsider with the groups that the claims list or refer to.
func (a *Logins) resumeOutsider(who Identity, claims *Claims) (Identity, error) {
	who.Subject.Groups, who.Subject.IgnoresCase, who.Remark = claims.Groups, claims.Method == MethodDirectory, claims.Remark
	who.Subject.Workload = claims.Secret != ""
	if who.Subject.Workload && !a.Workloads.stillAccepts(who.Subject.Name, claims.Secret) {
		return who, fmt.Errorf("%w: %w", ErrUnauthenticated, ErrTokenRevoked)
	}
	if err := a.checkEnded(who.Subject, claims.Generation); err != nil || claims.Login == "" {
		return who, err
	}
	record, err := a.Recorder.find(who.Subject, claims.Login)
	if errors.Is(err, metadata.ErrLoginUnknown) {
		err = refusal.New(fmt.Errorf("%w: %w", ErrUnauthenticated, err), "the groups of this login are no longer on record: log in again", nil)
	}
	who.Subject.Groups, who.Remark, who.recorded = record.GetGroups(), record.GetRemark(), claims.Login
	return who, err
}

// BringsGroups reports whether the groups of who logs in so come with the login, not from an account.
func (m Method) BringsGroups() bool { return m == MethodIssuer || m == MethodDirectory }

// ended tells how an operator has ended the logins of somebody without an account.
func (a *Logins) ended(subject policy.Subject) (metadata.EndedLogins, error) {
	if a.Sessions == nil {
		return metadata.EndedLogins{}, nil
	}
	return a.Sessions.LocalEndedLogins(subject.String())
}

// checkEnded fails if an operator has ended somebody's logins since one of this generation.
func (a *Logins) checkEnded(subject policy.Subject, generation uint64) error {
	ended, err := a.ended(subject)
	if err != nil {
		return err
	}
	if ended.Generation != generation {
		return fmt.Errorf("%w: %w", ErrUnauthenticated, ErrTokenRevoked)
	}
	return nil
}
