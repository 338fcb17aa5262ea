package login

import (
	"context"
	"fmt"
	"net/url"
)

// A logout can end the session at the issuer too, by RP-Initiated Logout of OpenID Connect. The browser keeps what that needs.

const (
	// LogoutCookie is the name of the cookie that has the issuer and its ID token.
	LogoutCookie = "atoll_logout"
	// maxHintBytes is the size of the largest ID token that fits into it. Without one, some issuers ask their user to confirm, and others refuse.
	maxHintBytes = 3 << 10
)

// LogoutNote returns the value of LogoutCookie for somebody who has come from Finish; empty if none is needed.
func (b *Browsers) LogoutNote(who Identity) string {
	if !b.LogOutAtIssuer {
		return ""
	}
	note := url.Values{"issuer": {who.issuer}}
	if len(who.idToken) <= maxHintBytes {
		note.Set("hint", who.idToken)
	}
	return note.Encode()
}

// LogoutAddress returns where a browser with that cookie logs out at its issuer, which sends it back to a page; empty for nowhere.
// An error is for the user, and can come with an address that may not work.
func (b *Browsers) LogoutAddress(ctx context.Context, cookie, back string) (string, error) {
	note, _ := url.ParseQuery(cookie) // What is damaged names no issuer.
	i := b.issuer(note.Get("issuer"))
	if i == nil || !b.LogOutAtIssuer {
		return "", nil
	}
	known, err := i.connect(ctx)
	if err != nil {
		return "", fmt.Errorf("you are logged out here, but %s does not answer: log out there too", i.Name)
	}
	address, err := url.Parse(known.logout)
	if err != nil || address.Scheme != "https" && address.Scheme != "http" {
		return "", fmt.Errorf("you are logged out here, but %s names no end_session_endpoint: log out there too", i.Name)
	}
	query := address.Query()
	query.Set("client_id", i.ClientID)
	query.Set("post_logout_redirect_uri", back)
	if hint := note.Get("hint"); hint != "" {
		query.Set("id_token_hint", hint)
	} else {
		err = fmt.Errorf("you are logged out here, but your ID token was too large to keep: make sure that you log out at %s too", i.Name)
	}
	address.RawQuery = query.Encode()
	return address.String(), err
}
