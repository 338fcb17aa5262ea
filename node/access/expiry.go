package access

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// secretNotice is how long before a secret expires the status and a metric warn of it.
const secretNotice = 14 * 24 * time.Hour

// expiry is a secret that needs a successor.
type expiry struct {
	kind, account, secret string
	at                    time.Time
}

// expiriesOf returns the secrets of an account that are due. Only a robot's longest-lived secret counts, since a rotation lets the
// others expire on purpose; it stays due for secretNotice after it has expired, since the robot is then locked out. A user's secrets
// serve different programs, so each counts until it expires.
func expiriesOf(account *atoll.Account, now time.Time) (due []expiry) {
	secrets, kind, since := account.GetSecrets(), kindWord(account.GetKind()), now
	if account.GetDisabled() || len(secrets) == 0 {
		return nil
	}
	if kind == access.KindRobot {
		if slices.ContainsFunc(secrets, func(s *atoll.AccountSecret) bool { return s.GetExpiresUnixMs() == 0 }) {
			return nil
		}
		last := slices.MaxFunc(secrets, func(a, b *atoll.AccountSecret) int { return cmp.Compare(a.GetExpiresUnixMs(), b.GetExpiresUnixMs()) })
		secrets, since = []*atoll.AccountSecret{last}, now.Add(-secretNotice)
	}
	for _, secret := range secrets {
		if at := time.UnixMilli(secret.GetExpiresUnixMs()); at.After(since) && !at.After(now.Add(secretNotice)) {
			due = append(due, expiry{kind, account.GetName(), secret.GetId(), at})
		}
	}
	return due
}

// expiries returns the secrets that are due by the kind of their accounts, the earliest first. It needs no quorum.
func (o *Access) expiries(now time.Time) (map[string][]expiry, error) {
	due := map[string][]expiry{access.KindRobot: nil, access.KindUser: nil}
	err := o.Store.VisitLocalAccounts(func(account *atoll.Account) {
		for _, e := range expiriesOf(account, now) {
			due[e.kind] = append(due[e.kind], e)
		}
	})
	for _, list := range due {
		slices.SortStableFunc(list, func(a, b expiry) int { return a.at.Compare(b.at) })
	}
	return due, err
}

// SecretNotes returns what the status says of secrets that expire soon.
func (o *Access) SecretNotes() (notes []string) {
	now := time.Now()
	due, err := o.expiries(now)
	if err != nil {
		return []string{fmt.Sprintf("it is not known which secrets expire soon, since the accounts can't be read: %v", err)}
	}
	var expired, robots, users []string
	for _, e := range due[access.KindRobot] {
		if text := fmt.Sprintf("%s (%s)", e.account, e.at.Format(time.DateTime)); e.at.After(now) {
			robots = append(robots, text)
		} else {
			expired = append(expired, text)
		}
	}
	for _, e := range due[access.KindUser] {
		users = append(users, fmt.Sprintf("%s (secret %s, %s)", e.account, e.secret, e.at.Format(time.DateTime)))
	}
	note := func(names []string, format string) {
		if len(names) > 0 {
			notes = append(notes, fmt.Sprintf(format, firstOf(names)))
		}
	}
	note(expired, "the secrets of these robots have expired: %s: run 'atoll robot rotate NAME', or remove the robot")
	note(robots, "the secrets of these robots expire within 14 days: %s: run 'atoll robot rotate NAME', "+
		"with --ttl for a longer life, and give the new secret to its pipeline")
	note(users, "secrets of these users expire within 14 days: %s: they can make new ones on their account page in the web UI")
	return notes
}

// SecretMetrics returns the metric of secrets that expire soon.
func (o *Access) SecretMetrics() prometheus.Collector { return scrape.Func(o.exportExpiries) }

func (o *Access) exportExpiries(out scrape.Output) {
	due, err := o.expiries(time.Now())
	if err != nil {
		o.Log.Warn().Err(err).Msg("no metric of expiring secrets")
		return
	}
	expiring := out.Gauge("atoll_secrets_expiring",
		"Secrets that expire within 14 days, by the kind of their account. A robot also counts for 14 days after its last secret has expired.", "kind")
	for kind, list := range due {
		expiring.Set(float64(len(list)), kind)
	}
}
