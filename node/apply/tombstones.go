package apply

import (
	"errors"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Files bring back no revoked secret or password, no account that a person has removed, and no rights of an
// account that is gone. The state machine refuses such accounts and secrets too. The plan leaves them out and says
// so, so that the rest of the files applies.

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
	kind, name, _ := strings.Cut(subject, ":")
	ofDirectory := kind + ":" + policy.FoldCase(name)
	found := p.tombstone(metadata.AccountTombstone(subject), metadata.AccountTombstone(ofDirectory))
	hasNamesake := p.old.accounts[name] != nil
	if found == nil || found.GetByFiles() && p.listsAccount(subject) && !hasNamesake {
		return false
	}
	if !slices.Contains(p.about[staysRemoved], found.GetSubject()) {
		p.warn(staysRemoved, found.GetSubject())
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

// refuseMovedSecrets refuses a secret that this run gives to one robot and takes from another, which revokes it.
func (p *plan) refuseMovedSecrets(listed map[string]configfile.Path) {
	takenFrom := map[string]string{}
	for name, next := range p.next.accounts {
		for _, secret := range p.old.accounts[name].GetSecrets() {
			isSame := func(kept *proto.AccountSecret) bool { return metadata.SameSecret(secret, kept) }
			if !slices.ContainsFunc(next.GetSecrets(), isSame) {
				takenFrom[string(secret.GetSha256())] = name
			}
		}
	}
	delete(takenFrom, "") // Imported secrets have no such hash.
	for _, name := range names(listed) {
		for _, secret := range p.next.accounts[name].GetSecrets() {
			giver := takenFrom[string(secret.GetSha256())]
			if giver != "" && !metadata.IsOutlasted(secret, p.old.accounts[name]) {
				p.in.Refusef(listed[name].To("secret"), "the files take this secret from %s, which revokes it: give a new one", giver)
			}
		}
	}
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

// adoptPassword records that the files know a password which a person has set, so that its replacement leaves a tombstone.
func (e *accountEdit) adoptPassword() {
	if !e.old.GetPasswordByHand() {
		return
	}
	e.details = append(e.details, "its password is now in the files")
	e.credentials = func(record *proto.Account) error {
		record.PasswordByHand = false
		return nil
	}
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
