package remote

import (
	"cmp"
	"context"
	"fmt"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// CodePage returns the address where somebody who has logged in with a browser gets a code for a login from here.
func CodePage(ctx context.Context, server, ca string) (string, error) {
	me, err := access.GetMe.Call(ctx, clientFor(server, ca, "").Call, api.None{})
	if err != nil {
		return "", err
	}
	return cmp.Or(me.Registry, server) + "/ui/code", nil
}

// Redeem returns the login that a code from that page is for.
func Redeem(ctx context.Context, server, ca, code string) (Login, error) {
	login := Login{Secret: code, CA: ca}
	send := clientFor(server, ca, "Bearer "+code).Call
	me, meErr := access.GetMe.Call(ctx, send, api.None{})
	sessions, sessionsErr := access.ListSessions.Call(ctx, send, api.None{})
	if err := cmp.Or(meErr, sessionsErr); err != nil {
		return login, fmt.Errorf("use the code: %w", err)
	}
	login.User = me.Name
	for _, session := range *sessions {
		if session.Current {
			login.Expires = session.Expires
			return login, nil
		}
	}
	return login, fmt.Errorf("%s does not know this code: create another one", server)
}
