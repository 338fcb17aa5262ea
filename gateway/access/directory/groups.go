package directory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/go-ldap/ldap/v3"

	"github.com/atollregistry/atoll/metadata/policy"
)

// Groups are found by searching for those that have the person as a member. No list of members, and no memberOf, is ever read, so the
// ranges in which Active Directory returns long lists don't occur.

const (
	// MaxGroups is how many groups of one person are read. With more the login fails.
	MaxGroups = 10_000
	// uidAttribute has the name by which a posixGroup lists its members, whatever name they log in with.
	uidAttribute = "uid"
	// pageSize is below the limits that OpenLDAP and Active Directory have by default.
	pageSize = 500
	// maxSearches bounds the searches for the groups of one person.
	maxSearches = 128
	// maxSplitLetters is the length of the longest part of a name by which a search is split.
	maxSplitLetters = 3
)

// addGroups gives a person the names of all groups, sorted.
func (d *Directory) addGroups(conn *ldap.Conn, entry *ldap.Entry, who *Person) error {
	filter := d.groupFilter(entry.DN, who.Name, entry.GetEqualFoldAttributeValue(uidAttribute))
	who.GroupSearch = filter + " below " + d.cfg.GroupBase
	groups, err := d.searchGroups(conn, filter)
	if err != nil {
		return err
	}
	if err := d.addPrimaryGroup(conn, entry, who, groups); err != nil {
		return err
	}
	if unnamed := len(groups) - len(groups.names()); unnamed > 0 {
		who.Remark = fmt.Sprintf("%d of your groups don't count, because the directory gives them no %s (auth.ldap.group-attribute)", unnamed, d.cfg.GroupAttribute)
		d.cfg.Log.Warn().Str("user", who.Name).Int("groups", unnamed).Str("attribute", d.cfg.GroupAttribute).
			Msg("groups don't count, since they lack the attribute with their name: correct auth.ldap.group-attribute")
	}
	who.Groups = groups.policyNames()
	return nil
}

// groupSet has the names of groups by their entries. A name is empty if the entry has none.
type groupSet map[string]string

// names returns the names that are not empty, sorted.
func (s groupSet) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Values(s)), func(name string) bool { return name == "" })
}

// policyNames returns the names by which rules and members can refer to the groups, sorted. A short name that looks like a DN counts
// only if it is the group's own: whoever may create a group could otherwise pose as any other.
func (s groupSet) policyNames() (names []string) {
	for entry, name := range s {
		if name == "" {
			continue
		}
		dn, valid := policy.FoldDN(entry)
		if valid {
			names = append(names, dn)
		}
		if !policy.LooksLikeDN(name) || name == entry {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// searchGroups returns all groups that match a filter, or fails. Active Directory limits only the size of a page. OpenLDAP by default
// also limits the sum of all pages, to 500 entries: then the search is split by the groups' names until each part is small enough.
func (d *Directory) searchGroups(conn *ldap.Conn, filter string) (groupSet, error) {
	complete, seen := groupSet{}, groupSet{}
	parts := []string{""}
	for searches := 0; len(parts) > 0 && searches < maxSearches && len(seen) <= MaxGroups; searches++ {
		part := parts[len(parts)-1]
		parts = parts[:len(parts)-1]
		narrowed := filter
		if part != "" {
			narrowed = "(&" + filter + part + ")"
		}
		found, err := d.searchPages(conn, narrowed)
		if err != nil && !isCutShort(err) {
			return nil, d.explainSearch("look for groups below "+d.cfg.GroupBase, "group", err)
		}
		maps.Copy(seen, found)
		if err == nil {
			maps.Copy(complete, found)
			continue
		}
		letters := splitter(found.names())
		if letters == "" {
			break
		}
		has := "(" + d.cfg.GroupAttribute + "=*" + ldap.EscapeFilter(letters) + "*)"
		parts = append(parts, part+has, part+"(!"+has+")")
	}
	switch {
	case len(seen) > MaxGroups:
		return nil, fmt.Errorf("%w: they are more than %d: narrow auth.ldap.group-base or auth.ldap.group-filter", ErrTooManyGroups, MaxGroups)
	case len(parts) > 0 || len(complete) < len(seen): // The latter also if the attribute can't be searched by parts.
		return nil, fmt.Errorf("%w: the server stops at its size limit: raise that limit for auth.ldap.bind-dn, or narrow auth.ldap.group-base", ErrTooManyGroups)
	}
	return complete, nil
}

// searchPages returns the groups that match a filter. If the server's size limit cuts the search short, it returns the first ones and that
// error.
func (d *Directory) searchPages(conn *ldap.Conn, filter string) (groupSet, error) {
	search := func() *ldap.SearchRequest {
		return newSearch(d.cfg.GroupBase, filter, MaxGroups+1, d.cfg.GroupAttribute)
	}
	found, err := conn.SearchWithPaging(search(), pageSize)
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultAdminLimitExceeded, ldap.LDAPResultUnavailableCriticalExtension, ldap.LDAPResultUnwillingToPerform,
		ldap.LDAPResultInsufficientAccessRights) {
		found, err = conn.Search(search()) // The server may allow no pages, or none so large.
	}
	if found == nil {
		return nil, err
	}
	groups := make(groupSet, len(found.Entries))
	for _, entry := range found.Entries {
		groups[entry.DN] = nameOf(entry, d.cfg.GroupAttribute, "")
	}
	return groups, err
}

// splitter returns letters or digits that are in as close to half of the names as possible; empty if none tell any two names apart.
func splitter(names []string) (best string) {
	counts := map[string]int{}
	for _, name := range names {
		inName := map[string]bool{}
		for word := range strings.FieldsFuncSeq(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
			letters := []rune(word)
			for from := range letters {
				for to := from + 1; to <= min(from+maxSplitLetters, len(letters)); to++ {
					inName[string(letters[from:to])] = true
				}
			}
		}
		for part := range inName {
			counts[part]++
		}
	}
	smallerSide := 0
	for _, part := range slices.Sorted(maps.Keys(counts)) {
		if side := min(counts[part], len(names)-counts[part]); side > smallerSide {
			best, smallerSide = part, side
		}
	}
	return best
}
