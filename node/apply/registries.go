package apply

import (
	"cmp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
)

// registry is what upstreams and mirrors know of the other side.
type registry interface {
	GetUrl() string
	GetUser() string
	GetPassword() string
	GetPasswordFile() string
	GetCa() string
}

// loginOf returns a login as a file has it, with its password.
func loginOf(r registry) configfile.Login {
	return configfile.Login{
		User: r.GetUser(), Password: configfile.Secret{Text: r.GetPassword()}, NodePasswordFile: r.GetPasswordFile(), CA: configfile.Value{Text: strings.TrimSpace(r.GetCa())},
	}
}

// passwordFor returns the password of a file as the API's settings have it, where an empty one keeps the stored one.
func (p *plan) passwordFor(at configfile.Path, old registry, user string, written configfile.Login) string {
	if user == "" || written.NodePasswordFile != "" || supplied(written.Password) != "" {
		return written.Password.Text
	}
	if file := at.To("node-password-file"); p.in.Has(file) && written.Password.Text == "" {
		p.in.Refusef(file, "node-password-file is empty: name a file, or leave the key out to keep the password")
	}
	kept := p.keep(at.To("password"), old.GetUrl() != "", written.Password.Text, old.GetPassword())
	if cmp.Or(kept, old.GetPassword()) == configfile.Hidden { // The placeholder is no secret, so it may go to another URL.
		return configfile.Hidden
	}
	return ""
}

// checkPasswordFile refuses a file that this node can't read, unless it was named before.
func (p *plan) checkPasswordFile(at configfile.Path, old, next registry) {
	if next.GetPasswordFile() != old.GetPasswordFile() {
		p.in.Refuse(at.To("node-password-file"), p.Passwords.Check(next.GetPasswordFile()))
	}
}

func ageOf(exists bool, ms int64) string {
	if !exists {
		return ""
	}
	return policy.FormatAge(time.Duration(ms) * time.Millisecond)
}
