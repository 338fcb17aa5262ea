package issuerkeys

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

const (
	// outagePatience is how long an issuer may be away before that is a problem. Its workloads are served meanwhile.
	outagePatience = time.Hour
	// unknownKeyLife is how long the status tells of a token with an unknown key.
	unknownKeyLife = time.Hour
	// maxNamed bounds the issuers in the status: heartbeats carry that text.
	maxNamed = 5
)

type outage struct {
	cause error
	since time.Time
}

// note takes the outcome of a fetch, and returns the outage that it is a part of.
func (w *watch) note(err error) (now *outage) {
	if err != nil {
		now = &outage{err, time.Now()}
		now.since = cmp.Or(w.outage.Load(), now).since
	}
	w.outage.Store(now)
	return now
}

// IsShadowed reports whether the directory or an issuer of the settings has an issuer's prefix.
func (k *Keeper) IsShadowed(name string) bool {
	for i := range k.Auth.Issuers {
		if strings.HasPrefix(k.Auth.Issuers[i].Prefix, name+":") {
			return true
		}
	}
	return len(k.Auth.LDAP.URL) > 0 && strings.HasPrefix(k.Auth.LDAP.Prefix, name+":")
}

func errShadowed(name string) error {
	return fmt.Errorf("the workloads of issuer %s can't log in, since auth.issuers or auth.ldap has the prefix %q: give the issuer another name", name, name+":")
}

// Check says what is wrong with an issuer at this node.
func (k *Keeper) Check(issuer *proto.Issuer) error {
	switch {
	case k.IsShadowed(issuer.GetName()):
		return errShadowed(issuer.GetName())
	case issuer.GetUrl() != "":
		return k.checkURL(issuer.GetUrl())
	}
	return nil
}

// Doubts says what an operator may have overlooked about an issuer.
func (k *Keeper) Doubts(issuer *proto.Issuer) (doubts []string) {
	if !k.Auth.Enabled {
		doubts = append(doubts, "nobody logs in here (auth.enabled is false), so issuers have no effect")
	}
	for _, other := range k.Auth.Issuers {
		if other.Audience == issuer.GetAudience() {
			doubts = append(doubts, fmt.Sprintf("%s in auth.issuers has the same audience: if it is the same issuer as %s, "+
				"rules for names with %q no longer apply to its workloads", other.Issuer, issuer.GetName(), other.Prefix))
		}
	}
	for _, required := range issuer.GetRequired() {
		if strings.ContainsAny(required, "*,") {
			doubts = append(doubts, fmt.Sprintf("issuer %s requires %s, which is no pattern or list, and matches only that very text: "+
				"require each value by itself, and give permissions to the groups of branches and tags", issuer.GetName(), required))
		}
	}
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(issuer.GetToken(), &claims); err == nil && claims.ExpiresAt != nil {
		doubts = append(doubts, fmt.Sprintf("the token that fetches the keys of %s ends at %s: give that of a service account's Secret, which lasts",
			issuer.GetName(), claims.ExpiresAt.UTC().Format(time.RFC3339)))
	}
	return doubts
}

// Problem says why an issuer's keys are not up to date, or don't count; empty if they are.
func (k *Keeper) Problem(name string) string {
	problem, _ := k.judge(k.Store.LocalIssuer(name))
	return problem
}

func (k *Keeper) judge(issuer *proto.Issuer) (problem string, serious bool) {
	name := issuer.GetName()
	var failing *outage
	if w := k.watchOf(issuer); w != nil {
		failing = w.outage.Load()
	}
	switch {
	case k.IsShadowed(name):
		return errShadowed(name).Error(), true
	case failing == nil:
		return "", false
	case len(issuer.GetKeys()) == 0:
		return fmt.Sprintf("the workloads of issuer %s can't log in, since it has no keys: %.400s", name, failing.cause.Error()), true
	}
	problem = fmt.Sprintf("the keys of issuer %s can't be updated, so its last ones still count: %.400s", name, failing.cause.Error())
	return problem, time.Since(failing.since) >= outagePatience
}

// Findings returns this node's lines for the status. An unknown key is only a note, since anybody can forge such a token.
func (k *Keeper) Findings() (problems, notes []string) {
	for _, issuer := range k.Issuers() {
		if problem, serious := k.judge(issuer); serious {
			problems = append(problems, problem)
		} else if problem != "" {
			notes = append(notes, problem)
		}
	}
	problems = brief.List(problems, maxNamed, "%d more issuers have problems")
	notes = brief.List(notes, maxNamed, "the keys of %d more issuers can't be updated")
	if last := k.lastUnknown.Load(); last != nil && time.Since(last.at) < unknownKeyLife && !k.hasArrived(last.UnknownKey) {
		var names []string
		for _, issuer := range last.Suspects {
			names = append(names, issuer.GetName())
		}
		notes = append(notes, fmt.Sprintf("workloads were refused for tokens under the unknown key %.80q: "+
			"give issuer %s its new keys, or add the issuer that they are from", last.ID, brief.Join(names, maxNamed, " or ")))
	}
	return problems, notes
}

// Scrape writes the metrics.
func (k *Keeper) Scrape(out scrape.Output) {
	out.Counter("atoll_issuer_unknown_key_tokens_total", "Tokens of workloads that were refused because no issuer has their key.").
		Set(float64(k.unknownKeys.Load()))
	failing := out.Gauge("atoll_issuer_failing", "1 while this node can't update or use the keys of an issuer of workloads.", "issuer")
	for _, issuer := range k.Issuers() {
		failing.SetBool(k.Problem(issuer.GetName()) != "", issuer.GetName())
	}
}
