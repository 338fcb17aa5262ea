package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

func panicOf[In any](op Op[In, None]) (message string) {
	defer func() { message = fmt.Sprint(recover()) }()
	op.Path = cmp.Or(op.Path, "/thing")
	op.Method = cmp.Or(op.Method, http.MethodGet)
	op.Handle(Group{API: New(Config{})}, func(context.Context, *In) (None, error) { return None{}, nil })
	return ""
}

type inRepository struct {
	Repository string `query:"repository" required:"true"`
}

func TestIncompleteDeclarationsFail(t *testing.T) {
	type named struct {
		Name string `path:"name"`
	}
	type settings struct {
		Project string `json:"project"`
	}
	type onByDefault struct {
		Wait bool `query:"wait" default:"true"`
	}
	for i, test := range []struct{ got, want string }{
		{panicOf(Op[None, None]{}), "no permission"},
		{panicOf(Op[None, None]{Needs: NeedsRights}), "no permission"},
		{panicOf(Op[None, None]{Needs: NeedsOperate, Method: "DELETE"}), "no audit event"},
		{panicOf(Op[inRepository, None]{Needs: NeedsLogin}), `"repository" names`},
		{panicOf(Op[named, None]{Needs: NeedsAdmin, Path: "/projects/{name}/notes"}), `"name" names`},
		{panicOf(Op[Body[settings], None]{Needs: NeedsAdmin, Method: "PUT", Audit: "set"}), `"project" names`},
		{panicOf(Op[None, None]{Needs: NeedsRights, On: May(policy.Pull, "repository")}), "no such string"},
		{panicOf(Op[onByDefault, None]{Needs: NeedsLogin}), "zero value"},
		{panicOf(Op[inRepository, None]{Needs: NeedsRights, On: May(policy.Pull, "repository"), Method: "POST", Audit: NoAudit}), "<nil>"},
	} {
		if !strings.Contains(test.got, test.want) {
			t.Errorf("declaration %d: got %q, want %q", i, test.got, test.want)
		}
	}
}

type testTrail struct {
	broken  error
	records []string
}

func (t *testTrail) CheckAudit() error { return t.broken }

func (t *testTrail) RecordChange(_ context.Context, event, object, _ string, err error) {
	t.records = append(t.records, fmt.Sprintf("%s %s %v", event, object, err))
}

func TestFrameEnforcesTheDeclaration(t *testing.T) {
	op := Op[inRepository, None]{Method: "POST", Path: "/note", Needs: NeedsRights, On: May(policy.Push, "repository"), Audit: "note"}
	unreached := func(context.Context) { t.Error("the handler of a refused request has run") }
	for _, test := range []struct {
		name, who string
		broken    error
		handle    func(context.Context)
		status    int
		records   string
	}{
		{"stranger", "bob", nil, unreached, 403, ""},
		{"broken log", "ann", metadata.ErrUnavailable, unreached, 503, ""},
		{"recorded", "ann", nil, func(ctx context.Context) { Record(ctx, "first", "", nil) }, 200, "note first <nil>"},
		{"forgotten", "ann", nil, func(context.Context) {}, 200, "note /note <nil>"},
		{"unchanged", "ann", nil, func(ctx context.Context) { SettleAudit(ctx) }, 200, ""},
	} {
		a := testAPI(t, Config{})
		trail := &testTrail{broken: test.broken}
		op.Handle(Group{API: a, Trail: trail}, func(ctx context.Context, _ *inRepository) (None, error) {
			test.handle(ctx)
			return None{}, nil
		})
		status, _ := ask(t, a, user(test.who), op.Method, Prefix+op.Request(inRepository{"team/app"}).Target())
		if status != test.status || strings.Join(trail.records, ";") != test.records {
			t.Errorf("%s: status %d and records %q, want %d and %q", test.name, status, trail.records, test.status, test.records)
		}
	}
}

// A handler gets what the caller has given, and defaults for the rest.
func TestRequestArrivesAsGiven(t *testing.T) {
	type input struct {
		Page
		Name  string    `path:"name"`
		Kinds []string  `query:"kind,explode"`
		Nodes []string  `query:"nodes"`
		Force bool      `query:"force"`
		At    time.Time `query:"at"`
	}
	a := testAPI(t, Config{})
	op := Op[input, None]{Method: "GET", Path: "/things/{name}/parts", Needs: NeedsNothing}
	var got input
	op.Handle(Group{API: a}, func(_ context.Context, in *input) (None, error) {
		got = *in
		return None{}, nil
	})
	for _, sent := range []input{
		{}, {Name: "."}, {Name: ".."}, {Name: "a/b?c#d %2F+{name}"},
		{Page{7, "a&b=c?"}, "x", []string{"a,b", "c"}, []string{"n1", "n2"}, true, time.UnixMilli(1234).UTC()},
	} {
		status, _ := ask(t, a, user("ann"), op.Method, Prefix+op.Request(sent).Target())
		want := sent
		want.Name = cmp.Or(sent.Name, "-")
		want.Limit = cmp.Or(sent.Limit, 100)
		if status != http.StatusOK || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("status %d and input %+v, want %+v", status, got, want)
		}
	}
}

func TestCallDropsNoPrecondition(t *testing.T) {
	type input struct {
		IfMatch string `header:"If-Match"`
	}
	send := func(context.Context, string, string, any, any) error { return nil }
	if _, err := (Op[input, None]{}).Call(t.Context(), send, input{"*"}); err == nil {
		t.Error("the request was sent without its header")
	}
}
