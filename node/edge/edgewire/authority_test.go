package edgewire

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
)

func authorityOf(group string) *Authority {
	return NewAuthority(group, bytes.Repeat([]byte{group[0]}, ed25519.SeedSize))
}

func enrolled(t *testing.T, a *Authority) *Client {
	t.Helper()
	_, key, keyErr := ed25519.GenerateKey(nil)
	request, requestErr := NewCertificateRequest(key)
	credentials, err := a.Issue(Edge{Name: "host"}, request, time.Now().Add(time.Hour))
	c := NewClient(dial.Network{}, []string{"http://registry.invalid"}, nil)
	if err = errors.Join(keyErr, requestErr, err, c.Use(key, credentials)); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Issue(Edge{ID: "another"}, request, time.Now().Add(time.Hour)); err == nil {
		t.Fatal("a pass is renewed for another key")
	}
	return c
}

func TestGrantsAreChecked(t *testing.T) {
	c := enrolled(t, authorityOf("gpu"))
	for _, test := range []struct {
		group, purpose string
		life           time.Duration
		valid          bool
	}{
		{"gpu", PurposeGrant, time.Minute, true}, {"gpu", PurposeGrant, -time.Hour, false},
		{"gpu", PurposePass, time.Minute, false}, {"ship", PurposeGrant, time.Minute, false},
	} {
		const size = 1<<60 + 1
		signed, err := authorityOf(test.group).Sign(test.purpose, Grant{Size: size}, time.Now().Add(test.life))
		if err != nil {
			t.Fatal(err)
		}
		if grant, err := c.ReadGrant(signed); (err == nil) != test.valid || test.valid && grant.Size != size {
			t.Errorf("%+v: %+v, %v", test, grant, err)
		}
	}
}

func TestOnlyOneGroupConnects(t *testing.T) {
	parent := enrolled(t, authorityOf("gpu"))
	listener, err := tls.Listen("tcp", "127.0.0.1:0", parent.PeerTLS())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for group, admitted := range map[string]bool{"gpu": true, "ship": false} {
		child := enrolled(t, authorityOf(group))
		config := child.PeerTLS()
		config.VerifyConnection = nil // The parent has to refuse, whatever the child trusts.
		go func() {
			if conn, err := tls.Dial("tcp", listener.Addr().String(), config); err == nil {
				_, _ = conn.Read(make([]byte, 1))
				conn.Close()
			}
		}()
		accepted, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn := accepted.(*tls.Conn)
		err = conn.Handshake()
		if id := PeerID(new(conn.ConnectionState())); (err == nil) != admitted || (id == child.Self().ID) != admitted {
			t.Errorf("an edge of %s: %q, %v", group, id, err)
		}
		conn.Close()
	}
}

func TestWhatAnEdgeTakesFromAnEarlierKey(t *testing.T) {
	old, next := authorityOf("gpu"), authorityOf("next")
	grant, err := old.Sign(PurposeGrant, Grant{}, time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for _, retired := range [][]ed25519.PublicKey{nil, {old.PublicKey()}} {
		c := enrolled(t, old)
		config := c.PeerTLS()
		credentials := enrolled(t, next).identity.Load().Credentials
		credentials.Retired = retired
		if err := c.Use(nil, credentials); err != nil {
			t.Fatal(err)
		}
		if _, err := c.ReadGrant(grant); (err == nil) != (retired != nil) {
			t.Errorf("a grant, with %d retired keys: %v", len(retired), err)
		}
		if signed := c.IsSigned("frame", nil, old.SignDetached("frame", nil)); signed != (retired != nil) {
			t.Errorf("a frame, with %d retired keys: %v", len(retired), signed)
		}
		if c.Verify(PurposeGrant, grant, &Grant{}) == nil {
			t.Error("a neighbour can show what the old key has signed")
		}
		for _, issuer := range []*Authority{old, next} {
			leaf := enrolled(t, issuer).identity.Load().certificate.Leaf
			err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}})
			if (err == nil) != (issuer == next) {
				t.Errorf("a certificate from %s: %v", issuer.group, err)
			}
		}
	}
}
