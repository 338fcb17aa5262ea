package login

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Directory knows people by their names and passwords. *directory.Directory does.
type Directory interface {
	// LogIn returns who has the name and the password. It fails with directory.ErrWrong, with the person if somebody has the name, and
	// with directory.ErrUnavailable.
	LogIn(name, password string) (directory.Person, error)
	// Prefix precedes names and groups in policies, so that no directory can name one of atoll's accounts.
	Prefix() string
}

const (
	// maxAsking is how many logins ask the directory at a time.
	maxAsking = 8
	// refusalTime is how long a wrong password takes at least where there is a directory. An answer that comes sooner than the directory's
	// would tell who has an account here.
	refusalTime = time.Second
)

// people are the users of a directory. Whoever has shown the right password is remembered for ProvenFor, so that a push
// asks the directory once.
type people struct {
	directory Directory
	proven    *lru.Cache[[sha256.Size]byte, person]
	asking    singleflight.Group
	running   *limit.Limiter
	now       func() time.Time
}

// person is somebody in the directory, as it said at a time.
type person struct {
	subject policy.Subject
	// remark is that of Identity.
	remark string
	since  time.Time
	// generation is that of metadata.EndedLogins.
	generation uint64
}

func newPeople(asked Directory, m limit.Metrics, now func() time.Time) *people {
	proven := bounded.Cache[[sha256.Size]byte, person](maxProven)
	p := &people{directory: asked, proven: proven, running: limit.NewNamed("logins at the directory", maxAsking, hashWait, ErrBusy, m), now: now}
	p.running.MaxWaiting = waitingPerHash * maxAsking
	return p
}

// logInPerson verifies the password of somebody who can only be in the directory.
func (a *Logins) logInPerson(ctx context.Context, try *Attempt, name, password string) (Identity, error) {
	key := a.Hasher.key(name, nil, password)
	known, found, err := a.provenPerson(key)
	if err != nil {
		return Identity{}, err
	}
	if !found {
		asked, err := a.tryPassword(ctx, guess{try.Client, name, key, func(ctx context.Context) (verdict, error) { return a.askDirectory(ctx, key, name, password) }})
		if asked.person.subject.Name != "" {
			try.Name = name
		}
		if err != nil {
			return Identity{}, err
		}
		try.Fresh, known = true, asked.person
	}
	return Identity{Subject: known.subject, Method: MethodDirectory, Generation: known.generation, Presented: true, Remark: known.remark}, nil
}

// provenPerson returns who has shown the right password recently. It no longer counts once an operator has ended their logins.
func (a *Logins) provenPerson(key [sha256.Size]byte) (known person, found bool, err error) {
	known, found = a.people.proven.Get(key)
	if !found || a.now().Sub(known.since) >= ProvenFor {
		return person{}, false, nil
	}
	ended, err := a.ended(known.subject)
	return known, ended.Generation == known.generation, err
}

// askDirectory has the directory verify a password. Equal questions at the same time share one answer.
func (a *Logins) askDirectory(ctx context.Context, key [sha256.Size]byte, name, password string) (verdict, error) {
	answer, err, _ := a.people.asking.Do(string(key[:]), func() (any, error) {
		release, err := a.people.running.Acquire(ctx, 1)
		if err != nil {
			return verdict{}, err
		}
		defer release()
		if known, found, err := a.provenPerson(key); found || err != nil { // just now
			return verdict{right: true, person: known}, err
		}
		found, err := a.people.directory.LogIn(name, password)
		right := err == nil
		refused, _ := errors.AsType[*directory.AccountError](err)
		switch {
		case errors.Is(err, directory.ErrSettings):
			return verdict{}, fmt.Errorf("%w: %w", ErrDirectorySettings, err)
		case errors.Is(err, directory.ErrTooManyGroups):
			return verdict{}, refusal.New(fmt.Errorf("%w: %w", refusal.ErrDenied, err), "your password is right, but "+err.Error(), nil)
		case errors.Is(err, directory.ErrUnavailable):
			return verdict{}, fmt.Errorf("%w: %w", ErrDirectoryUnavailable, err)
		case err != nil && !errors.Is(err, directory.ErrWrong):
			return verdict{}, err
		case found.Name == "":
			return verdict{}, nil
		}
		subject, err := SubjectInDirectory(a.people.directory.Prefix(), found)
		if err != nil {
			return verdict{}, nil // no policy can name this person
		}
		ended, err := a.ended(subject)
		if err != nil {
			return verdict{}, err
		}
		who := person{subject, found.Remark, a.now(), ended.Generation}
		if right {
			a.people.proven.Add(key, who)
		}
		if refused != nil && refused.Proven { // That was no guess, and throttling would hide the cause.
			return verdict{person: who}, refusal.New(wrongLogin(), "the directory refuses this login, because "+refused.Reason, nil)
		}
		return verdict{right: right, person: who}, nil
	})
	found, _ := answer.(verdict)
	return found, err
}

// concealSource waits until a wrong password that was checked since may be refused.
func (a *Logins) concealSource(ctx context.Context, since time.Time) {
	if a.people == nil {
		return
	}
	_ = loop.Sleep(ctx, time.Until(since.Add(refusalTime))) // The login is refused either way.
}
