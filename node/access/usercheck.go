package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// foundUser is what is known of a person, with the subject that the rules see.
type foundUser struct {
	access.UserCheck
	who policy.Subject
}

// CheckUser tells what is known of a person. A name without a prefix is looked for as at a login: among the accounts, in the password
// file and in the directory. After that come the last logins at issuers.
func (o *Access) CheckUser(ctx context.Context, name string) (*access.UserCheck, error) {
	if !o.outsiders().isFromIssuer(name) {
		name = strings.TrimPrefix(name, "user:")
	}
	if _, err := policy.ParseSubject("user:" + name); err != nil {
		return nil, api.Invalid("%v", err)
	}
	if err := o.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	if o.outsiders().isWorkload(name) {
		return nil, api.Invalid("%s is a pod or a pipeline, whose logins are not recorded: check its name or its token against the policy", name)
	}
	check, err := o.findUser(name)
	if err != nil {
		return nil, err
	}
	check.Subject, check.Groups, check.Rules = check.who.String(), []string{}, []access.UserRule{}
	for _, group := range check.who.Groups {
		if check.who.IgnoresCase && policy.LooksLikeDN(group) {
			check.GroupDNs = append(check.GroupDNs, group)
		} else {
			check.Groups = append(check.Groups, group)
		}
	}
	rules := o.Store.LocalPolicy()
	check.Projects = permissions.RolesOf(rules, check.who)
	for _, match := range rules.Matches(check.who) {
		if closed := rules.ClosedTo(check.who, match); len(closed) > 0 {
			check.Warnings = append(check.Warnings, fmt.Sprintf("rule %d for %s does not count in private projects: %s", match.Rule, match.Subject, firstOf(closed)))
		}
		check.Rules = append(check.Rules, access.UserRule{
			Rule: match.Rule, Subject: match.Subject, Repositories: match.Repositories, Rights: match.Rights.String(),
		})
	}
	return &check.UserCheck, nil
}

func (o *Access) findUser(name string) (*foundUser, error) {
	if strings.Contains(name, ":") {
		return o.findOutsider([]string{name}, nil)
	}
	switch record, err := o.Store.LocalAccount(name); {
	case err == nil && kindWord(record.Kind) == access.KindUser:
		check := &foundUser{Source: "account", who: metadata.SubjectOf(record)}
		if record.Disabled {
			check.Warnings = []string{"the account is disabled: 'atoll user enable' lets it log in again"}
		}
		return check, nil
	case err != nil && !errors.Is(err, metadata.ErrAccountUnknown):
		return nil, err
	case o.Htpasswd.Lists(name):
		check := &foundUser{Source: "password file", who: policy.Subject{Kind: policy.User, Name: name}}
		if why := o.whyLineIsIgnored(name); why != "" {
			check.Warnings = []string{why}
		}
		return check, nil
	}
	var names []string
	for _, prefix := range o.External.prefixes {
		if prefix == o.External.directory {
			names = slices.Insert(names, 0, prefix+name)
		} else {
			names = append(names, prefix+name)
		}
	}
	return o.findOutsider(names, []string{fmt.Sprintf("no user account is called %q", name)})
}

// findOutsider returns the first of the names that the directory or a last login knows. misses are the places that were tried before.
func (o *Access) findOutsider(names, misses []string) (*foundUser, error) {
	unknown := &api.Error{Status: http.StatusNotFound, Code: "user_unknown"}
	for _, name := range names {
		last, err := o.Store.LocalLastLogin(o.outsiders().subject(name).Compared())
		if err != nil && !errors.Is(err, metadata.ErrLoginUnknown) {
			return nil, err
		}
		check, askErr := o.askDirectory(name)
		if askErr != nil {
			misses = append(misses, askErr.Error())
		}
		if errors.Is(askErr, directory.ErrUnavailable) || errors.Is(askErr, directory.ErrTooManyGroups) {
			unknown.Status, unknown.Code = http.StatusConflict, "directory_failed"
		}
		if check == nil && last != nil {
			check = &foundUser{Source: "last login", who: o.outsiders().subject(last.GetName())}
			check.who.Groups = last.GetGroups()
			if askErr != nil {
				check.Warnings = append(check.Warnings, askErr.Error())
			}
			check.remark(last.GetRemark())
		}
		switch {
		case check != nil && last != nil:
			check.LastLogin = new(time.UnixMilli(last.GetRecordedUnixMs()).UTC())
			if !slices.Equal(check.who.Groups, last.GetGroups()) {
				check.Warnings = append(check.Warnings, "the last login had other groups, which count until its tokens and sessions end: 'atoll user logout' ends them now")
			}
			return check, nil
		case check != nil:
			return check, nil
		default:
			misses = append(misses, fmt.Sprintf("no login of %q is on record from the last %.0f days", name, login.RecordLife.Hours()/24))
		}
	}
	unknown.Message = strings.Join(misses, "; ")
	return nil, unknown
}

// askDirectory returns what the directory says of a name with a prefix; nil if the prefix is another one.
func (o *Access) askDirectory(name string) (*foundUser, error) {
	if o.Directory == nil || !o.External.isFromDirectory(name) {
		return nil, nil
	}
	name = strings.TrimPrefix(name, o.External.directory)
	found, err := o.Directory.Find(name)
	switch {
	case errors.Is(err, directory.ErrAmbiguous):
		return nil, directory.ErrAmbiguous
	case errors.Is(err, directory.ErrWrong):
		return nil, fmt.Errorf("the directory has nobody called %q who matches auth.ldap.user-base, user-attribute and user-filter", name)
	case err != nil:
		return nil, err
	}
	check := &foundUser{Source: "directory", Entry: found.DN}
	if check.who, err = login.SubjectInDirectory(o.External.directory, found); err != nil {
		return nil, fmt.Errorf("%s can't log in: %w", found.DN, err)
	}
	check.remark(found.Remark)
	if len(found.Groups) == 0 && found.GroupSearch != "" {
		check.Warnings = append(check.Warnings, "no group matches "+found.GroupSearch+": if one should, check auth.ldap.group-filter and group-base")
	}
	if found.Outside != "" {
		check.Warnings = append(check.Warnings, "the primary group "+found.Outside+" does not count, since it is not below auth.ldap.group-base")
	}
	return check, nil
}

// remark passes on what the person is told with each refusal.
func (c *foundUser) remark(text string) {
	if text != "" {
		c.Warnings = append(c.Warnings, "refusals tell this user: "+text)
	}
}
