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

// Nobody reads the difference of an unattended run, and a mere restart of its process causes one. So such runs give each way to
// log in once, and what somebody revokes afterwards stays revoked. The cluster records what they have given, as it does for a source.
// The records are written after the accounts and read before them, so nothing that is yet to be given passes for revoked.

const (
	// unattendedSource has these records. No file has their section, so they mean nothing to the runs of other sources.
	unattendedSource, loginsSection = "apply-watch", "logins"
	// unattendedLevel is the level from which a cluster has these records.
	unattendedLevel = 5
	enabledPart     = "enabled"
	secretPart      = "secret "
	// passwordPart is followed by the slow hash that the account had for the password of the files.
	passwordPart = "password "
)

// logins is what a plan knows of the ways to log in that unattended runs give.
type logins struct {
	// unrecorded is set in the place of unattended below the level.
	unattended, unrecorded bool
	// earlier is from earlier runs, and given from this one. There, passwordPart lacks its hash if the run has yet to make it.
	earlier, given parts
	prunedIssuers  []string
}

func (e *Engine) readLogins(ctx context.Context, unattended bool) (logins, error) {
	l := logins{earlier: parts{}, given: parts{}}
	if err := e.Store.CatchUp(ctx); err != nil {
		return l, err
	}
	l.unattended = unattended && e.Store.Level() >= unattendedLevel
	l.unrecorded = unattended && !l.unattended
	records, err := e.Store.LocalProvenance()
	for _, record := range records {
		if record.GetSource() == unattendedSource && record.GetSection() == loginsSection {
			l.earlier.add(object{loginsSection, record.GetName()}, record.GetParts()...)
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

// issuerObject has a colon, which no account's name has.
func issuerObject(name string) object { return object{loginsSection, kindIssuer + ":" + name} }

// repeatsIssuer reports whether the last unattended run has given an issuer just as this one does.
func (p *plan) repeatsIssuer(name string) bool {
	i := p.in.Issuers[name]
	written := fmt.Appendf(nil, "%q %q", []string{i.Kind, i.Audience, i.LoginLife, i.Keys.Text, i.URL, i.CA.Text, i.Token.Text}, i.Require)
	return p.logins.repeat(issuerObject(name), fmt.Sprintf("%x", sha256.Sum256(written)))
}

// repeatsKeys reports whether the last unattended run has given an issuer the same fixed keys.
func (p *plan) repeatsKeys(name string) bool {
	keys := p.in.Issuers[name].Keys.Text
	return keys != "" && p.logins.repeat(issuerObject(name), fmt.Sprintf("keys %x", sha256.Sum256([]byte(keys))))
}

// staysDisabled reports whether somebody has disabled an account that the files have had as enabled all along.
func (p *plan) staysDisabled(e *accountEdit, given configfile.User) bool {
	if given.Disabled && p.in.Has(e.at.To("disabled")) {
		p.repeats(e, "disabled")
		return false
	}
	stays := p.repeats(e, enabledPart) && e.old.GetDisabled()
	if stays && !given.Disabled {
		p.warn("these accounts were disabled in the cluster, and stay so: %s; give them 'disabled: true' in the files, or enable them", e.next.GetName())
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
	for part := range p.logins.earlier[e.loginObject()] {
		if hash, found := strings.CutPrefix(part, passwordPart); found && isHashOf([]byte(hash), password) {
			return p.withholds(e, p.repeats(e, part))
		}
	}
	p.repeats(e, passwordPart)
	return false
}

func (p *plan) withholds(e *accountEdit, revoked bool) bool {
	if revoked {
		p.warn("the secrets or passwords that the files give to %s were revoked or replaced in the cluster, and stay so: "+
			"put new ones into the files, or apply them once without --watch", e.next.GetName())
	}
	return revoked
}

// planLogins plans the write of the records. What is pruned is forgotten, so that the files can bring it back.
func (p *plan) planLogins() {
	if p.logins.unrecorded {
		p.warnings = append(p.warnings, "until the upgrade is final, --watch gives revoked secrets again when it starts: restart it once after that")
	}
	next := maps.Clone(p.logins.earlier)
	maps.DeleteFunc(next, func(o object, _ map[string]bool) bool {
		return p.old.accounts[o.name] != nil && p.next.accounts[o.name] == nil
	})
	for _, name := range p.logins.prunedIssuers {
		delete(next, issuerObject(name))
	}
	for o := range p.logins.given {
		p.rememberSecrets(o)
	}
	maps.Copy(next, p.logins.given)
	records := changedRecords(unattendedSource, p.logins.earlier, next)
	if len(records) == 0 {
		return
	}
	change := p.note(configfile.Change, kindSource, unattendedSource, []string{"the record of the logins that it has given"})
	p.at(stageForget, change, func(ctx context.Context) error { return p.writeLogins(ctx, records) })
}

// rememberSecrets keeps the secrets of all earlier runs on record, since files can be rolled back. It forgets only one that this run
// prunes while nobody has set its end.
func (p *plan) rememberSecrets(o object) {
	for part := range p.logins.earlier[o] {
		id, isSecret := strings.CutPrefix(part, secretPart)
		lasts := func(secret *proto.AccountSecret) bool { return secret.GetId() == id && secret.GetExpiresUnixMs() == 0 }
		had := slices.ContainsFunc(p.old.accounts[o.name].GetSecrets(), lasts)
		keeps := slices.ContainsFunc(p.next.accounts[o.name].GetSecrets(), lasts)
		if isSecret && (!had || keeps) {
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
