package operator

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	nodeaccess "github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// office is an operator's socket in front of a state of its own.
type office struct {
	dir   string
	store *metadata.Store
	log   *membertest.Log
	// written is what the node has logged; read it once the node is asked no more.
	written *bytes.Buffer
}

func openOffice(t *testing.T) *office {
	t.Helper()
	return openOfficeWith(t, nodeaccess.ExternalIdentities{})
}

// openOfficeWith is openOffice where others can log in than those with accounts.
func openOfficeWith(t *testing.T, others nodeaccess.ExternalIdentities) *office {
	t.Helper()
	dir := t.TempDir()
	store, log := membertest.OpenStore(t)
	o := &office{dir: dir, log: log, store: store, written: &bytes.Buffer{}}
	listener, err := socket.Listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	a := &Operations{Log: zerolog.New(zerolog.SyncWriter(o.written)), Store: o.store, External: others}
	server := &http.Server{Handler: socketOf(a), ConnContext: socket.WithCaller, ReadHeaderTimeout: time.Minute}
	done := make(chan error, 1)
	go func() { done <- server.Serve(listener) }()
	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Error(err)
		}
		if err := <-done; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return o
}

// socketOf returns the handler of a socket, with the API in the place of a node's whole gateway.
func socketOf(o *Operations) http.Handler {
	routes := api.New(api.Config{})
	o.Register(routes)
	o.Registry = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := api.WithCaller(r.Context(), login.Identity{Method: login.MethodOperator}, api.Client{})
		routes.ServeHTTP(w, r.WithContext(ctx))
	})
	return o.Handler()
}

func (o *office) call[In, Out any](t *testing.T, op api.Op[In, Out], in In) (*Out, error) {
	return remote.Call(t.Context(), o.dir, op, in)
}

func (o *office) create(t *testing.T, made access.NewAccount) *access.AccountAnswer {
	t.Helper()
	answer, err := o.call(t, access.CreateAccount, api.WithBody(made))
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func (o *office) change(t *testing.T, name string, change access.AccountChange) *access.AccountAnswer {
	t.Helper()
	answer, err := o.call(t, access.ChangeAccount, access.ChangeAccountInput{Name: name, Body: change})
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// logsIn reports whether a password or a secret is good now, and at a later time.
func (o *office) logsIn(t *testing.T, name string, secret access.Secret, after time.Duration) bool {
	t.Helper()
	account, err := o.store.LocalAccount(name)
	if err != nil {
		t.Fatal(err)
	}
	_, ok := metadata.CheckLogin(account, string(secret), time.Now().Add(after))
	return ok
}

func (o *office) generation(t *testing.T, name string) uint64 {
	t.Helper()
	account, err := o.store.LocalAccount(name)
	if err != nil {
		t.Fatal(err)
	}
	return account.Generation
}

func TestUserFromFirstToLast(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	answer := o.create(t, access.NewAccount{Name: "alice", Kind: access.KindUser, Groups: []string{"b", "a", "b"}, Description: "Alice"})
	if answer.Secret == "" {
		t.Error("no password is made")
	}
	if a := answer.Account; !slices.Equal(a.Groups, []string{"a", "b"}) || a.Kind != access.KindUser || a.Description != "Alice" || a.Created.IsZero() {
		t.Errorf("account is %+v", a)
	}
	chosen := access.Secret("correct horse battery")
	generation := o.generation(t, "alice")
	if answer := o.change(t, "alice", access.AccountChange{Kind: access.KindUser, Password: &chosen}); answer.Secret != "" {
		t.Error("a password that was chosen is told")
	}
	if !o.logsIn(t, "alice", chosen, 0) || o.logsIn(t, "alice", answer.Secret, 0) || o.generation(t, "alice") == generation {
		t.Error("the password was not changed, or what was logged in goes on")
	}
	o.change(t, "alice", access.AccountChange{Kind: access.KindUser, AddGroups: []string{"c"}, RemoveGroups: []string{"a"}})
	account, err := o.call(t, access.GetAccount, access.OfAccount{Kind: access.KindUser, Name: "alice"})
	if err != nil || !slices.Equal(account.Groups, []string{"b", "c"}) {
		t.Errorf("groups are %q (%v)", account.Groups, err)
	}
	yes, no := true, false
	generation = o.generation(t, "alice")
	if answer := o.change(t, "alice", access.AccountChange{Kind: access.KindUser, Disabled: &yes}); !answer.Account.Disabled || o.generation(t, "alice") == generation {
		t.Error("the user is not disabled, or what was logged in goes on")
	}
	if answer := o.change(t, "alice", access.AccountChange{Kind: access.KindUser, Disabled: &no}); answer.Account.Disabled {
		t.Error("the user is not enabled")
	}
	if _, err := o.call(t, access.RemoveAccount, access.OfAccount{Kind: access.KindUser, Name: "alice"}); err != nil {
		t.Fatal(err)
	}
	accounts, err := o.call(t, access.ListAccounts, access.OfKind{Kind: access.KindUser})
	if err != nil || len(*accounts) != 0 {
		t.Errorf("accounts are %v (%v)", accounts, err)
	}
}

func TestRobotsRotateWithoutAGap(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	first := o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot, TTL: 90 * 24 * time.Hour})
	if !o.logsIn(t, "ci", first.Secret, 89*24*time.Hour) || o.logsIn(t, "ci", first.Secret, 91*24*time.Hour) {
		t.Error("the first secret does not count for 90 days")
	}
	generation := o.generation(t, "ci")
	second := o.change(t, "ci", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{Keep: time.Hour}})
	for what, good := range map[string]bool{
		"the old one within its hour":         o.logsIn(t, "ci", first.Secret, 59*time.Minute),
		"the new one for as long as it was":   o.logsIn(t, "ci", second.Secret, 89*24*time.Hour),
		"the old one behind its hour is none": !o.logsIn(t, "ci", first.Secret, 61*time.Minute),
		"the new one has an end":              !o.logsIn(t, "ci", second.Secret, 91*24*time.Hour),
		"what was logged in goes on":          o.generation(t, "ci") == generation,
	} {
		if !good {
			t.Error("not so:", what)
		}
	}
	forever := time.Duration(0)
	third := o.change(t, "ci", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{TTL: &forever}})
	if o.logsIn(t, "ci", first.Secret, 0) || o.logsIn(t, "ci", second.Secret, 0) || !o.logsIn(t, "ci", third.Secret, 1e5*time.Hour) {
		t.Error("with no time to keep, other secrets count than the last")
	}
	if o.generation(t, "ci") == generation {
		t.Error("what was logged in with a secret that ended goes on")
	}
	id := third.Account.Secrets[len(third.Account.Secrets)-1].ID
	o.change(t, "ci", access.AccountChange{Kind: access.KindRobot, Revoke: id})
	if o.logsIn(t, "ci", third.Secret, 0) {
		t.Error("a revoked secret counts")
	}
}

func TestRobotHasOnlySoManySecrets(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot})
	for range metadata.MaxSecrets - 1 {
		o.change(t, "ci", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{Keep: time.Hour}})
	}
	_, err := o.call(t, access.ChangeAccount, access.ChangeAccountInput{
		Name: "ci", Body: access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{Keep: time.Hour}},
	})
	if err == nil || !strings.Contains(err.Error(), "atoll robot revoke ci") {
		t.Errorf("one secret too many: %v", err)
	}
	// Those that are over make room.
	if answer := o.change(t, "ci", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{}}); len(answer.Account.Secrets) != 1 {
		t.Errorf("secrets are %v", answer.Account.Secrets)
	}
}

// Every mistake is answered by what is wrong and what to do.
func TestMistakesWithAccounts(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	o.create(t, access.NewAccount{Name: "alice", Kind: access.KindUser})
	o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot})
	create := func(made access.NewAccount) error {
		_, err := o.call(t, access.CreateAccount, api.WithBody(made))
		return err
	}
	change := func(name string, c access.AccountChange) error {
		_, err := o.call(t, access.ChangeAccount, access.ChangeAccountInput{Name: name, Body: c})
		return err
	}
	remove := func(kind, name string) error {
		_, err := o.call(t, access.RemoveAccount, access.OfAccount{Kind: kind, Name: name})
		return err
	}
	fetch := func(kind, name string) error {
		_, err := o.call(t, access.GetAccount, access.OfAccount{Kind: kind, Name: name})
		return err
	}
	short, none := access.Secret("short"), access.Secret("")
	for _, test := range []struct {
		err  error
		says string
	}{
		{create(access.NewAccount{Name: "alice", Kind: access.KindRobot}), "choose another name"},
		{create(access.NewAccount{Name: "sso:bob", Kind: access.KindUser}), "has no colon"},
		{create(access.NewAccount{Name: "ALICE", Kind: access.KindUser}), "choose another name"},
		{create(access.NewAccount{Name: "bob", Kind: "person"}), "user or robot"},
		{create(access.NewAccount{Name: "bob", Kind: access.KindUser, Password: short}), "choose a longer one"},
		{create(access.NewAccount{Name: "bob", Kind: access.KindUser, Groups: []string{"a*b"}}), `"a*b"`},
		{create(access.NewAccount{Name: "bob", Kind: access.KindRobot, TTL: -1}), "can't be valid for"},
		{change("bob", access.AccountChange{Kind: access.KindUser}), "atoll user list"},
		{change("../v2/", access.AccountChange{Kind: access.KindUser}), "atoll user list"},
		{change("", access.AccountChange{Kind: access.KindRobot}), "atoll robot list"},
		{change("ci", access.AccountChange{Kind: access.KindUser}), "use 'atoll robot'"},
		{change("ci", access.AccountChange{Kind: access.KindRobot, Password: &none}), "atoll robot rotate ci"},
		{change("ci", access.AccountChange{Kind: access.KindRobot, Revoke: "1234"}), "atoll robot list"},
		{change("ci", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{Keep: -1}}), "can't stay valid for"},
		{change("alice", access.AccountChange{Kind: access.KindUser, Rotate: &access.Rotation{}}), "atoll user passwd alice"},
		{change("alice", access.AccountChange{Kind: access.KindUser, RemoveGroups: []string{"g"}}), "not in group"},
		{remove(access.KindRobot, "alice"), "use 'atoll user'"},
		{remove(access.KindUser, "bob"), "atoll user list"},
		{fetch(access.KindRobot, "alice"), "use 'atoll user'"},
		{fetch(access.KindUser, "bob"), "atoll user list"},
	} {
		if test.err == nil || !strings.Contains(test.err.Error(), test.says) {
			t.Errorf("error is %v, want one with %q", test.err, test.says)
		}
		if test.err != nil && strings.Contains(test.err.Error(), string(short)+`"`) {
			t.Errorf("an error tells the password: %v", test.err)
		}
	}
}

// What is typed in the place of a name may be a secret: whoever typed it is told, and no log.
func TestTypedSecretsAreNotWrittenDown(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	robot := o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot})
	const password = "Hunter22-and-more"
	var errs []error
	keep := func(_ any, err error) { errs = append(errs, err) }
	keep(o.call(t, access.ChangeAccount, access.ChangeAccountInput{
		Name: "ci", Body: access.AccountChange{Kind: access.KindRobot, Revoke: password},
	}))
	keep(o.call(t, access.ChangeAccount, access.ChangeAccountInput{
		Name: password, Body: access.AccountChange{Kind: access.KindUser, Password: new(access.Secret)},
	}))
	keep(o.call(t, access.RemoveAccount, access.OfAccount{Kind: access.KindUser, Name: password}))
	keep(o.call(t, access.CreateAccount, api.WithBody(access.NewAccount{Name: password + "*", Kind: access.KindUser})))
	keep(o.call(t, access.CreateAccount, api.WithBody(access.NewAccount{
		Name: "bob", Kind: access.KindUser, Groups: []string{password + "*"},
	})))
	keep(o.call(t, access.ChangeAccount, access.ChangeAccountInput{
		Name: "ci", Body: access.AccountChange{Kind: access.KindRobot, RemoveGroups: []string{password}},
	}))
	keep(o.call(t, access.ChangeAccount, access.ChangeAccountInput{
		Name: "ci", Body: access.AccountChange{Kind: access.KindRobot, AddGroups: []string{password + "*"}},
	}))
	keep(o.call(t, cluster.RevokeJoinToken, cluster.RevokeJoinTokenInput{ID: password}))
	for _, err := range errs {
		if err == nil || !strings.Contains(err.Error(), password) {
			t.Errorf("whoever typed it is told: %v", err)
		}
	}
	if written := o.written.String(); strings.Contains(written, password) || strings.Count(written, trail.LeftOut) < len(errs) {
		t.Errorf("written down is %s", written)
	}
	// A secret tells which one it is.
	if id := SecretID(string(robot.Secret)); id != robot.Account.Secrets[0].ID || SecretID(id) != id {
		t.Errorf("the secret's id is %s, not %s", id, robot.Account.Secrets[0].ID)
	}
	if token := identity.NewToken(identity.AuthorityHash{}); JoinTokenID(token.Encode()) != token.ID || JoinTokenID(token.ID) != token.ID {
		t.Errorf("the id of %s is %s", token, JoinTokenID(token.Encode()))
	}
}

// TestNamesOfPeopleAndMailboxes looks after accounts whose names have to be escaped on the way, and are typed in any case.
func TestNamesOfPeopleAndMailboxes(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	yes := true
	for _, name := range []string{"Jürgen Groß", "me@example.com", "ns+robot", "ns/robot", "CORP\\ann", "100%"} {
		made := o.create(t, access.NewAccount{Name: name, Kind: access.KindUser, Groups: []string{"Team A", "team a"}})
		if want := strings.ToLower(name); made.Account.Name != want || !slices.Equal(made.Account.Groups, []string{"team a"}) {
			t.Errorf("%q is %+v", name, made.Account)
		}
		if got := o.change(t, name, access.AccountChange{Kind: access.KindUser, AddGroups: []string{"Ops"}, RemoveGroups: []string{"TEAM A"}}); !slices.Equal(got.Account.Groups, []string{"ops"}) {
			t.Errorf("%q is in %q", name, got.Account.Groups)
		}
		got, err := o.call(t, access.GetAccount, access.OfAccount{Kind: access.KindUser, Name: name})
		if err != nil || got.Name != made.Account.Name {
			t.Errorf("%q: %+v, %v", name, got, err)
		}
		o.setPolicy(t, access.NewPolicy{Text: "rules:\n- {repositories: [a], subjects: ['user:" + name + "'], rights: [push]}\n"})
		check, err := o.call(t, access.CheckPolicy, access.CheckPolicyInput{
			Subject: "user:" + strings.ToUpper(name), Repository: "a",
		})
		if err != nil || check.Rights != "pull, push" || check.Account != "enabled" {
			t.Errorf("%q: %+v, %v", name, check, err)
		}
		o.change(t, name, access.AccountChange{Kind: access.KindUser, Disabled: &yes})
		if _, err := o.call(t, access.RemoveAccount, access.OfAccount{Kind: access.KindUser, Name: name}); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestOperatorIsWarned(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	warned := func(answer *access.AccountAnswer, says string) {
		t.Helper()
		text := strings.Join(answer.Warnings, "\n")
		if (says == "") != (text == "") || !strings.Contains(text, says) {
			t.Errorf("warnings are %q, want %q", text, says)
		}
	}
	yes := true
	warned(o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot}), "has no permissions yet")
	warned(o.create(t, access.NewAccount{Name: "cd", Kind: access.KindRobot, Groups: []string{"developers"}}), "")
	warned(o.create(t, access.NewAccount{Name: "root", Kind: access.KindRobot, Groups: []string{"admins"}}), "")
	warned(o.create(t, access.NewAccount{Name: "chief", Kind: access.KindRobot, Groups: []string{"admins"}}), "")
	warned(o.change(t, "chief", access.AccountChange{Kind: access.KindRobot, Disabled: &yes}), "") // there is another one
	warned(o.change(t, "root", access.AccountChange{Kind: access.KindRobot, RemoveGroups: []string{"admins"}, Force: true}), "no account would be left")
	warned(o.change(t, "root", access.AccountChange{Kind: access.KindRobot, AddGroups: []string{"admins"}}), "")
	_, err := o.call(t, access.RemoveAccount, access.OfAccount{Kind: access.KindRobot, Name: "root"})
	if err == nil || !strings.Contains(err.Error(), "--force") {
		t.Errorf("the removal of the last operator: %v", err)
	}
}

// What operators change is written down with who did it, failures too, and no secret is
// in it, nor in what is printed or kept.
func TestChangesAreWrittenDownWithoutSecrets(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	chosen := access.Secret("correct horse battery")
	user := o.create(t, access.NewAccount{Name: "alice", Kind: access.KindUser, Password: chosen})
	robot := o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot})
	rotated := o.change(t, "ci", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{}})
	made := o.change(t, "alice", access.AccountChange{Kind: access.KindUser, Password: new(access.Secret)})
	_, err := o.call(t, access.ChangeAccount, access.ChangeAccountInput{
		Name: "nobody", Body: access.AccountChange{Kind: access.KindUser, Password: &chosen},
	})
	if err == nil {
		t.Error("nobody has a password")
	}
	if _, err := o.call(t, access.RemoveAccount, access.OfAccount{Kind: access.KindRobot, Name: "ci"}); err != nil {
		t.Fatal(err)
	}
	var actions []string
	for line := range strings.Lines(o.written.String()) {
		var event struct {
			Event, Object, Operator string
			Done                    bool
		}
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if event.Operator != fmt.Sprintf("uid %d", os.Getuid()) {
			t.Errorf("operator is %q", event.Operator)
		}
		actions = append(actions, fmt.Sprint(event.Event, " ", event.Object, " ", event.Done))
	}
	expected := []string{"user add alice true", "robot add ci true", "robot change ci true", "user change alice true", "user change " + trail.LeftOut + " false", "robot remove ci true"}
	if !slices.Equal(actions, expected) {
		t.Errorf("written down is %q", actions)
	}
	printed := fmt.Sprintf("%s %v %+v %#v %v", o.written.String(), user, *robot, rotated.Secret, access.AccountChange{Password: &chosen})
	for _, secret := range []access.Secret{chosen, robot.Secret, rotated.Secret, made.Secret} {
		if secret == "" || strings.Contains(printed, string(secret)) {
			t.Errorf("a secret is printed in %s", printed)
		}
	}
}

func TestAccountsWithoutQuorum(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	o.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot})
	o.log.SetDown(true)
	_, err := o.call(t, access.CreateAccount, api.WithBody(access.NewAccount{Name: "bob", Kind: access.KindRobot}))
	if err == nil {
		t.Error("an account is made without a quorum")
	}
	if _, err := o.call(t, access.ListAccounts, access.OfKind{Kind: access.KindUser}); err == nil {
		t.Error("accounts are listed without a quorum")
	}
	o.log.SetDown(false)
	accounts, err := o.call(t, access.ListAccounts, access.OfKind{Kind: access.KindRobot})
	if err != nil || len(*accounts) != 1 {
		t.Errorf("robots are %v (%v)", accounts, err)
	}
}

// A page of accounts is not all of them.
func TestVeryManyAccounts(t *testing.T) {
	t.Parallel()
	o := openOffice(t)
	const many = 250
	for i := range many {
		record := &atoll.Account{Name: fmt.Sprintf("user-%04d", i), Kind: atoll.AccountKind_ACCOUNT_KIND_USER}
		if err := o.store.PutAccount(t.Context(), record, nil); err != nil {
			t.Fatal(err)
		}
	}
	accounts, err := o.call(t, access.ListAccounts, access.OfKind{Kind: access.KindUser})
	if err != nil || len(*accounts) != many {
		t.Errorf("%d accounts (%v)", len(*accounts), err)
	}
}
