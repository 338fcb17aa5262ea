package access

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// RegisterOwn adds to the API what everybody may do about themselves.
func (o *Access) RegisterOwn(a *api.API) {
	g := api.Group{API: a, Trail: &o.Trail}
	access.Why.HandlePointer(g, func(ctx context.Context, in *api.Body[access.WhyQuestion]) (*access.WhyAnswer, error) {
		return o.why(ctx, a, in.Body)
	})
	access.CheckOwnPermissions.HandlePointer(g, func(
		ctx context.Context, in *access.CheckOwnPermissionsInput,
	) (*access.PolicyCheck, error) {
		return o.checkNamed(ctx, a, in.Repository, func(image api.ResolvedName) (*decision, error) {
			return o.checkOwn(ctx, a, image)
		})
	})
	access.GetMe.Handle(g, func(ctx context.Context, _ *api.None) (access.Me, error) {
		return me(ctx, a), nil
	})
	access.BeginSession.HandlePointer(g, func(
		ctx context.Context, in *api.Body[access.BeginSessionRequest],
	) (*access.NewSession, error) {
		if a.Open() {
			return nil, &api.Error{Status: http.StatusConflict, Code: "no_login", Message: "nobody logs in here (auth.enabled is false): everybody may do everything with images"}
		}
		return o.beginSession(ctx, in.Body.Client)
	})
	access.ListSessions.Handle(g, func(ctx context.Context, _ *api.None) ([]access.Session, error) {
		return o.sessions(ctx)
	})
	access.EndSession.Handle(g, func(ctx context.Context, in *access.EndSessionInput) (struct{}, error) {
		return struct{}{}, o.endSession(ctx, in.ID)
	})
	access.ChangePassword.Handle(g, func(
		ctx context.Context, in *api.Body[access.ChangePasswordRequest],
	) (struct{}, error) {
		return struct{}{}, o.changeOwnPassword(ctx, in.Body.Password)
	})
	access.ListSecrets.Handle(g, func(ctx context.Context, _ *api.None) ([]access.AccountSecret, error) {
		return o.ownSecrets(ctx)
	})
	access.CreateSecret.HandlePointer(g, func(
		ctx context.Context, in *api.Body[access.CreateSecretRequest],
	) (*access.NewSecret, error) {
		days := time.Duration(in.Body.Days) * 24 * time.Hour
		return o.createOwnSecret(ctx, in.Body.Description, min(days, cmp.Or(in.Body.TTL, days)))
	})
	access.RevokeSecret.Handle(g, func(ctx context.Context, in *access.RevokeSecretInput) (access.Revoked, error) {
		err := o.changeOwn(ctx, in.ID, func(record *atoll.Account) error { return revokeSecret(record, in.ID) })
		if err != nil {
			return access.Revoked{}, err
		}
		return access.Revoked{Warnings: o.unconfirmed(ctx)}, nil
	})
}

func me(ctx context.Context, a *api.API) access.Me {
	who := api.CallerOf(ctx)
	m := access.Me{
		Groups: append([]string{}, who.Subject.Groups...), Method: string(who.Method), Account: hasAccount(who), Open: a.Open(),
		Operates: a.Operates(api.ForChanges(ctx)), Administers: a.Administers(api.ForChanges(ctx)), Audits: a.Audits(ctx),
		Registry: api.ClientOf(ctx).Registry(),
	}
	m.Remark = a.Remark(ctx)
	switch who.Subject.Kind {
	case policy.User:
		m.Name, m.Kind = who.Subject.Name, access.KindUser
	case policy.Robot:
		m.Name, m.Kind = who.Subject.Name, access.KindRobot
	}
	return m
}

// hasAccount reports whether somebody is a user with an account of this cluster.
func hasAccount(who login.Identity) bool {
	return who.Subject.Kind == policy.User && (who.Method == login.MethodPassword || who.Method == login.MethodSecret || who.Method == login.MethodCertificate)
}

// idleSessions gives new sessions an idle time.
type idleSessions struct {
	*metadata.Store
	idle time.Duration
}

func (s idleSessions) PutSession(ctx context.Context, session *atoll.Session) error {
	return s.PutIdleSession(ctx, session, s.idle)
}

func (o *Access) beginSession(ctx context.Context, client string) (*access.NewSession, error) {
	var sessions login.Sessions = o.Store
	if o.SessionIdle > 0 {
		sessions = idleSessions{o.Store, o.SessionIdle}
	}
	life := cmp.Or(o.SessionLife, settings.DefaultSessionLife)
	secret, ends, err := o.Recorder.Begin(ctx, sessions, api.CallerOf(ctx), client, o.Now().Add(life))
	if errors.Is(err, login.ErrNoSession) {
		return nil, &api.Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: err.Error()}
	}
	if refused, is := errors.AsType[*refusal.Refusal](err); is {
		return nil, &api.Error{Status: http.StatusForbidden, Code: "denied", Message: refused.Message}
	}
	if err != nil {
		return nil, err
	}
	api.Record(ctx, api.CallerOf(ctx).Name(), client, nil)
	return &access.NewSession{Secret: access.Secret(secret), Expires: ends.UTC()}, nil
}

func (o *Access) sessions(ctx context.Context) ([]access.Session, error) {
	who := api.CallerOf(ctx)
	records, err := o.Store.Sessions(ctx, who.Subject.String())
	if err != nil {
		return nil, err
	}
	sessions := []access.Session{}
	for _, record := range records {
		id := hex.EncodeToString(record.GetSha256())
		sessions = append(sessions, access.Session{
			ID: id, Client: record.GetClient(), Created: time.UnixMilli(record.GetCreatedUnixMs()).UTC(), Expires: time.UnixMilli(record.GetExpiresUnixMs()).UTC(),
			Current: id == who.Session,
		})
	}
	return sessions, nil
}

func (o *Access) endSession(ctx context.Context, id string) error {
	who := api.CallerOf(ctx)
	if id == "current" {
		id = who.Session
	}
	records, err := o.Store.Sessions(ctx, who.Subject.String())
	if err != nil {
		return err
	}
	for _, record := range records {
		if hex.EncodeToString(record.GetSha256()) == id {
			return o.Store.EndSession(ctx, record.GetSha256())
		}
	}
	return &api.Error{Status: http.StatusNotFound, Code: "session_unknown", Message: "you have no session with this id: it may have ended"}
}

func (o *Access) changeOwnPassword(ctx context.Context, password access.Secret) error {
	if who := api.CallerOf(ctx); who.Method != login.MethodPassword || who.Session != "" {
		return &api.Error{Status: http.StatusForbidden, Code: "password_needed", Message: "changing the password requires the current password; a session is not enough"}
	}
	if password == "" {
		return api.Invalid("the new password is empty")
	}
	return o.changeOwn(ctx, "another password", func(record *atoll.Account) error {
		_, err := setPassword(record, password, o.MinPasswordLength)
		return err
	})
}

func (o *Access) ownSecrets(ctx context.Context) ([]access.AccountSecret, error) {
	if !hasAccount(api.CallerOf(ctx)) {
		return []access.AccountSecret{}, nil
	}
	record, err := o.Store.Account(ctx, api.CallerOf(ctx).Subject.Name)
	return append([]access.AccountSecret{}, accountOf(record, time.Now()).Secrets...), err
}

func (o *Access) createOwnSecret(
	ctx context.Context, description string, ttl time.Duration,
) (made *access.NewSecret, err error) {
	if method := api.CallerOf(ctx).Method; method == login.MethodSecret || method == login.MethodCertificate {
		return nil, &api.Error{Status: http.StatusForbidden, Code: "password_needed", Message: "log in with your password to make a secret: it would outlast what you have logged in with"}
	}
	made = &access.NewSecret{}
	err = o.changeOwn(ctx, description, func(record *atoll.Account) (err error) {
		made.Secret, err = appendSecret(record, time.Now(), ttl, description)
		made.Account = accountOf(record, time.Now())
		return err
	})
	return made, err
}

// changeOwn changes the account of who asks, and writes that down.
func (o *Access) changeOwn(ctx context.Context, change string, edit func(*atoll.Account) error) error {
	who := api.CallerOf(ctx)
	if !hasAccount(who) {
		return &api.Error{Status: http.StatusConflict, Code: "no_account", Message: who.Name() + " has no user account here: change it where you log in"}
	}
	_, err := o.Store.ChangeAccount(ctx, who.Subject.Name, edit)
	if errors.Is(err, metadata.ErrAccountUnknown) {
		err = &api.Error{Status: http.StatusNotFound, Code: "account_unknown", Message: "your account is gone"}
	} else if err != nil {
		err = explainAccess(err)
	}
	api.Record(ctx, who.Subject.Name, change, err)
	return err
}
