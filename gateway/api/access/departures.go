package access

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about those who leave. In an audit event, ACTION is change, remove or logout.
var (
	Depart = api.Op[api.Body[Departure], Departed]{
		ID: "depart", Method: "POST", Path: "/departures",
		Needs: api.NeedsAdmin, On: managesKind, Audit: "KIND ACTION", OwnAudit: true,
		Summary: "Disable, remove or log out a user or robot, list what it leaves behind, and disable the robots " +
			"whose secrets it has seen.",
	}
	EndLogins = api.Op[EndLoginsInput, LoginsEnded]{
		ID: "endLogins", Method: "DELETE", Path: "/logins",
		Needs: api.NeedsOperate, Audit: "user logout", OwnAudit: true,
		Summary: "End all logins of a user who has no account here.",
	}
)

// What a Departure can do.
const (
	DepartDisable = "disable"
	DepartRemove  = "remove"
	// DepartLogout is for a user who has no account.
	DepartLogout = "logout"
)

// Departure takes away the access of a user or robot.
type Departure struct {
	Kind          string `json:"kind" enum:"user,robot"`
	Name          string `json:"name" doc:"The account's name. For a logout, the user's name in the policy, with the prefix."`
	Action        string `json:"action" enum:"disable,remove,logout" doc:"logout is for a user who has no account here."`
	DisableRobots bool   `json:"disable_robots,omitempty" doc:"Also disable the robots whose secrets they have seen. This can be repeated when the account is gone."`
	DryRun        bool   `json:"dry_run,omitempty" doc:"Change nothing, and tell what would be left."`
	Force         bool   `json:"force,omitempty" doc:"Confirms that this may lock out you or the last operator."`
}

// Departed is what came of a Departure, or would.
type Departed struct {
	Name      string     `json:"name"`
	Gone      bool       `json:"gone" doc:"There was no such account any more."`
	Sessions  int        `json:"sessions,omitempty" doc:"How many a logout has ended."`
	Disabled  []string   `json:"disabled_robots,omitempty" doc:"The robots that this request has disabled, or would."`
	Leftovers *Leftovers `json:"leftovers,omitempty" doc:"There are none if nothing is left."`
	Warnings  []string   `json:"warnings,omitempty"`
}

// Leftovers are what a user or robot leaves behind when it is disabled, removed or logged out. Whoever is no operator
// gets only the robots, webhooks and projects that they manage.
type Leftovers struct {
	Robots     []LeftRobot   `json:"robots,omitempty" doc:"Robots with a valid secret that they or their robots have seen, by name."`
	Unknown    []string      `json:"unknown,omitempty" doc:"Other enabled robots with a valid secret of which it is not known who has seen it."`
	MadeOnNode int           `json:"made_on_node,omitempty" doc:"How many other enabled robots have a valid secret that goes back to a node's socket, where people have no names."`
	Webhooks   []LeftWebhook `json:"webhooks,omitempty" doc:"Webhooks whose URL they or one of these robots have set, by name."`
	Roles      []LeftRole    `json:"roles,omitempty" doc:"Their roles in projects, by project."`
}

// EnabledRobots returns the names of the robots that can still log in.
func (l *Leftovers) EnabledRobots() (names []string) {
	if l == nil {
		return nil
	}
	for _, robot := range l.Robots {
		if !robot.Disabled {
			names = append(names, robot.Name)
		}
	}
	return names
}

// LeftRobot is a robot that somebody who leaves could still log in as.
type LeftRobot struct {
	Name     string     `json:"name"`
	Disabled bool       `json:"disabled"`
	Secrets  []string   `json:"secrets" doc:"The ids of the secrets that they may have."`
	MadeBy   []string   `json:"made_by" doc:"Who has made these secrets. A robot among them may be gone."`
	LastUsed *time.Time `json:"last_used,omitempty"`
}

// LeftWebhook is a webhook that may go on sending events to somebody who leaves.
type LeftWebhook struct {
	Name   string `json:"name"`
	SetBy  string `json:"set_by"`
	Paused bool   `json:"paused"`
}

// LeftRole is a role in a project.
type LeftRole struct {
	Project      string `json:"project"`
	Member       string `json:"member" doc:"They themselves, or one of their groups."`
	Role         string `json:"role"`
	Removed      bool   `json:"removed" doc:"The member is removed along with the account."`
	WithoutOwner bool   `json:"without_owner" doc:"No other owner can log in, apart from the listed robots."`
}

// EndLoginsInput is the input of EndLogins.
type EndLoginsInput struct {
	User string `query:"user" required:"true" doc:"The user's name in the policy, with the prefix."`
}

// LoginsEnded is what came of ending somebody's logins.
type LoginsEnded struct {
	// Sessions is how many there were.
	Sessions int `json:"sessions"`
	// Leftovers are nil if there are none.
	Leftovers *Leftovers `json:"leftovers,omitempty"`
	// Unknown says that no login by this name is on record. Workloads and the password file leave none.
	Unknown bool `json:"unknown,omitempty"`
}

// Warnings says if the name may be misspelt.
func (e *LoginsEnded) Warnings() []string {
	if !e.Unknown {
		return nil
	}
	return []string{"no login by this name is on record: check that it is spelt as in 'atoll log' or the audit log"}
}
