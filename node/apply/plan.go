package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"sync"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/lockout"
	"github.com/atollregistry/atoll/proto"
)

// Kinds of objects. With an s they are the sections of a file.
const (
	kindSetting  = "setting"
	kindPolicy   = "policy"
	kindProject  = "project"
	kindUser     = "user"
	kindRobot    = "robot"
	kindWebhook  = "webhook"
	kindUpstream = "upstream"
	kindMirror   = "mirror"
)

func pathOf(kind string, keys ...string) configfile.Path {
	return configfile.Path{kind + "s"}.To(keys...)
}

// plan is the way from the cluster's state to what files say. Mistakes go to in.
type plan struct {
	*Engine
	in          *configfile.Input
	prune, sync bool
	// force lets the files lock operators out.
	force     bool
	caller    login.Identity
	old, next *state
	logins    logins
	// onlyChanged has the plan skip the objects that are as the last unattended run had them.
	onlyChanged bool
	provenance

	// spared has what is not pruned for the sake of project owners, with the warning that says so.
	spared map[object]string
	// leaving has the subjects of the accounts that are pruned, and whether they have a role in a project.
	leaving map[string]bool
	// samePassword has the names of the users who have the password that the files give them.
	samePassword sync.Map
	// signers are those that are added or changed.
	signers        []*proto.Signer
	removedSigners []string
	// rulings are the exceptions that are added.
	rulings        []*proto.Ruling
	removedRulings []string

	changes  []*configfile.ConfigChange
	warnings []string
	// about has the objects that each warning for many is about.
	about map[string][]string
	steps [stages][]step
	// unread is why something could not be looked up.
	unread error
}

// make works out all changes.
func (p *plan) make(ctx context.Context) error {
	p.about = map[string][]string{}
	if len(p.in.Mistakes()) == 0 && p.in.IsEmpty() {
		p.in.Refusef(nil, "the files name no setting, policy or object: check that they are the right ones")
		return nil
	}
	if err := p.readProvenance(); err != nil {
		return err
	}
	p.planSourceIDs()
	if p.onlyChanged {
		p.skipUnchanged()
	}
	p.comparePasswords(ctx)
	p.findSpared()
	p.findLeaving()
	for _, kind := range kinds {
		kind.plan(p)
	}
	p.refusePrunedMembers()
	p.warnOfSeenSecrets()
	p.warnOfProjects()
	p.checkLockout()
	p.planProvenance()
	p.planLogins()
	p.doubtMembers(ctx)
	return cmp.Or(p.unread, ctx.Err())
}

// prunes reports whether an object goes that the files leave out. That takes its section: files without it say nothing of it.
func (p *plan) prunes(kind, name string) bool {
	return p.prune && p.in.Has(pathOf(kind)) && (!p.onlyChanged || p.hasLeftFiles(pathOf(kind, name))) && !p.spares(kind, name)
}

// complete fills in the keys that an object leaves out: they stay as they are, and with prune they return to their defaults.
// So do those that a source withdraws.
func (p *plan) complete[T any](at configfile.Path, written, old T, exists bool) T {
	wanted := written
	if !p.prune {
		staying := configfile.Without(old, func(key string) bool { return key != "groups" && p.withdraws(at, key) }) // Groups go one by one.
		wanted = p.in.Complete(at, written, staying)
	}
	if p.onlyChanged && !exists { // It is made anew, from all of its keys.
		delete(p.logins.earlier, contentObject(at))
	}
	return p.keepUneditedKeys(at, written, wanted, old)
}

// allows reports whether the state machine would take a command as far as that depends on the command alone, and notes a mistake if not.
func (p *plan) allows(at configfile.Path, command *proto.Command) bool {
	err := metadata.ReasonOnly(p.Store.Precheck(command))
	return !p.in.Refuse(at, err)
}

// hasProject reports whether the project of a robot or webhook will be there, and notes a mistake if not.
func (p *plan) hasProject(at configfile.Path, name, advice string) bool {
	if _, listed := p.in.Projects[name]; name == "" || listed || p.next.projects[name] != nil {
		return true
	}
	if p.onlyChanged { // The plan for the whole files has found it.
		advice += ", or apply them once without --watch if it was removed in the cluster"
	}
	p.in.Refusef(at, "there is no project %.80s, or it is pruned: add it to the files%s", name, advice)
	return false
}

// hasRoom notes a mistake if there would be more objects than a limit.
func (p *plan) hasRoom(at configfile.Path, count, limit int, what string) {
	if count > limit {
		p.in.Refusef(at, "this makes more than %d %s, the limit: remove some", limit, what)
	}
}

// put notes that an object is added or changed.
func (p *plan) put(exists bool, kind, name string, details []string) *configfile.ConfigChange {
	if exists {
		return p.note(configfile.Change, kind, name, details)
	}
	return p.note(configfile.Add, kind, name, details)
}

func (p *plan) note(action, kind, name string, details []string) *configfile.ConfigChange {
	change := &configfile.ConfigChange{Action: action, Kind: kind, Name: name, Details: details}
	p.changes = append(p.changes, change)
	return change
}

// warn adds objects to a warning, which has %s for all that it is about.
func (p *plan) warn(warning string, objects ...string) {
	if len(objects) > 0 {
		p.about[warning] = append(p.about[warning], objects...)
	}
}

// maxNamed bounds the objects that one warning names.
const maxNamed = 20

// describe returns the difference. Its name does not depend on secrets.
func (p *plan) describe() *configfile.ApplyResult {
	result, sum := &configfile.ApplyResult{Changes: []configfile.ConfigChange{}, Warnings: p.warnings}, sha256.New()
	for _, change := range p.changes {
		result.Changes = append(result.Changes, *change)
		fmt.Fprintf(sum, "%q %q\n", change, change.Details)
	}
	for _, warning := range names(p.about) {
		list := brief.Join(p.about[warning], maxNamed, ", ")
		result.Warnings = append(result.Warnings, fmt.Sprintf(warning, list))
	}
	result.Local = names(p.local)
	result.Plan = hex.EncodeToString(sum.Sum(nil))
	return result
}

// isCaller reports whether an account is that of who applies.
func (p *plan) isCaller(account *proto.Account) bool {
	name, _ := policy.FoldName(p.caller.Subject.Name)
	return p.caller.Presented && p.caller.Method != login.MethodOperator && account.GetName() == name && metadata.SubjectOf(account).Kind == p.caller.Subject.Kind
}

// checkLockout refuses files that lock out the caller or the last operator, unless that is confirmed.
func (p *plan) checkLockout() {
	before := lockout.Access{Policy: p.old.policy, Accounts: p.old.accounts, IsOutsider: p.IsOutsider}
	after := lockout.Access{Policy: p.next.policy, Accounts: p.next.accounts, IsOutsider: p.IsOutsider}
	reason := lockout.Check(p.caller, before, after)
	if reason == nil {
		return
	}
	if p.force {
		p.warnings = append(p.warnings, reason.Error())
		return
	}
	at := configfile.Path{kindPolicy}
	if after.Policy = before.Policy; lockout.Check(p.caller, before, after) != nil { // The accounts alone are the cause.
		name, _ := policy.FoldName(p.caller.Subject.Name)
		if at = nil; name != "" { // On a node's socket, the caller has no account.
			at = pathOf(kindOf(p.old.accounts[name]), name)
		}
	}
	p.in.Refusef(at, "%v: %s", reason, lockout.Advice)
}
