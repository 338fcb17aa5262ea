package simtest

import (
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/projects"
)

var accessKinds = []kind{
	{name: "add an account", weight: 2, take: (*step).addAccount, routes: []string{access.CreateAccount.ID, access.AcceptInvitation.ID}},
	{name: "change a role", weight: 5, take: (*step).changeRole, routes: []string{projects.PutMember.ID, projects.RemoveMember.ID}},
	{name: "change a visibility", weight: 2, take: (*step).changeVisibility, routes: []string{projects.ChangeProject.ID}},
	{name: "replace a secret", weight: 3, take: (*step).replaceSecret, routes: []string{access.ChangeAccount.ID, access.ChangePassword.ID}},
	{name: "use an access token", weight: 2, take: (*step).useAccessToken, routes: []string{access.CreateSecret.ID, access.RevokeSecret.ID}},
	{name: "lock an account", weight: 3, take: (*step).lockAccount, routes: []string{access.RemoveAccount.ID, access.Depart.ID}},
	{name: "ban", weight: 3, take: (*step).ban, routes: []string{gates.AddBan.ID}},
	{name: "lift a ban", weight: 1, take: (*step).liftBan, routes: []string{gates.RevokeRuling.ID}},
}

// roles are in the order of their rights.
var roles = []string{"reader", "developer", "maintainer", "owner"}

// people has all who have ever been able to log in.
type people struct {
	// No step changes admin and anonymous.
	admin, anonymous *login
	accounts         []*account
	// bans has the ids of the rulings, by digest.
	bans map[string]string
}

type account struct {
	name, kind string
	logins     []*login
	// busy is set while a request about its secrets may take effect, since that may end secrets that the ledger does not know yet.
	busy bool
}

func (a *account) key() key { return key{ofAccount, "", a.name} }

// login is a password or a secret of an account.
type login struct {
	// account is nil for admin and anonymous.
	account      *account
	name         string
	user, secret string
	// id is that of an access token.
	id         string
	usesTokens bool
	// tokens are by repository.
	tokens map[string]string
}

func (l *login) key() key      { return key{ofLogin, l.account.name, l.name} }
func (l *login) isFixed() bool { return l.account == nil }
func (l *login) isUsers() bool { return !l.isFixed() && l.account.kind == access.KindUser }

func (l *login) sign(r *http.Request) {
	if l.user != "" {
		r.SetBasicAuth(l.user, l.secret)
	}
}

// addLogin enters a secret that an acknowledged write has made.
func (s *step) addLogin(cause *write, a *account, secret access.Secret) *login {
	l := &login{account: a, name: fmt.Sprint(a.name, "/", len(a.logins)+1), user: a.name, secret: string(secret)}
	l.usesTokens = s.chance(60)
	l.tokens = map[string]string{}
	a.logins = append(a.logins, l)
	s.follows(cause, l.key(), present)
	return l
}

func (w *world) logins() []*login {
	all := []*login{w.admin, w.anonymous}
	for _, a := range w.accounts {
		all = append(all, a.logins...)
	}
	return all
}

// drawLogin returns somebody who has a role in a project, and sometimes anybody.
func (s *step) drawLogin(project, role string) *login {
	if s.chance(20) {
		return s.dice.oneOf(s.logins()...)
	}
	v := s.viewOf(s.primary)
	return s.dice.oneOf(those(s.logins(), func(l *login) bool { return v.hasRole(l, project, role).may })...)
}

// settleIn gives the first site its policy, projects and accounts, and images that are in use.
func (s *step) settleIn() {
	c := bySocket(s.node(s.primary))
	s.must(s.request(c, access.SetPolicy, api.WithBody(access.NewPolicy{Text: sitePolicy}))())
	s.must(s.request(c, cluster.ChangeRepair, cluster.ChangeRepairInput{BytesPerSecond: s.repairRate})())
	admin, err := s.world.call(c, access.CreateAccount, api.WithBody(access.NewAccount{Name: "admin", Kind: access.KindRobot, Groups: []string{"admins"}}))
	s.must(err)
	s.admin = &login{name: "admin", user: "admin", secret: string(admin.Secret)}
	s.anonymous = &login{name: "anonymous"}
	s.bans = map[string]string{}
	for _, name := range projectNames {
		add := s.request(c, projects.AddProject, projects.AddProjectInput{Body: projects.NewProject{Name: name}})
		s.must(s.change(s.primary, add, s.begin(key{ofVisibility, "", name}, "private")))
	}
	for range 3 {
		s.addAccount()
	}
	for range s.oldImages {
		s.push()
		s.pullInCrowd()
	}
	s.must(s.clientOf(c.at, canaryRepository, s.admin).push(s.dice, canaryTag, s.newImage(s.newLayer(s.dice, 40<<10))))
}

// addAccount adds a robot or a user, with a role in each project.
func (s *step) addAccount() {
	a := &account{kind: s.dice.oneOf(access.KindRobot, access.KindRobot, access.KindRobot, access.KindUser)}
	a.name = s.name(a.kind) + "x" // So no name is the beginning of another.
	wanted := access.NewAccount{Name: a.name, Kind: a.kind}
	if a.kind == access.KindUser && s.chance(50) {
		wanted.Invite = &access.Invite{}
	}
	c := s.operator(s.primary)
	added := s.begin(a.key(), present)
	var secret access.Secret
	err := s.change(c.at.site, func() error {
		made, err := s.world.call(c, access.CreateAccount, api.WithBody(wanted))
		secret = made.Secret
		if err != nil || wanted.Invite == nil {
			return err
		}
		secret = access.Secret(s.name("a long enough password "))
		accepted := access.Acceptance{Invitation: made.Link, Password: secret}
		return s.request(caller{c.at, s.anonymous}, access.AcceptInvitation, api.WithBody(accepted))()
	}, added)
	s.tell("%s %s: %s", a.name, c, told(err))
	if err != nil {
		return
	}
	s.addLogin(added, a, secret)
	s.accounts = append(s.accounts, a)
	for _, project := range projectNames {
		s.setRole(a, project, s.dice.oneOf(roles...))
	}
}

func (s *step) changeRole() {
	s.setRole(s.dice.oneOf(s.accounts...), s.dice.oneOf(projectNames...), s.dice.oneOf(append([]string{revoked, revoked}, roles...)...))
}

func (s *step) setRole(a *account, project, role string) {
	c := s.operator(s.primary)
	if s.number > 0 && s.chance(50) {
		c = s.member(project, "owner")
	}
	confirmed := projects.OwnerConfirmation{WithoutOwner: true}
	member := projects.Member{Subject: a.kind + ":" + a.name, Role: role}
	change := s.request(c, projects.PutMember, projects.PutMemberInput{Name: project, OwnerConfirmation: confirmed, Body: member})
	if role == revoked {
		change = s.request(c, projects.RemoveMember, projects.RemoveMemberInput{Name: project, OwnerConfirmation: confirmed, Subject: member.Subject})
	}
	needed := "owner"
	if role == revoked && c.login != nil && c.login.account == a {
		needed = "reader" // Members may leave.
	}
	err := s.changeAs(c, project, needed, change, s.begin(key{ofMember, project, a.name}, role))
	s.tell("%s is %s in %s, %s: %s", a.name, role, project, c, told(err))
}

func (s *step) changeVisibility() {
	in := projects.ChangeProjectInput{Name: s.dice.oneOf(projectNames...), DryRun: s.chance(20)}
	visibility := s.dice.oneOf("private", "private", "internal", "public")
	in.Body.Visibility = &visibility
	c := s.member(in.Name, "owner")
	err := s.changeAs(c, in.Name, "owner", s.request(c, projects.ChangeProject, in), s.unlessDry(in.DryRun, key{ofVisibility, "", in.Name}, visibility)...)
	s.tell("%s is %s, dry run %t, %s: %s", in.Name, visibility, in.DryRun, c, told(err))
}

// unlessDry begins a write. A dry run has none, so any effect that it has is a violation.
func (s *step) unlessDry(dryRun bool, k key, value string) []*write {
	if dryRun {
		return nil
	}
	return []*write{s.begin(k, value)}
}

// changeSecrets sends a request that ends some logins of an account, and may return a new secret.
func (s *step) changeSecrets(a *account, c caller, ending []*login, request func() (access.Secret, error)) (*login, error) {
	writes := []*write{s.begin(key{ofLogin, a.name, ""}, present)}
	for _, l := range ending {
		writes = append(writes, s.begin(l.key(), revoked))
	}
	var secret access.Secret
	a.busy = true
	err := s.change(c.at.site, func() (err error) {
		secret, err = request()
		return err
	}, writes...)
	a.busy = outcomeOf(err) == unknown
	if err != nil || secret == "" {
		return nil, err
	}
	return s.addLogin(writes[0], a, secret), nil
}

// password returns the newest login of an account that is no access token.
func (a *account) password() *login {
	passwords := those(a.logins, func(l *login) bool { return l.id == "" })
	return passwords[len(passwords)-1]
}

// replaceSecret gives a robot a new secret or a user a new password, which ends all earlier logins.
func (s *step) replaceSecret() {
	a := s.dice.oneOf(s.accounts...)
	if a.busy {
		return
	}
	c := s.operator(s.primary)
	password := access.Secret(s.name("a long enough password "))
	in := access.ChangeAccountInput{Name: a.name, Body: access.AccountChange{Kind: a.kind}}
	_, err := s.changeSecrets(a, c, a.logins, func() (access.Secret, error) {
		switch {
		case a.kind == access.KindRobot:
			in.Body.Rotate = &access.Rotation{}
			changed, err := s.world.call(c, access.ChangeAccount, in)
			return changed.Secret, err
		case s.chance(50):
			c.login = a.password()
			return password, s.request(c, access.ChangePassword, api.WithBody(access.ChangePasswordRequest{Password: password}))()
		}
		in.Body.Password = &password
		return password, s.request(c, access.ChangeAccount, in)()
	})
	s.tell("%s %s: %s", a.name, c, told(err))
}

// useAccessToken has a user make an access token, or revoke the last one.
func (s *step) useAccessToken() {
	a := s.dice.oneOf(those(s.accounts, func(a *account) bool { return a.kind == access.KindUser && !a.busy })...)
	if a == nil {
		return
	}
	c := caller{s.node(s.primary), a.password()}
	if last := a.logins[len(a.logins)-1]; last.id != "" && s.viewOf(s.primary).isValid(last).may {
		revoke := s.request(c, access.RevokeSecret, access.RevokeSecretInput{ID: last.id})
		_, err := s.changeSecrets(a, c, []*login{last}, func() (access.Secret, error) { return "", revoke() })
		s.tell("%s is revoked %s: %s", last.name, c, told(err))
		return
	}
	var made *access.NewSecret
	token, err := s.changeSecrets(a, c, nil, func() (_ access.Secret, err error) {
		made, err = s.world.call(c, access.CreateSecret, api.WithBody(access.CreateSecretRequest{Description: "laptop", Days: 30}))
		return made.Secret, err
	})
	if err == nil {
		token.id = made.Account.Secrets[len(made.Account.Secrets)-1].ID
	}
	s.tell("a new one %s: %s", c, told(err))
}

// lockAccount disables, enables or removes an account.
func (s *step) lockAccount() {
	a := s.dice.oneOf(s.accounts...)
	c := s.operator(s.primary)
	named := access.Named{Name: a.name}
	fate := s.dice.oneOf(disabled, present, revoked)
	dryRun := fate == disabled && s.chance(20)
	change := s.request(c, access.RemoveAccount, access.OfAccount{Kind: a.kind, Named: named})
	switch fate {
	case disabled:
		change = s.request(c, access.Depart, api.WithBody(access.Departure{Kind: a.kind, Name: a.name, Action: "disable", DryRun: dryRun}))
	case present:
		change = s.request(c, access.ChangeAccount, access.ChangeAccountInput{Named: named, Body: access.AccountChange{Kind: a.kind, Disabled: new(false)}})
	}
	err := s.change(c.at.site, change, s.unlessDry(dryRun, a.key(), fate)...)
	s.tell("%s is %s, dry run %t, %s: %s", a.name, fate, dryRun, c, told(err))
}

// ban bans an image that has never been banned, so that one ruling decides on it.
func (s *step) ban() {
	stored := s.drawKey(ofImage)
	k := key{ofBan, "", stored.name}
	if stored.name == "" || len(s.writes[k]) > 0 {
		return
	}
	c := s.operator(s.primary)
	ruling := gates.NewRuling{Image: stored.scope + "@" + stored.name, Reason: "it has a private key", DryRun: s.chance(15)}
	err := s.change(c.at.site, func() error {
		made, err := s.world.call(c, gates.AddBan, api.WithBody(ruling))
		s.bans[stored.name] = made.ID
		s.images[stored.name].banNamesParts = made.Parts > 0
		return err
	}, s.unlessDry(ruling.DryRun, k, banned)...)
	s.tell("%s, dry run %t, %s: %s", short(stored.name), ruling.DryRun, c, told(err))
}

func (s *step) liftBan() {
	k := s.drawKey(ofBan)
	if s.bans[k.name] == "" || !s.viewOf(s.primary).has(k, banned).must {
		return
	}
	c := s.operator(s.primary)
	err := s.change(c.at.site, s.request(c, gates.RevokeRuling, gates.RevokeRulingInput{ID: s.bans[k.name]}), s.begin(k, absent))
	s.tell("%s %s: %s", short(k.name), c, told(err))
}
