package directory

import (
	"errors"
	"fmt"

	"github.com/go-ldap/ldap/v3"
)

// Check asks every server for what a login needs but a password, and returns why any can't be used.
func (d *Directory) Check() error {
	var faults []error
	for _, s := range d.servers {
		if err := d.check(s); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", s.address.Host, err))
		}
	}
	return errors.Join(faults...)
}

func (d *Directory) check(s *server) error {
	conn, err := d.connect(s)
	if err != nil {
		return err
	}
	defer conn.Close()
	const anybody = "atoll" // It doesn't matter whether somebody has this name.
	if _, err := d.find(conn, anybody); err != nil && !errors.Is(err, ErrWrong) {
		return err
	}
	if err := d.checkPeople(conn); err != nil || d.cfg.GroupBase == "" {
		return err
	}
	if _, err := d.searchGroups(conn, d.groupFilter(d.cfg.UserBase, anybody, anybody)); err != nil {
		return err
	}
	return d.checkGroups(conn)
}

// sample returns one entry that a search finds; nil if there is none.
func sample(conn *ldap.Conn, search *ldap.SearchRequest) (*ldap.Entry, error) {
	found, err := conn.Search(search)
	if found != nil && len(found.Entries) > 0 {
		return found.Entries[0], nil
	}
	return nil, err
}

// checkPeople fails if the settings find nobody at all. A server that refuses so wide a search proves nothing.
func (d *Directory) checkPeople(conn *ldap.Conn) error {
	what, filter := "look for people below "+d.cfg.UserBase, d.userFilterOf("*")
	entry, err := sample(conn, newSearch(d.cfg.UserBase, filter, 1, d.cfg.UserAttribute))
	switch {
	case isRefusal(err):
		return nil
	case err != nil:
		return unavailable(what, err)
	case entry == nil:
		return mistake(what, fmt.Errorf("nobody matches %s", filter), "correct auth.ldap.user-attribute (uid in OpenLDAP, sAMAccountName in "+
			"Active Directory), user-filter or user-base, or set auth.ldap.bind-dn to an entry that may read people")
	case nameOf(entry, d.cfg.UserAttribute, "") == "":
		return d.unreadableName(entry)
	}
	d.hasPeople.Store(true)
	return nil
}

// checkGroups fails if there are entries below the group base, but none has the group attribute.
func (d *Directory) checkGroups(conn *ldap.Conn) error {
	named, err := sample(conn, newSearch(d.cfg.GroupBase, "("+d.cfg.GroupAttribute+"=*)", 1, d.cfg.GroupAttribute))
	if err != nil || named != nil && nameOf(named, d.cfg.GroupAttribute, "") != "" {
		return nil //nolint:nilerr // The search of a login has just worked, and a server may refuse this wider one.
	}
	children := newSearch(d.cfg.GroupBase, "(!(objectClass=organizationalUnit))", 1, "objectClass")
	children.Scope = ldap.ScopeSingleLevel
	if child, _ := sample(conn, children); named == nil && child == nil { // as above
		return nil
	}
	return mistake("look for groups below "+d.cfg.GroupBase, fmt.Errorf("none has the attribute %s", d.cfg.GroupAttribute), "correct auth.ldap.group-attribute")
}
