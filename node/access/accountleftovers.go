package access

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// inquiry finds what somebody leaves behind.
type inquiry struct {
	who      policy.Subject
	accounts []*atoll.Account
	now      time.Time
	// theirs has who and the robots whose secrets they have seen, as they are compared.
	theirs map[string]bool
}

// leftovers returns what somebody leaves behind; nil if there is nothing.
func (o *Access) leftovers(ctx context.Context, who policy.Subject) (*access.Leftovers, error) {
	q, err := o.inquire(ctx, who)
	if err != nil {
		return nil, err
	}
	left := &access.Leftovers{Webhooks: o.leftWebhooks(q)}
	o.addRobots(left, q)
	if left.Roles, err = o.leftRoles(q); err != nil {
		return nil, fmt.Errorf("read projects: %w", err)
	}
	if len(left.Robots)+len(left.Unknown)+left.MadeOnNode+len(left.Webhooks)+len(left.Roles) == 0 {
		return nil, nil
	}
	return left, nil
}

func (o *Access) inquire(ctx context.Context, who policy.Subject) (*inquiry, error) {
	q := &inquiry{who: who, now: time.Now(), theirs: map[string]bool{who.Compared(): true}}
	err := o.Store.CatchUp(ctx)
	if err == nil {
		err = o.Store.VisitLocalAccounts(func(record *atoll.Account) { q.accounts = append(q.accounts, record) })
	}
	if err != nil {
		return nil, fmt.Errorf("list accounts: %w", err)
	}
	q.followRobots()
	return q, nil
}

// followRobots adds robots to theirs until there are no more.
func (q *inquiry) followRobots() {
	for grown := true; grown; {
		grown = false
		for _, record := range q.accounts {
			if subject := subjectWord(record); !q.theirs[subject] && slices.ContainsFunc(q.secretsOf(record), q.haveSeen) {
				q.theirs[subject], grown = true, true
			}
		}
	}
}

func subjectWord(record *atoll.Account) string { return kindWord(record.Kind) + ":" + record.Name }

// secretsOf returns the valid secrets of a robot, and none of a user.
func (q *inquiry) secretsOf(record *atoll.Account) (valid []*atoll.AccountSecret) {
	for _, secret := range record.Secrets {
		if kindWord(record.Kind) == access.KindRobot &&
			(secret.ExpiresUnixMs == 0 || q.now.UnixMilli() < secret.ExpiresUnixMs) {
			valid = append(valid, secret)
		}
	}
	return valid
}

func (q *inquiry) haveSeen(secret *atoll.AccountSecret) bool {
	return slices.ContainsFunc(secret.SeenBy, q.isTheirs)
}

func (q *inquiry) isTheirs(subject string) bool { return q.theirs[q.compared(subject)] }

// compared returns a subject of a record in the form of theirs. Records spell a person as they have logged in.
func (q *inquiry) compared(subject string) string {
	if name, isUser := strings.CutPrefix(subject, "user:"); isUser {
		return policy.Subject{Kind: policy.User, Name: name, IgnoresCase: q.who.IgnoresCase}.Compared()
	}
	return subject
}

// addRobots fills in the robots that the caller manages.
func (o *Access) addRobots(left *access.Leftovers, q *inquiry) {
	manages, self := func(*atoll.Account) bool { return true }, q.who.Compared()
	if o.team != nil {
		manages = o.team.manages()
	}
	unknown := func(secret *atoll.AccountSecret) bool { return !metadata.IsSeenKnown(secret) }
	onNode := func(secret *atoll.AccountSecret) bool {
		return slices.Contains(secret.SeenBy, string(login.MethodOperator))
	}
	for _, record := range q.accounts {
		switch secrets, subject := q.secretsOf(record), subjectWord(record); {
		case len(secrets) == 0 || subject == self || !manages(record):
		case q.theirs[subject]:
			robot := access.LeftRobot{Name: record.Name, Disabled: record.Disabled, LastUsed: o.lastUse(record)}
			for _, secret := range secrets {
				if q.haveSeen(secret) {
					robot.Secrets, robot.MadeBy = append(robot.Secrets, secret.Id), append(robot.MadeBy, secret.SeenBy[0])
				}
			}
			robot.MadeBy = slices.Compact(slices.Sorted(slices.Values(robot.MadeBy)))
			left.Robots = append(left.Robots, robot)
		case record.Disabled:
		case slices.ContainsFunc(secrets, unknown):
			left.Unknown = append(left.Unknown, record.Name)
		case q.who.Kind == policy.User && slices.ContainsFunc(secrets, onNode):
			left.MadeOnNode++
		}
	}
}

// leftWebhooks returns those that the caller manages.
func (o *Access) leftWebhooks(q *inquiry) (hooks []access.LeftWebhook) {
	for _, hook := range o.Store.LocalWebhooks() {
		if q.isTheirs(hook.GetAccount()) && (o.team == nil || permissions.ManagesWebhook(o.Store.LocalPolicy(), o.team.who, hook)) {
			hooks = append(hooks, access.LeftWebhook{
				Name: hook.GetName(), SetBy: hook.GetAccount(), Paused: hook.GetPaused(),
			})
		}
	}
	return hooks
}

// leftRoles returns those in projects that the caller manages: each that names who, and otherwise the highest one of their groups.
func (o *Access) leftRoles(q *inquiry) (roles []access.LeftRole, _ error) {
	rules, alone, staying := o.Store.LocalPolicy(), q.who, q.staying()
	alone.Groups = nil
	for _, best := range rules.Memberships(q.who) {
		if o.team != nil && !rules.Owns(o.team.who, best.Project.Name) {
			continue
		}
		project, err := o.Store.LocalProject(best.Project.Name)
		if err != nil {
			return nil, err
		}
		orphaned := best.Role == atoll.Role_ROLE_OWNER && !slices.ContainsFunc(project.GetMembers(), func(m *atoll.Member) bool {
			return m.GetRole() == atoll.Role_ROLE_OWNER && !q.isTheirs(m.GetSubject()) && o.canLogIn(staying, m.GetSubject())
		})
		self := q.who.Compared()
		if own := best.Project.Role(alone); own != atoll.Role_ROLE_UNSPECIFIED && best.Subject != self {
			roles = append(roles, access.LeftRole{Project: best.Project.Name, Member: self, Role: policy.RoleName(own)})
		}
		roles = append(roles, access.LeftRole{
			Project: best.Project.Name, Member: best.Subject, Role: policy.RoleName(best.Role), WithoutOwner: orphaned,
		})
	}
	return roles, nil
}

// staying returns for all accounts and their groups whether somebody else can still log in as that subject.
func (q *inquiry) staying() map[string]bool {
	staying := map[string]bool{}
	for _, record := range q.accounts {
		subject := subjectWord(record)
		if staying[subject] = !record.Disabled && !q.theirs[subject]; staying[subject] {
			for _, group := range record.Groups {
				staying["group:"+group] = true
			}
		}
	}
	return staying
}

// canLogIn reports whether somebody may be behind a member. Users and groups from elsewhere are taken to exist.
func (o *Access) canLogIn(staying map[string]bool, member string) bool {
	if stays, known := staying[member]; known {
		return stays
	}
	kind, name, _ := strings.Cut(member, ":")
	return kind == "group" && o.outsiders().isFromIssuer(name) ||
		kind == access.KindUser && (o.outsiders().isFromIssuer(name) || o.isInPasswordFile(name))
}

func (o *Access) isInPasswordFile(name string) bool { return len(o.Htpasswd.Hidden(name)) > 0 }

// markRemoved marks the roles that go with an account, and the webhooks that pause.
func (o *Access) markRemoved(l *access.Leftovers, who policy.Subject) {
	if l == nil {
		return
	}
	pauses := o.Store.Level() >= metadata.TombstonesLevel
	for i := range l.Roles {
		l.Roles[i].Removed = l.Roles[i].Member == who.Compared()
	}
	for i, hook := range l.Webhooks {
		l.Webhooks[i].Paused = hook.Paused || pauses && hook.SetBy == who.String()
	}
}
