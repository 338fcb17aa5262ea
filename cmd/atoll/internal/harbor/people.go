package harbor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// admins is the group that may do everything, as in a new cluster.
const admins = "admins"

// replaceInHarbor is the remedy for somebody who can't be named here.
const replaceInHarbor = "replace or remove it in Harbor"

// limitedGuest is the role that may pull, but unlike a reader does not see the members.
const limitedGuest = 5

// roles has ours by the IDs of Harbor's: project admin, developer, guest, maintainer and limited guest.
var roles = map[int]proto.Role{
	1: proto.Role_ROLE_OWNER, 2: proto.Role_ROLE_DEVELOPER, 3: proto.Role_ROLE_READER, 4: proto.Role_ROLE_MAINTAINER, limitedGuest: proto.Role_ROLE_READER,
}

// people knows who Harbor's users and groups are here.
type people struct {
	// users has subjects by ID, and an empty one for somebody who is left out.
	users map[int]string
	// groups has the DNs of the directory's groups by ID.
	groups map[int]string
	// holders has, for a subject as it is compared, who in Harbor it stands for. No subject may stand for two.
	holders map[string]string
	// rivals are the subjects that would.
	rivals map[string]bool
}

func (t *translation) mode() string { return t.client.info.AuthMode }

// addPeople adds the users, and the rule for Harbor's system administrators.
func (t *translation) addPeople() {
	t.people = people{map[int]string{}, map[int]string{}, map[string]string{}, map[string]bool{}}
	t.LoginPrefix = cmp.Or(t.LoginPrefix, map[string]string{byDirectory: "ldap:"}[t.mode()], "sso:")
	t.noteLogins()
	admin := user{ID: builtInAdmin, Username: "admin", Admin: true}
	if t.me.ID == builtInAdmin {
		admin.Updated = t.me.Updated
	}
	users := append(t.all[user]("Harbor", "its users and system administrators", "/users"), admin)
	for _, u := range users {
		if t.mode() != byIssuer { // whose names atoll compares exactly
			t.people.claim(t.userPrefix(u.ID)+u.Username, fmt.Sprint(u.ID))
		}
	}
	var operators []string
	for _, u := range users {
		switch subject := t.user(u); {
		case subject == "" || !u.Admin:
		case t.isLocal(u.ID):
			account := t.file.Users[u.Username]
			account.Groups = []string{admins}
			t.file.Users[u.Username] = account
		default:
			operators = append(operators, subject)
		}
	}
	operators = append(operators, t.adminGroups()...)
	for _, subjects := range [][]string{{"group:" + admins}, operators} {
		if len(subjects) > 0 {
			t.rights = append(t.rights, &proto.PolicyRule{Repositories: []string{"**"}, Subjects: slices.Sorted(slices.Values(subjects)), Rights: []string{"admin"}})
		}
	}
	t.note("policy", "the file replaces the rules of the default policy with some that give no more than Harbor does. Rules that you have written stay")
	if t.Hashes == nil {
		t.note("users", "the users in this file (%d) have no password: give --secrets, or send each a link from 'atoll user invite'", len(t.file.Users))
	}
}

func (t *translation) noteLogins() {
	switch t.mode() {
	case byDatabase:
	case byDirectory:
		t.note("logins", "configure auth.ldap with the prefix %q on each node. Harbor has the URL %q, the base %q, the name attribute %q and the filter %q. "+
			"Groups are named by their DNs, and count only below group-base, for which Harbor has %q",
			t.LoginPrefix, t.setting("ldap_url"), t.setting("ldap_base_dn"), t.setting("ldap_uid"), t.setting("ldap_filter"), t.setting("ldap_group_base_dn"))
	case byIssuer:
		t.note("logins", "add %q to auth.issuers on each node, with the prefix %q, username-claim %q and groups-claim %q. CLI secrets don't come along",
			t.setting("oidc_endpoint"), t.LoginPrefix, cmp.Or(t.nameClaim(), "sub"), t.setting("oidc_groups_claim"))
	default:
		t.note("logins", "Harbor's mode %s has no equal. Its users and groups have the prefix %q here, for an issuer that gives the same names", t.mode(), t.LoginPrefix)
	}
}

// nameClaim returns the claim that Harbor takes its users' names from. It is empty if they choose their names themselves, so that
// somebody else may have the same one at the issuer.
func (t *translation) nameClaim() string {
	if t.setting("oidc_auto_onboard") != "true" {
		return ""
	}
	return t.setting("oidc_user_claim")
}

func (t *translation) isLocal(id int) bool { return t.mode() == byDatabase || id == builtInAdmin }

func (t *translation) userPrefix(id int) string {
	if t.isLocal(id) {
		return "user:"
	}
	return "user:" + t.LoginPrefix
}

// comparedAs returns a subject without the differences that accounts and directories ignore.
func comparedAs(subject string) string {
	kind, name, _ := strings.Cut(subject, ":")
	name, _ = policy.FoldName(name)
	return kind + ":" + policy.FoldCase(name)
}

func (p people) claim(subject, holder string) {
	key := comparedAs(subject)
	if other, taken := p.holders[key]; taken && other != holder {
		p.rivals[key] = true
	}
	p.holders[key] = holder
}

// check refuses a subject that would give access to somebody else, too.
func (p people) check(subject string) error {
	if p.rivals[comparedAs(subject)] {
		return fmt.Errorf("%s would stand for two that Harbor tells apart", subject)
	}
	_, err := policy.ParseMember(subject)
	return err
}

// checkAccountName refuses what can't be the name of a user or a robot.
func checkAccountName(name string) error {
	first, _ := utf8.DecodeRuneInString(name)
	if _, ok := policy.FoldName(name); !ok || len(name) > 255 || strings.ContainsAny(name, ":*?") || !unicode.IsLetter(first) && !unicode.IsDigit(first) {
		return errors.New("a name begins with a letter or digit, and has no colon, * or ?")
	}
	return nil
}

// user returns the subject for a user, and adds the account if it takes one. It is empty for a user who is left out.
func (t *translation) user(u user) string {
	if subject, known := t.people.users[u.ID]; known {
		return subject
	}
	about, name, err := fmt.Sprintf("user %q", u.Username), u.Username, error(nil)
	if t.isLocal(u.ID) {
		err = checkAccountName(name)
	} else if t.mode() == byIssuer && t.nameClaim() == "" {
		name, err = t.issuersSubject(about, u.ID)
	}
	subject := t.userPrefix(u.ID) + name
	if err = cmp.Or(err, t.people.check(subject)); err != nil {
		t.lose(about, replaceInHarbor, "left out, with all roles: %v", err)
		subject = ""
	} else if t.isLocal(u.ID) {
		put(&t.file.Users, name, configfile.User{Description: t.description(about, u.Realname), PasswordHash: t.passwordHash(about, u), SourceID: fmt.Sprint(u.ID)})
	}
	t.people.users[u.ID] = subject
	return subject
}

// issuersSubject returns the claim sub of a user. Harbor stores it with the issuer's URL behind it.
func (t *translation) issuersSubject(about string, id int) (string, error) {
	var u user
	if issuer := strings.TrimSuffix(t.setting("oidc_endpoint"), "/"); issuer != "" && t.read(about, "the name at the issuer", fmt.Sprint("/users/", id), &u) {
		if sub, found := strings.CutSuffix(strings.TrimSuffix(u.OIDC.Subiss, "/"), issuer); found && sub != "" {
			return sub, nil
		}
	}
	return "", errors.New("it is not known who that is at the issuer")
}

// readGroups finds the DNs of the directory's groups. Their names in Harbor are only labels, which anybody could have chosen.
func (t *translation) readGroups() {
	for _, g := range t.all[group]("Harbor", "its groups", "/usergroups") {
		t.people.groups[g.ID] = g.DN
	}
}

// group returns the subject for a group, which a directory knows by its DN and all others by its name.
func (t *translation) group(name, dn string) (string, error) {
	if t.mode() == byDirectory {
		folded, valid := policy.FoldDN(dn)
		if !valid {
			return "", errors.New("its DN is not known")
		}
		name = folded
	}
	subject := "group:" + t.LoginPrefix + name
	return subject, t.people.check(subject)
}

// adminGroups returns the group whose members are system administrators, if there is one.
func (t *translation) adminGroups() []string {
	if t.mode() == byDirectory {
		t.readGroups()
	}
	name := t.setting(map[string]string{byDirectory: "ldap_group_admin_dn", byIssuer: "oidc_admin_group", "http_auth": "http_authproxy_admin_groups"}[t.mode()])
	if name == "" {
		return nil
	}
	subject, err := t.group(name, name)
	if t.mode() == "http_auth" {
		err = errors.New("its way to log in has no equal")
	}
	if err != nil {
		t.lose("policy", replaceInHarbor, "the administrators' group %q is left out: %v", name, err)
		return nil
	}
	return []string{subject}
}

// members returns a project's roles by subject.
func (t *translation) members(p project) map[string]string {
	made, limited := map[string]string{}, []string(nil)
	for _, m := range t.all[member](p.about(), "its members", p.route("members")) {
		subject, err := t.member(m)
		if err == nil && len(made) == policy.MaxMembers {
			err = fmt.Errorf("a project has at most %d members, so use groups", policy.MaxMembers)
		}
		if err != nil {
			t.lose(p.about(), replaceInHarbor, "the member %q is left out: %v", m.Name, err)
			continue
		}
		if m.Role == limitedGuest {
			limited = append(limited, subject)
		} else {
			made[subject] = policy.RoleName(roles[m.Role])
		}
	}
	t.addLimitedGuests(p, limited)
	return made
}

// addLimitedGuests lets them pull by a rule of the policy.
func (t *translation) addLimitedGuests(p project, subjects []string) {
	if len(subjects) == 0 {
		return
	}
	slices.Sort(subjects)
	with := append(t.rights, &proto.PolicyRule{Repositories: []string{p.Name + "/**"}, Subjects: subjects, Rights: []string{"pull"}})
	if _, err := policy.Parse(policy.Format(&proto.Policy{Rules: with})); err != nil {
		t.lose(p.about(), "make them guests in Harbor", "its limited guests are left out, since the policy is full: %s", strings.Join(subjects, ", "))
		return
	}
	t.rights = with
	t.note(p.about(), "its limited guests pull by a rule of the policy, since a reader would also see the members: %s", strings.Join(subjects, ", "))
}

func (t *translation) member(m member) (string, error) {
	switch {
	case roles[m.Role] == proto.Role_ROLE_UNSPECIFIED:
		return "", fmt.Errorf("its role %d is unknown", m.Role)
	case m.Kind == "g":
		return t.group(m.Name, t.people.groups[m.ID])
	case m.Kind != "u":
		return "", fmt.Errorf("its kind %q is unknown", m.Kind)
	}
	if subject := t.user(user{ID: m.ID, Username: m.Name}); subject != "" {
		return subject, nil
	}
	return "", errors.New("that user is left out")
}
