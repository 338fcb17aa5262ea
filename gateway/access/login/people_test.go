package login

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// fakeDirectory has Ann.
type fakeDirectory struct {
	asked  atomic.Int64
	broken atomic.Bool
	// refusal, if set, is why Ann can't log in with her password.
	refusal *directory.AccountError
}

func (d *fakeDirectory) Prefix() string { return "ldap:" }

func (d *fakeDirectory) LogIn(name, password string) (directory.Person, error) {
	d.asked.Add(1)
	ann := directory.Person{Name: "Ann", Groups: []string{"staff"}}
	switch {
	case d.broken.Load():
		return directory.Person{}, directory.ErrUnavailable
	case name != "ann":
		return directory.Person{}, directory.ErrWrong
	case password != "password of ann":
		return ann, directory.ErrWrong
	case d.refusal != nil:
		return ann, errors.Join(directory.ErrWrong, d.refusal)
	}
	return ann, nil
}

// endedLogins are sessions of nobody, and when logins were ended.
type endedLogins struct {
	Sessions
	mu    sync.Mutex
	ended map[string]metadata.EndedLogins
}

func (e *endedLogins) LocalEndedLogins(subject string) (metadata.EndedLogins, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.ended[subject], nil
}

func (e *endedLogins) end(subject string, generation uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended[subject] = metadata.EndedLogins{Generation: generation, Last: time.Now()}
}

// accountsOf are accounts by name, and keys.
type accountsOf struct {
	keysOnly
	byName map[string]*proto.Account
}

func (a accountsOf) LocalAccount(name string) (*proto.Account, error) {
	if account, found := a.byName[name]; found {
		return account, nil
	}
	return nil, metadata.ErrAccountUnknown
}

func TestPeopleOfADirectory(t *testing.T) {
	asked, sessions := &fakeDirectory{}, &endedLogins{ended: map[string]metadata.EndedLogins{}}
	var skew atomic.Int64
	hash, err := metadata.HashPassword("password of bob")
	if err != nil {
		t.Fatal(err)
	}
	accounts := accountsOf{keysOnly{testKeys: newTestKeys()}, map[string]*proto.Account{
		"bob": {Name: "bob", PasswordHash: hash}, "eve": {Name: "eve", PasswordHash: hash, Disabled: true},
	}}
	logins := New(AuthConfig{Accounts: accounts, Sessions: sessions, Directory: asked}, testMetrics(), testMetrics(), func() time.Time { return time.Now().Add(time.Duration(skew.Load())) })
	logIn := func(name, password string) (Identity, *Attempt, error) {
		try := &Attempt{Client: netip.MustParseAddr("192.0.2.1")}
		who, err := logins.LogIn(t.Context(), try, name, password)
		return who, try, err
	}

	// A push of many requests asks the directory once, and so do clients that come together.
	var running sync.WaitGroup
	for range 20 {
		running.Go(func() {
			who, _, err := logIn("ann", "password of ann")
			if err != nil || who.Name() != "user:ldap:Ann" || !slices.Equal(who.Subject.Groups, []string{"ldap:staff"}) || who.Method != MethodDirectory || !who.Presented {
				t.Errorf("%+v, %v", who, err)
			}
		})
	}
	running.Wait()
	if n := asked.asked.Load(); n != 1 {
		t.Errorf("the directory was asked %d times", n)
	}
	skew.Store(int64(ProvenFor))
	if _, _, err := logIn("ann", "password of ann"); err != nil || asked.asked.Load() != 2 {
		t.Errorf("after %s it was asked %d times, %v", ProvenFor, asked.asked.Load(), err)
	}

	// Names of accounts are never asked for, and no refusal comes sooner than a directory's.
	for _, c := range []struct{ name, password, logged string }{
		{"bob", "wrong", "bob"}, {"eve", "password of bob", "eve"}, {"ann", "wrong", "ann"}, {"carol", "wrong", ""},
	} {
		before, begun := asked.asked.Load(), time.Now()
		_, try, err := logIn(c.name, c.password)
		if !errors.Is(err, ErrWrongLogin) || time.Since(begun) < refusalTime || try.Name != c.logged {
			t.Errorf("%s: %v after %s, as %q", c.name, err, time.Since(begun), try.Name)
		}
		if known := accounts.byName[c.name] != nil; known != (asked.asked.Load() == before) {
			t.Errorf("%s: the directory was asked %d times", c.name, asked.asked.Load()-before)
		}
	}

	// Without the directory its people wait, and nobody else. Whoever was there a moment ago needs no answer.
	asked.broken.Store(true)
	if _, _, err := logIn("ann", "password of ann"); err != nil {
		t.Error(err)
	}
	if _, _, err := logIn("ann", "another password"); !errors.Is(err, ErrDirectoryUnavailable) {
		t.Error(err)
	}
	if who, _, err := logIn("bob", "password of bob"); err != nil || who.Name() != "user:bob" {
		t.Errorf("%+v, %v", who, err)
	}
	asked.broken.Store(false)

	// An operator ends all logins: tokens, and the password that is remembered.
	who, _, err := logIn("ann", "password of ann")
	if err != nil {
		t.Fatal(err)
	}
	claims := Claims{
		Method: who.Method, Generation: who.Generation, Groups: who.Subject.Groups,
		Subject: who.Subject.String(),
	}
	token, _, err := logins.Tokens.Issue(AccessToken, claims, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	use := func() error {
		got, err := logins.Authenticate(context.Background(), &Attempt{Authorization: "Bearer " + token})
		if err == nil && (got.Name() != "user:ldap:Ann" || !slices.Equal(got.Subject.Groups, []string{"ldap:staff"})) {
			return fmt.Errorf("it is of %+v", got)
		}
		return err
	}
	if err := use(); err != nil {
		t.Error(err)
	}
	before := asked.asked.Load()
	sessions.end("user:ldap:Ann", 7)
	if err := use(); !errors.Is(err, ErrTokenRevoked) {
		t.Errorf("the token still counts: %v", err)
	}
	if who, _, err := logIn("ann", "password of ann"); err != nil || who.Generation != 7 || asked.asked.Load() != before+1 {
		t.Errorf("%+v, %v, after %d questions", who, err, asked.asked.Load()-before)
	}
}

func TestOnlyTheRightPasswordLearnsWhyAnAccountIsRefused(t *testing.T) {
	for proven, tries := range map[bool]int{true: FailuresPerMinute + 1, false: 1} {
		asked := &fakeDirectory{refusal: &directory.AccountError{Reason: "of its state", Proven: proven}}
		logins := New(AuthConfig{Accounts: keysOnly{testKeys: newTestKeys()}, Directory: asked}, testMetrics(), testMetrics(), time.Now)
		for range tries {
			try := &Attempt{}
			_, err := logins.LogIn(t.Context(), try, "ann", "password of ann")
			told, _ := errors.AsType[*refusal.Refusal](err)
			if !errors.Is(err, ErrUnauthenticated) || try.Name != "ann" || (told != nil && strings.Contains(told.Message, "of its state")) != proven {
				t.Fatalf("proven %v: %v, as %q", proven, err, try.Name)
			}
		}
	}
}
