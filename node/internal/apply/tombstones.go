package apply

import (
	"errors"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Files bring back no account, secret or password that a person has taken away, and no rights of an account that is gone. The state
// machine refuses the first two too. The plan leaves them out and says so, so that the rest of the files applies.

const (
	staysRemoved = "accounts of these names were removed, and stay so: %s; the files add none of them, and give nothing to a namesake: " +
		"take them out of the files or, if the same person is back, run 'atoll cluster tombstone lift NAME'"
	staysRevoked = "the passwords or secrets that the files give to %s were replaced or revoked, and stay so: put new ones into the files"
)

func (p *plan) tombstone(like ...*proto.Tombstone) *proto.Tombstone {
	found, err := p.Store.LocalTombstone(like...)
	p.unread = errors.Join(p.unread, err)
	return found
}

// isRemoved reports whether an account like user:ann was removed, and does not come back by these files. A later account of that name
// is somebody else, who gets nothing by them either.
func (p *plan) isRemoved(subject string) bool {
	found := p.tombstone(metadata.AccountTombstone(subject))
	if found == nil || found.GetByFiles() && p.listsAccount(subject) {
		return false
	}
	if !slices.Contains(p.about[staysRemoved], subject) {
		p.warn(staysRemoved, subject)
	}
	return true
}

func (p *plan) listsAccount(subject string) bool {
	isIt := func(kind string) func(string) bool {
		return func(written string) bool {
			name, _ := policy.FoldName(written)
			return kind+":"+name == subject
		}
	}
	return slices.ContainsFunc(names(p.in.Users), isIt(kindUser)) || slices.ContainsFunc(names(p.in.Robots), isIt(kindRobot))
}

// isNamed reports whether the cluster's policy has a rule for an account. Files don't take that from a namesake of a removed one.
func (p *plan) isNamed(subject string) bool {
	without, err := policy.WithoutSubjects(p.old.policy, func(named string) bool { return named == subject })
	return err == nil && without != p.old.policy
}

// losesRules reports whether this run removes an account, which then goes after the rules that name it.
func (p *plan) losesRules(subject string) bool {
	_, leaves := p.leaving[subject]
	if leaves {
		p.leaving[subject] = true
	}
	return leaves
}

// isRevoked reports whether somebody has revoked a robot's secret, or has given it an earlier end than the files do.
func (p *plan) isRevoked(e *accountEdit, secret *proto.AccountSecret) bool {
	revoked := !metadata.IsOutlasted(secret, e.old) && p.tombstone(metadata.SecretTombstones(e.next, secret)...) != nil
	if revoked {
		p.warn(staysRevoked, kindRobot+" "+e.next.GetName())
	}
	return revoked
}

// isReplaced reports whether somebody has replaced a password that files gave a user.
func (p *plan) isReplaced(e *accountEdit, given configfile.Secret) bool {
	password := supplied(given)
	if password == "" {
		return false
	}
	hashes, err := p.Store.LocalReplacedPasswords(e.next)
	p.unread = errors.Join(p.unread, err)
	replaced := slices.ContainsFunc(hashes, func(hash string) bool { return isHashOf([]byte(hash), password) })
	if replaced {
		p.warn(staysRevoked, kindUser+" "+e.next.GetName())
	}
	return replaced
}

// keepsDisabled reports whether files leave a disabled account so, because they don't say that it is enabled.
func (p *plan) keepsDisabled(e *accountEdit) bool {
	wasInFiles := p.withdraws(e.at, "disabled") || p.logins.unattended && p.logins.earlier[e.loginObject()]["disabled"]
	keeps := e.old.GetDisabled() && !e.next.GetDisabled() && !p.in.Has(e.at.To("disabled")) && !wasInFiles
	if keeps {
		p.warn("these accounts stay disabled: %s; 'disabled: false' in the files enables one", e.next.GetName())
	}
	return keeps
}
