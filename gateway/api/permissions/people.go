package permissions

import (
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// People are all users and robots that a node knows of without asking anybody.
type People struct {
	Store *metadata.Store
	// Htpasswd may be nil.
	Htpasswd *login.Htpasswd
	// Prefixes are those of the issuers and the directory, and Directory is that of the directory; empty for none.
	Prefixes  []string
	Directory string
}

// person is a user or a robot.
type person struct {
	policy.Subject
	source    string
	disabled  bool
	lastLogin time.Time
}

// each calls visit once for each account, user of the password file, and subject with a recorded login. visit must not wait.
func (p People) each(visit func(person)) error {
	seen := map[string]bool{} // An account hides its namesake in the password file.
	once := func(who person) {
		if name := who.Compared(); !seen[name] {
			seen[name] = true
			visit(who)
		}
	}
	err := p.Store.VisitLocalAccounts(func(account *proto.Account) {
		once(person{Subject: metadata.SubjectOf(account), source: "account", disabled: account.GetDisabled()})
	})
	if err != nil {
		return err
	}
	for _, name := range p.Htpasswd.Names() {
		once(person{Kind: policy.User, Name: name, source: "password file"})
	}
	return p.Store.VisitLocalLastLogins(func(last *proto.LoginRecord) {
		who := policy.Subject{Kind: policy.User, Name: last.GetName(), Groups: last.GetGroups()}
		who.IgnoresCase = p.Directory != "" && strings.HasPrefix(who.Name, p.Directory)
		once(person{Subject: who, source: "last login", lastLogin: time.UnixMilli(last.GetRecordedUnixMs()).UTC()})
	})
}

// Groups returns those that somebody is in.
func (p People) Groups() (*policy.Groups, error) {
	groups := policy.NewGroups(p.Directory)
	return groups, p.each(func(who person) { groups.AddMember(who.Groups) })
}
