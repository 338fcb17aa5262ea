package directory

import (
	"errors"
	"fmt"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// ask asks one server who has the name, and checks the password unless it is nil. Groups come last: they are the most work, and only
// who knows a password may cause it.
func (d *Directory) ask(s *server, name string, password *string) (Person, error) {
	conn, err := d.connect(s)
	if err != nil {
		return Person{}, connectError{err}
	}
	defer conn.Close()
	entry, err := d.find(conn, name)
	if err != nil {
		return Person{}, err
	}
	who := Person{Name: nameOf(entry, d.cfg.UserAttribute, name), DN: entry.DN}
	if password != nil {
		err := conn.Bind(entry.DN, *password)
		if refused := accountErrorIn(err); refused != nil {
			d.cfg.Log.Warn().Err(refused).Str("user", who.Name).Msg("the directory refuses somebody's account")
			return who, fmt.Errorf("%w: %w", ErrWrong, refused)
		}
		if isAnswer(err) {
			return who, fmt.Errorf("%w: %w", ErrWrong, err)
		}
		if err != nil {
			return Person{}, explainRefusal("log in as "+entry.DN, err, "the server must allow logins with a password (simple binds)")
		}
	}
	if who.Name == "" {
		return Person{}, d.unreadableName(entry)
	}
	if d.cfg.GroupBase == "" {
		return who, nil
	}
	if password != nil { // Without an entry for searches, the person looks for the groups.
		if err := d.bindSearcher(conn); err != nil {
			return Person{}, err
		}
	}
	if err := d.addGroups(conn, entry, &who); err != nil {
		return Person{}, err
	}
	return who, nil
}

// newSearch returns a request for at most limit entries at or below base.
func newSearch(base, filter string, limit int, attributes ...string) *ldap.SearchRequest {
	return ldap.NewSearchRequest(base, ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, limit, int(loginTimeout/time.Second), false, filter, attributes, nil)
}

func isCutShort(err error) bool { return ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) }

// find returns the one entry of who has a name. If there are several, nobody can tell whose password would be right.
func (d *Directory) find(conn *ldap.Conn, name string) (*ldap.Entry, error) {
	found, err := conn.Search(newSearch(d.cfg.UserBase, d.userFilter(name), 2, d.cfg.UserAttribute, uidAttribute, sidAttribute, primaryGroupAttribute))
	switch {
	case isCutShort(err) || err == nil && len(found.Entries) > 1:
		d.cfg.Log.Warn().Err(ErrAmbiguous).Str("attribute", d.cfg.UserAttribute).Str("base", d.cfg.UserBase).Msg("somebody can't log in")
		return nil, fmt.Errorf("%w: %w", ErrWrong, ErrAmbiguous)
	case err != nil:
		return nil, d.explainSearch("look for people below "+d.cfg.UserBase, "user", err)
	case len(found.Entries) == 1 && found.Entries[0].DN != "": // Nobody could bind to an empty one.
		d.hasPeople.Store(true)
		return found.Entries[0], nil
	case d.hasPeople.Load():
		return nil, ErrWrong
	}
	if err := d.checkPeople(conn); errors.Is(err, ErrSettings) {
		return nil, err
	}
	return nil, ErrWrong
}

// unreadableName is the error for an entry that matches the user attribute, but comes without it.
func (d *Directory) unreadableName(entry *ldap.Entry) error {
	return mistake("read the name of "+entry.DN, fmt.Errorf("the server does not return its %s", d.cfg.UserAttribute),
		"spell auth.ldap.user-attribute as the server does, and let the entry in auth.ldap.bind-dn read it")
}
