package permissions

import (
	"context"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
)

// OwnPermissions is who the caller is, and what that gives them.
type OwnPermissions struct {
	Subject  string        `json:"subject" doc:"You, as rules name you; operator on a node's socket."`
	Method   string        `json:"method" doc:"How you have logged in."`
	Session  bool          `json:"session" doc:"You have asked with a session that began with that login."`
	Groups   []string      `json:"groups"`
	Remark   string        `json:"remark,omitempty" doc:"Why groups from an issuer or a directory, or the operate permission, may be missing."`
	Project  string        `json:"project,omitempty" doc:"The project that you belong to, as a robot."`
	Projects []ProjectRole `json:"projects" doc:"The projects in which you are a member."`
	Rules    []OwnRule     `json:"rules" doc:"The rules that apply to you. Those for everybody don't count in private projects."`
	Operates bool          `json:"operates" doc:"You may operate the cluster."`
	// Unrestricted is true on a node's socket, and where nobody logs in.
	Unrestricted bool `json:"unrestricted" doc:"You may do everything in all repositories, whatever rules and projects say."`
}

// OwnRule is a rule that applies to the caller.
type OwnRule struct {
	Rule         int      `json:"rule" doc:"Its number in the policy, from 1; 0 for a robot's own."`
	Subject      string   `json:"subject" doc:"The subject by which it applies."`
	Repositories []string `json:"repositories"`
	Rights       string   `json:"rights"`
	SparePrivate bool     `json:"spare_private,omitempty" doc:"It gives nothing in private projects."`

	OutsideProjects bool `json:"outside_projects,omitempty" doc:"It gives nothing in any project."`
}

// methodWords say how somebody has logged in.
var methodWords = map[login.Method]string{
	login.MethodPassword: "with a password", login.MethodRobot: "with a robot's secret", login.MethodSecret: "with a personal secret",
	login.MethodHtpasswd: "by the password file", login.MethodIssuer: "at an issuer", login.MethodDirectory: "by the directory",
	login.MethodCertificate: "with a client certificate",
}

// How says in words how the caller has logged in.
func (p OwnPermissions) How() string {
	switch words, known := methodWords[login.Method(p.Method)]; {
	case known:
		return "logged in " + words
	case p.Method == string(login.MethodOperator):
		return "on a node's socket"
	case p.Unrestricted:
		return "logins are off"
	}
	return "not logged in"
}

func (r *routes) whoami(ctx context.Context, _ *struct{}) (*OwnPermissions, error) {
	who := api.CallerOf(ctx)
	own := &OwnPermissions{
		Subject: who.Subject.String(), Method: string(who.Method), Session: who.Session != "", Groups: append([]string{}, who.Subject.Groups...),
		Remark: r.api.Remark(ctx), Project: who.Subject.Project, Projects: []ProjectRole{}, Rules: []OwnRule{},
		Unrestricted: r.api.Open() || who.Method == login.MethodOperator,
	}
	if who.Method == login.MethodOperator {
		own.Subject = who.Name()
	}
	if !own.Unrestricted {
		if err := r.Store.CatchUpForNames(ctx); err != nil {
			return nil, err
		}
		rules := r.Store.LocalPolicy()
		own.Projects = RolesOf(rules, who.Subject)
		for _, match := range rules.Matches(who.Subject) {
			own.Rules = append(own.Rules, OwnRule{match.Rule, match.Subject, match.Repositories, match.Rights.String(), match.SparesPrivate, match.OutsideProjects})
		}
	}
	own.Operates = r.api.Operates(api.ForChanges(ctx))
	return own, nil
}
