package login

import "net/netip"

// Guesses lets checks of secrets that are no logins, such as invitations, count toward the limits on failed logins.
type Guesses struct{ logins *Logins }

// Enter starts a check of a secret for a name. After too many recent failures it fails with ErrThrottled. The caller must call leave
// once, and tell whether the secret was wrong. Where nobody logs in, g is nil and nothing is throttled.
func (g *Guesses) Enter(client netip.Addr, name string) (leave func(wrong bool), err error) {
	if g == nil || g.logins == nil {
		return func(bool) {}, nil
	}
	return g.logins.throttle.enter(client, name, g.logins.now)
}
