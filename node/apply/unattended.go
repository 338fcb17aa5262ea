package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A rollback of the files is an edit like any other (edited.go). So an unattended run gives each secret, password and key only once,
// and never brings back one that somebody has revoked. The records are written after
// the objects and read before them, so nothing that is yet to be given passes for revoked.

const (
	keysPart = "keys "
	// unattendedSource has these records. No file has their section, so they mean nothing to the runs of other sources.
	unattendedSource, loginsSection = "apply-watch", "logins"
	enabledPart                     = "enabled"
	secretPart                      = "secret "
	// passwordPart is followed by the slow hash that the account had for the password of the files.
	passwordPart = "password "
)

// logins is what a plan knows of the ways to log in that unattended runs give.
type logins struct {
	unattended bool
	// earlier is from earlier runs, and given from this one. There, passwordPart lacks its hash if the run has yet to make it.
	earlier, given parts
	// pruned are the issuers and signers that this run removes.
	pruned []object
}

func (e *Engine) readLogins(ctx context.Context, unattended bool) (logins, error) {
	l := logins{earlier: parts{}, given: parts{}}
	if err := e.Store.CatchUp(ctx); err != nil {
		return l, err
	}
	l.unattended = unattended
	records, err := e.Store.LocalProvenance()
	for _, record := range records {
		if record.GetSource() == unattendedSource {
			l.earlier.add(object{record.GetSection(), record.GetName()}, record.GetParts()...)
		}
	}
	return l, err
}

func (e *accountEdit) loginObject() object { return object{loginsSection, e.next.GetName()} }

// repeats notes that an unattended run gives a part of an account, and reports whether the last one has given it too.
func (p *plan) repeats(e *accountEdit, part string) bool {
	return p.logins.repeat(e.loginObject(), part)
}

func (l logins) repeat(o object, part string) bool {
	if !l.unattended {
		return false
	}
	l.given.add(o, part)
	return l.earlier[o][part]
}

// keysObject has a colon, which no account's name has.
func keysObject(kind, name string) object { return object{loginsSection, kind + ":" + name} }

// isIssuerOfLevel5 reports whether release 0.5.0, which recorded the content of issuers alone, has given one just as the files do.
func (p *plan) isIssuerOfLevel5(at configfile.Path) bool {
	if at[0] != kindIssuer+"s" || p.logins.earlier[contentObject(at)] != nil {
		return false
	}
	i := p.in.Issuers[at[1]]
	written := fmt.Appendf(nil, "%q %q", []string{i.Kind, i.Audience, i.LoginLife, i.Keys.Text, i.URL, i.CA.Text, i.Token.Text}, i.Require)
	return p.logins.earlier[keysObject(kindIssuer, at[1])][fmt.Sprintf("%x", sha256.Sum256(written))]
}

// withholdsKeys reports whether somebody has replaced or removed the keys of an issuer or a signer since the files gave them.
func (p *plan) withholdsKeys(kind, name, keys string, differ bool) bool {
	withheld := keys != "" && p.logins.repeat(keysObject(kind, name), fmt.Sprintf("%s%x", keysPart, sha256.Sum256([]byte(keys)))) && differ
	if withheld {
		p.warn(staySo, kind+" "+name)
	}
	return withheld
}

// forgetKeys lets the files bring back the keys of what this run prunes.
func (p *plan) forgetKeys(kind string, pruned []string) {
	for _, name := range pruned {
		p.logins.pruned = append(p.logins.pruned, keysObject(kind, name))
	}
}

// staysDisabled reports whether somebody has disabled an account that the files have had as enabled all along.
func (p *plan) staysDisabled(e *accountEdit, given configfile.User) bool {
	if given.Disabled && p.in.Has(e.at.To("disabled")) {
		p.repeats(e, "disabled")
		return false
	}
	stays := p.repeats(e, enabledPart) && e.old.GetDisabled()
	if stays && !given.Disabled {
		p.warn(staySo, kindOf(e.next)+" "+e.next.GetName())
	}
	return stays
}

// withholdsSecret reports whether somebody has revoked a robot's secret since the files gave it, or a rotation has set an earlier end.
func (p *plan) withholdsSecret(e *accountEdit, wanted *proto.AccountSecret) bool {
	sameSecret := p.repeats(e, secretPart+wanted.GetId())
	p.repeats(e, expiryPart(wanted))
	at := slices.IndexFunc(e.old.GetSecrets(), func(old *proto.AccountSecret) bool { return metadata.SameSecret(old, wanted) })
	if at < 0 {
		return p.withholds(e, sameSecret)
	}
	stored := e.old.GetSecrets()[at]
	endsSooner := cmp.Or(stored.GetExpiresUnixMs(), math.MaxInt64) < cmp.Or(wanted.GetExpiresUnixMs(), math.MaxInt64)
	endsByFiles := p.logins.earlier[e.loginObject()][expiryPart(stored)]
	return p.withholds(e, sameSecret && endsSooner && !endsByFiles)
}

func expiryPart(secret *proto.AccountSecret) string {
	return fmt.Sprint("expires ", secret.GetExpiresUnixMs())
}

// withholdsPassword reports whether somebody has replaced a user's password since the files gave it. current says that the user has it.
func (p *plan) withholdsPassword(e *accountEdit, password string, current bool) bool {
	if !p.logins.unattended || password == "" {
		return false
	}
	if current {
		p.repeats(e, passwordPart+string(e.old.GetPasswordHash()))
		return false
	}
	if part := p.logins.givenPassword(e.next.GetName(), password); part != "" {
		return p.withholds(e, p.repeats(e, part))
	}
	p.repeats(e, passwordPart)
	return false
}

// givenPassword returns the part by which an earlier run has given a user this password; empty if none has.
func (l logins) givenPassword(user, password string) string {
	for part := range l.earlier[object{loginsSection, user}] {
		if hash, found := strings.CutPrefix(part, passwordPart); found && isHashOf([]byte(hash), password) {
			return part
		}
	}
	return ""
}

func (p *plan) withholds(e *accountEdit, revoked bool) bool {
	if revoked {
		p.warn(staySo, kindOf(e.next)+" "+e.next.GetName())
	}
	return revoked
}

// planLogins plans the write of the records. What is pruned is forgotten, so that the files can bring it back.
func (p *plan) planLogins() {
	next := maps.Clone(p.logins.earlier)
	maps.DeleteFunc(next, func(o object, _ map[string]bool) bool {
		if o.section != loginsSection {
			withdrawn := object{strings.TrimPrefix(o.section, contentPrefix), o.name}
			return p.logins.given[object{o.section, whole}] != nil || p.removes() && p.earlier[withdrawn][whole] && !p.given[withdrawn][whole]
		}
		return p.old.accounts[o.name] != nil && p.next.accounts[o.name] == nil || slices.Contains(p.logins.pruned, o)
	})
	for o := range p.logins.given {
		p.rememberSecrets(o)
	}
	maps.Copy(next, p.logins.given)
	records := changedRecords(unattendedSource, p.logins.earlier, next)
	if len(records) == 0 {
		return
	}
	change := p.note(configfile.Change, kindSource, unattendedSource, []string{"the record of what it has applied"})
	p.at(stageForget, change, func(ctx context.Context) error { return p.writeLogins(ctx, records) })
}

// rememberSecrets keeps the secrets, keys and replaced passwords of all earlier runs on record, since files can be rolled back. It
// forgets only a secret that this run prunes while nobody has set its end, and a password that this run replaces.
func (p *plan) rememberSecrets(o object) {
	for part := range p.logins.earlier[o] {
		id, isSecret := strings.CutPrefix(part, secretPart)
		lasts := func(secret *proto.AccountSecret) bool { return secret.GetId() == id && secret.GetExpiresUnixMs() == 0 }
		had := slices.ContainsFunc(p.old.accounts[o.name].GetSecrets(), lasts)
		keeps := slices.ContainsFunc(p.next.accounts[o.name].GetSecrets(), lasts)
		hash, isPassword := strings.CutPrefix(part, passwordPart)
		replaced := isPassword && hash != string(p.old.accounts[o.name].GetPasswordHash())
		if isSecret && (!had || keeps) || replaced || strings.HasPrefix(part, keysPart) {
			p.logins.given.add(o, part)
		}
	}
}

func (p *plan) writeLogins(ctx context.Context, records []*proto.Provenance) error {
	for _, record := range records {
		if at := slices.Index(record.GetParts(), passwordPart); at >= 0 {
			user, err := p.Store.Account(ctx, record.GetName())
			if err != nil {
				return err
			}
			record.Parts[at] += string(user.GetPasswordHash())
		}
	}
	return p.Store.PutProvenance(ctx, records)
}
