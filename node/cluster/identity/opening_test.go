package identity

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	atoll "github.com/atollregistry/atoll/proto"
)

// foundedKeys returns the keys of a node that has just made an authority.
func foundedKeys(t *testing.T) *Keyring {
	t.Helper()
	opener := &KeyringOpener{Folder: openFolder(t, "n1"), Token: noToken, Bootstrap: true, Lifetime: IssuedLifetime}
	keys, err := opener.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func noToken() (*Token, error) { return nil, nil }

// tokenOf returns the text of a new token for the authority of these keys.
func tokenOf(keys *Keyring) string { return NewToken(issuedBy(keys.side.certificate.Load())).Encode() }

// undated returns a token as releases up to 0.5.0 wrote it.
func undated(t *testing.T, text string) string {
	t.Helper()
	token, err := ParseToken(text)
	if err != nil {
		t.Fatal(err)
	}
	text = strings.Join(strings.Split(text, ".")[:3], ".") + "." + base64.RawURLEncoding.EncodeToString(token.authority[:])
	return text + "." + tokenCheck(text)
}

// tokenStart is the start of a node that has a certificate and a token. Only the peer answers it.
type tokenStart struct {
	node, peer *Keyring
	token      string
	accepted   bool
}

// run reports whether the peer has got the token's secret, and what the node has logged.
func (s tokenStart) run(t *testing.T) (sent bool, logged string) {
	t.Helper()
	var log strings.Builder
	var serving sync.WaitGroup
	opener := &KeyringOpener{
		Folder: s.node.folder, Join: []string{"peer:5100"}, Log: zerolog.New(&log),
		Token: func() (*Token, error) {
			token, err := ParseToken(s.token)
			return &token, err
		},
		Accepted: func(context.Context, *TLS) bool { return s.accepted },
		Dial: func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			serving.Go(func() {
				defer server.Close()
				sent = readMessage(tls.Server(server, s.peer.TLS().Server()), &atoll.EnrollRequest{}) == nil
			})
			return client, nil
		},
	}
	if _, err := opener.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	serving.Wait()
	return sent, log.String()
}

// afterRotation returns the record of a new authority.
func afterRotation(t *testing.T) *atoll.ClusterAuthority {
	t.Helper()
	made, err := MakeAuthority(DefaultClusterName)
	if err != nil {
		t.Fatal(err)
	}
	return &atoll.ClusterAuthority{Revision: 4, Certificates: []*atoll.AuthorityCertificate{made}}
}

// Whoever has stolen the old authority's key could answer such a token.
func TestLeftoverTokenDoesNotUndoARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := foundedKeys(t)
		leftover := tokenOf(before)
		time.Sleep(time.Minute)
		after := foundedKeys(t)
		after.saved.Trusted += before.saved.Trusted // The node has stopped before the rotation's last step.
		if err := after.saved.write(after.folder); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for name, token := range map[string]string{"dated": leftover, "undated": undated(t, leftover)} {
			sent, logged := tokenStart{node: after, peer: before, token: token}.run(t)
			if sent || !strings.Contains(logged, "token create --member") {
				t.Errorf("%s token from before the rotation: sent %v, logged %q", name, sent, logged)
			}
		}
		if sent, logged := (tokenStart{node: after, peer: before, token: tokenOf(before)}).run(t); !sent {
			t.Errorf("the node has not used a new token of a cluster that has lost the rotation: %s", logged)
		}
	})
}

// A second node that has missed the rotation still accepts the old certificate.
func TestNewTokenIsUsedThoughAnotherNodeAccepts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := foundedKeys(t)
		leftover := tokenOf(before)
		time.Sleep(time.Minute)
		after := foundedKeys(t)
		if sent, logged := (tokenStart{node: before, peer: after, token: tokenOf(after), accepted: true}).run(t); !sent {
			t.Errorf("the node has not used a token that is newer than its certificate: %s", logged)
		}
		if sent, logged := (tokenStart{node: after, peer: after, token: leftover, accepted: true}).run(t); sent || logged != "" {
			t.Errorf("the node has tried a leftover token: %s", logged)
		}
	})
}

// A token of an earlier release has no date, so the node leaves it unused while another one accepts its certificate.
func TestUndatedTokenStaysUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := foundedKeys(t)
		time.Sleep(time.Minute)
		after := foundedKeys(t)
		token := undated(t, tokenOf(after))
		tokenStart{node: before, peer: before, token: token, accepted: true}.run(t)
		if sent, logged := (tokenStart{node: before, peer: after, token: token}).run(t); !sent {
			t.Errorf("the node has not used its token: %s", logged)
		}
	})
}

// A recovery makes the node's own state that of the cluster, with its authority.
func TestRecoveryTakesBackWhatWasGivenUp(t *testing.T) {
	m := startMember(t)
	rotated := afterRotation(t)
	lost := rotated.GetCertificates()[0].GetDer()
	saved := m.keys.saved
	saved.GivenUp = string(certificatePEM(lost))
	saved.GivenUpIn = m.folder.Identity.ClusterID
	if err := saved.write(m.folder); err != nil {
		t.Fatal(err)
	}
	adopts := func() bool {
		keys, err := (&KeyringOpener{Folder: m.folder, Token: noToken}).Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := keys.Adopt(rotated); err != nil {
			t.Fatal(err)
		}
		return keys.Trusts(HashOfDER(lost))
	}
	if adopts() {
		t.Fatal("after a restart, the node trusts the authority that it has given up")
	}
	if err := m.folder.SetCluster("recovered"); err != nil {
		t.Fatal(err)
	}
	if !adopts() {
		t.Error("after a recovery, the node does not trust the authority in its state")
	}
}

func TestMistypedTokenIsReported(t *testing.T) {
	keys := foundedKeys(t)
	_, logged := tokenStart{node: keys, token: tokenOf(keys)[:40]}.run(t)
	if !strings.Contains(logged, `"warn"`) || !strings.Contains(logged, "mistyped") {
		t.Errorf("the log has no warning of the token: %s", logged)
	}
}

// The error of a failed handshake quotes the server's certificate, in which anybody can write anything.
func TestOnlyTheClusterSaysThatANodeWasRemoved(t *testing.T) {
	key, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	template := certificateTemplate("stranger", time.Hour)
	template.URIs = []*url.URL{{Opaque: "://" + removedWords}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	stranger := httptest.NewUnstartedServer(nil)
	shown := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	stranger.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return shown, nil }}
	stranger.StartTLS()
	defer stranger.Close()
	var log strings.Builder
	token := NewToken(AuthorityHash{1})
	opener := &KeyringOpener{
		Folder: foundedKeys(t).folder, Join: []string{stranger.Listener.Addr().String()}, Log: zerolog.New(&log),
		Token:    func() (*Token, error) { return &token, nil },
		Accepted: func(context.Context, *TLS) bool { return false },
		Dial:     (&net.Dialer{}).DialContext,
	}
	if _, err := opener.Open(t.Context()); err != nil {
		t.Fatalf("a stranger has kept the node from starting: %v", err)
	}
	if !strings.Contains(log.String(), removedWords) {
		t.Errorf("the handshake has not failed with the stranger's words: %s", &log)
	}
}
