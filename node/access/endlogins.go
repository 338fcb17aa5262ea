package access

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// EndLogins ends all logins of a user who has no account here. They may log in again for as long as their issuer, directory or password file allows it.
func (o *Access) EndLogins(ctx context.Context, name string) (*access.LoginsEnded, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	ended, err := o.endLogins(ctx, name)
	o.RecordChange(ctx, "user logout", name, "", err)
	return ended, err
}

func (o *Access) endLogins(ctx context.Context, name string) (*access.LoginsEnded, error) {
	who, err := o.outsider(ctx, name)
	if err != nil {
		return nil, err
	}
	ended := &access.LoginsEnded{}
	if ended.Sessions, err = o.Store.EndLogins(ctx, who.String()); err != nil {
		return nil, explainAccess(err)
	}
	ended.Unknown = ended.Sessions == 0 && !o.hasLastLogin(who)
	if ended.Leftovers, err = o.leftovers(ctx, who); err != nil {
		return nil, trail.AfterChange(fmt.Errorf("the logins have ended, but what %s leaves behind can't be listed now, so repeat this: %w", name, err))
	}
	return ended, nil
}

// outsider returns the user without an account who has a name, with the groups of their last login if that is on record.
func (o *Access) outsider(ctx context.Context, name string) (who policy.Subject, err error) {
	if who, err = policy.ParseSubject("user:" + name); err != nil {
		return who, trail.RefuseTyped("nobody can be called ", name, "")
	}
	if _, err := login.GroupsOfPod(o.Store, who.String()); err != nil {
		return who, socket.Refusal(err.Error())
	}
	who = o.outsiders().subject(o.spelling(who.Name))
	begun, err := o.Store.Sessions(ctx, who.String())
	if err != nil {
		return who, err
	}
	switch record, err := o.Store.Account(ctx, name); {
	case err == nil && kindWord(record.Kind) == access.KindUser:
		return who, socket.Refusal(fmt.Sprintf("%s has an account here: disable it, or give it another password or secret, and its logins end", record.Name))
	case err != nil && !errors.Is(err, metadata.ErrAccountUnknown):
		return who, err
	case len(begun) == 0 && !o.hasLastLogin(who) && o.Store.LocalPolicy().UsesGroup(name):
		return who, trail.RefuseTyped("nothing was ended, since ", name, " is a group: name one of its users as 'atoll log' shows them, "+
			"or take the group's permissions away, which counts at once")
	case len(begun) == 0 && !o.outsiders().canBeUser(name):
		return who, trail.RefuseTyped("nobody has logged in as ", name, ", and nobody could: names from an issuer or a directory begin with its prefix")
	}
	if last, err := o.Store.LocalLastLogin(who.Compared()); err == nil {
		who.Groups = last.GetGroups()
	}
	return who, nil
}

func (o *Access) hasLastLogin(who policy.Subject) bool {
	last, err := o.Store.LocalLastLogin(who.Compared())
	return err == nil && last != nil
}

// spelling returns a name of the directory as the directory spells it, which is how its tokens and sessions have it. The last login comes
// first, since the person may have been removed there. Any other name stays as it is.
func (o *Access) spelling(name string) string {
	if !o.External.isFromDirectory(name) {
		return name
	}
	if last, err := o.Store.LocalLastLogin(o.outsiders().subject(name).Compared()); err == nil {
		return last.GetName()
	}
	if o.Directory != nil {
		if found, err := o.Directory.Find(strings.TrimPrefix(name, o.External.directory)); err == nil {
			return o.External.directory + found.Name
		}
	}
	return name
}
