package projects

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Member has a role in a project.
type Member struct {
	Subject string `json:"subject" doc:"user:NAME, group:NAME or robot:NAME."`
	Role    string `json:"role" doc:"reader, developer, maintainer or owner."`
}

func membersOf(p *proto.Project) []Member {
	members := make([]Member, len(p.GetMembers()))
	for i, member := range p.GetMembers() {
		members[i] = Member{member.GetSubject(), policy.RoleName(member.GetRole())}
	}
	return members
}

// unknownMembers returns the members whose account does not exist, as far as the caller may learn that.
func (r *routes) unknownMembers(ctx context.Context, p *proto.Project) (subjects []string) {
	for _, member := range p.GetMembers() {
		if subject := member.GetSubject(); r.LacksAccount != nil && r.LacksAccount(subject) && r.mayDoubt(ctx, subject) {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

func (m Member) parse() (*proto.Member, error) {
	subject, subjectErr := policy.ParseMember(m.Subject)
	role, roleErr := policy.ParseRole(m.Role)
	return &proto.Member{Subject: subject, Role: role}, errors.Join(subjectErr, roleErr)
}

// parseMembers returns members in the order in which they are stored.
func parseMembers(members []Member) ([]*proto.Member, error) {
	p := &proto.Project{}
	for _, given := range members {
		member, err := given.parse()
		if err != nil {
			return nil, err
		}
		at, found := findMember(p, member.GetSubject())
		if found {
			return nil, fmt.Errorf("member %s is listed twice: give it one role", member.GetSubject())
		}
		p.Members = slices.Insert(p.Members, at, member)
	}
	return p.GetMembers(), nil
}

// findMember returns where a project has a member, or would have it.
func findMember(p *proto.Project, subject string) (at int, found bool) {
	return slices.BinarySearchFunc(p.GetMembers(), subject, func(m *proto.Member, subject string) int { return strings.Compare(m.GetSubject(), subject) })
}

// putMember adds a member, or changes its role.
func putMember(p *proto.Project, given Member) error {
	member, err := given.parse()
	if err != nil {
		return api.Invalid("%v", err)
	}
	p.Members = slices.DeleteFunc(p.Members, func(m *proto.Member) bool { return policy.SameDN(m.GetSubject(), member.GetSubject()) })
	if at, found := findMember(p, member.GetSubject()); found {
		p.Members[at] = member
	} else {
		p.Members = slices.Insert(p.Members, at, member)
	}
	if err := policy.CheckProject(p); err != nil {
		return api.Invalid("%v", err)
	}
	return nil
}

// ListMembersInput is the input of ListMembers.
type ListMembersInput struct {
	Name string `path:"name" maxLength:"255"`
	api.Page
}

func (r *routes) listMembers(ctx context.Context, in *ListMembersInput) (page api.List[Member], err error) {
	record, _, err := r.findLocal(ctx, in.Name)
	if err != nil {
		return page, err
	}
	return api.PageOf(in.Page, membersOf(record), func(m Member) string { return m.Subject }, func(m Member) (Member, error) { return m, nil })
}

// OwnerConfirmation has a request confirm that a project may lose its last owner.
type OwnerConfirmation struct {
	WithoutOwner bool `query:"without_owner" doc:"Confirms that the project may lose its last owner."`
}

// PutMemberInput is the input of PutMember.
type PutMemberInput struct {
	Name string `path:"name" maxLength:"255"`
	OwnerConfirmation
	Body Member
}

func (r *routes) putMember(ctx context.Context, in *PutMemberInput) (*ProjectAnswer, error) {
	e := edit{name: in.Name, withoutOwner: in.WithoutOwner}
	return r.edit(ctx, e, func(_ *policy.Compiled, caller standing, p *proto.Project) (*proto.Project, error) {
		if err := caller.checkOwner(in.Name); err != nil {
			return nil, err
		}
		return p, putMember(p, in.Body)
	})
}

// RemoveMemberInput is the input of RemoveMember.
type RemoveMemberInput struct {
	Name string `path:"name" maxLength:"255"`
	OwnerConfirmation
	Subject string `query:"subject" required:"true" doc:"user:NAME, group:NAME or robot:NAME."`
}

func (r *routes) removeMember(ctx context.Context, in *RemoveMemberInput) (*ProjectAnswer, error) {
	subject, err := policy.ParseMember(in.Subject)
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	leaves := subject == api.CallerOf(ctx).Subject.Compared()
	e := edit{name: in.Name, withoutOwner: in.WithoutOwner}
	return r.edit(ctx, e, func(_ *policy.Compiled, caller standing, p *proto.Project) (*proto.Project, error) {
		if err := caller.checkOwner(in.Name); err != nil && (!leaves || !caller.inside) {
			return nil, err
		}
		isMeant := func(m *proto.Member) bool { return m.GetSubject() == subject || policy.SameDN(m.GetSubject(), subject) }
		if !slices.ContainsFunc(p.Members, isMeant) {
			return nil, &api.Error{Status: http.StatusNotFound, Code: "member_unknown",
				Message: fmt.Sprintf("%s is no member of project %s: 'atoll project member list %[2]s' shows who is", subject, in.Name)}
		}
		p.Members = slices.DeleteFunc(p.Members, isMeant)
		return p, nil
	})
}
