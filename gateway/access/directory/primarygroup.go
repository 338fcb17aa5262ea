package directory

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// Active Directory does not list a person among the members of the primary group, which usually is Domain Users. The person's entry has
// the last number of the group's security identifier (SID) instead.

const (
	sidAttribute          = "objectSid"
	primaryGroupAttribute = "primaryGroupID"
	// inChainRule is Active Directory's matching rule for members of members.
	inChainRule = ":1.2.840.113556.1.4.1941:"
	// maxAround is how many groups that contain the primary group are looked for one by one.
	maxAround = 100
	// sidHeaderBytes precede the numbers of a SID, which have sidNumberBytes each.
	sidHeaderBytes, sidNumberBytes = 8, 4
)

// addPrimaryGroup adds the primary group of an entry, if it has one below the group base that the group filter allows. If that follows
// nested groups, it also adds those that the primary group is in.
func (d *Directory) addPrimaryGroup(conn *ldap.Conn, entry *ldap.Entry, who *Person, groups groupSet) error {
	filter := primaryGroupFilter(entry.GetEqualFoldRawAttributeValue(sidAttribute), entry.GetEqualFoldAttributeValue(primaryGroupAttribute))
	if filter == "" {
		return nil
	}
	domain := cmp.Or(domainOf(entry.DN), d.cfg.GroupBase)
	primary, err := sample(conn, newSearch(domain, filter, 1, d.cfg.GroupAttribute))
	if err != nil && !ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultReferral) {
		return d.explainSearch("look for the primary group of "+entry.DN, "group", err)
	}
	switch {
	case primary == nil:
		who.Remark = "your primary group does not count, because the registry may not read it in the directory"
		d.cfg.Log.Warn().Str("user", who.Name).Msg("a primary group does not count, since it can't be found: let the entry in auth.ldap.bind-dn read it")
		return nil
	case isBelow(primary.DN, d.cfg.GroupBase):
		search := newSearch(primary.DN, d.memberlessFilter(who), 1, d.cfg.GroupAttribute)
		search.Scope = ldap.ScopeBaseObject
		allowed, err := sample(conn, search)
		if err != nil {
			return d.explainSearch("compare the primary group of "+entry.DN+" with the filter", "group", err)
		}
		if allowed != nil {
			groups[primary.DN] = nameOf(primary, d.cfg.GroupAttribute, "")
		}
	default: // Groups elsewhere may be anybody's, with any name.
		who.Outside = primary.DN
	}
	if !strings.Contains(d.cfg.GroupFilter, inChainRule) {
		return nil
	}
	// A server follows the chain for every group below the base, which can take seconds. Name the few that can match.
	filter = d.groupFilter(primary.DN, who.Name, "")
	if candidates, complete := groupsAround(conn, domain, primary.DN); complete {
		candidates = slices.DeleteFunc(candidates, func(dn string) bool { return !isBelow(dn, d.cfg.GroupBase) })
		if len(candidates) == 0 {
			return nil
		}
		filter = "(&" + anyOf("distinguishedName", candidates) + filter + ")"
	}
	around, err := d.searchGroups(conn, filter)
	maps.Copy(groups, around)
	return err
}

// memberTerm is a part of the group filter that asks for the person as a member.
var memberTerm = regexp.MustCompile(`\((?i:member)(:[0-9.]+:)?=\{dn\}\)`)

// memberlessFilter is the group filter for a group that the person is known to be in. An operator may have narrowed the filter so that
// only some groups count.
func (d *Directory) memberlessFilter(who *Person) string {
	return fillFilter(memberTerm.ReplaceAllLiteralString(d.cfg.GroupFilter, "(objectClass=*)"), who.DN, who.Name, "")
}

// groupsAround returns the entries of a domain's groups that contain a group, at any depth. It gives up if they are many, or if a search
// fails.
func groupsAround(conn *ldap.Conn, domain, group string) (around []string, complete bool) {
	for members := []string{group}; len(members) > 0; {
		found, err := conn.Search(newSearch(domain, anyOf("member", members), maxAround, "objectClass"))
		if err != nil || len(around) > maxAround {
			return nil, false
		}
		members = nil
		for _, entry := range found.Entries {
			if !slices.Contains(around, entry.DN) {
				around, members = append(around, entry.DN), append(members, entry.DN)
			}
		}
	}
	return around, true
}

// anyOf matches entries whose attribute has one of the values.
func anyOf(attribute string, values []string) string {
	var filter strings.Builder
	for _, value := range values {
		filter.WriteString("(" + attribute + "=" + ldap.EscapeFilter(value) + ")")
	}
	return "(|" + filter.String() + ")"
}

// primaryGroupFilter matches the group with a number in the domain of a person's SID. It is empty if either is malformed or missing.
func primaryGroupFilter(sid []byte, number string) string {
	last, err := strconv.ParseUint(number, 10, 32)
	if err != nil || len(sid) < sidHeaderBytes+sidNumberBytes || len(sid) != sidHeaderBytes+sidNumberBytes*int(sid[1]) {
		return ""
	}
	var escaped strings.Builder
	for _, b := range binary.LittleEndian.AppendUint32(slices.Clone(sid[:len(sid)-sidNumberBytes]), uint32(last)) {
		fmt.Fprintf(&escaped, `\%02x`, b)
	}
	return "(" + sidAttribute + "=" + escaped.String() + ")"
}

// domainOf returns the DC components at the end of an entry's name; empty for none.
func domainOf(dn string) string {
	parsed, err := ldap.ParseDN(dn)
	if err != nil {
		return ""
	}
	first := len(parsed.RDNs)
	for first > 0 && len(parsed.RDNs[first-1].Attributes) == 1 && strings.EqualFold(parsed.RDNs[first-1].Attributes[0].Type, "dc") {
		first--
	}
	return (&ldap.DN{RDNs: parsed.RDNs[first:]}).String()
}

// isBelow reports whether an entry is at or below a base.
func isBelow(dn, base string) bool {
	entry, entryErr := ldap.ParseDN(dn)
	above, baseErr := ldap.ParseDN(base)
	return entryErr == nil && baseErr == nil && (above.EqualFold(entry) || above.AncestorOfFold(entry))
}
