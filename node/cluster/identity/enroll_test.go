package identity

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/datafolder"
	atoll "github.com/atollregistry/atoll/proto"
)

// localLog is a log of one node: what is proposed is applied at once.
type localLog struct {
	mu        sync.Mutex
	machine   *metadata.Machine
	last      uint64
	proposals int
}

func (l *localLog) Propose(_ context.Context, command []byte) ([]byte, uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last++
	l.proposals++
	results, err := l.machine.Apply([]consensus.Entry{{Index: l.last, Term: 1, Data: command}})
	if err != nil {
		return nil, 0, err
	}
	return results[0], l.last, nil
}

func (l *localLog) ReadIndex(context.Context) error { return nil }

func (l *localLog) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.proposals
}

// testMember is a member of a cluster as far as enrolment goes: a port for that, and a state with
// an authority.
type testMember struct {
	t       *testing.T
	store   *metadata.Store
	log     *localLog
	folder  *datafolder.Folder
	keys    *Keyring
	now     time.Time
	address string
	logged  *bytes.Buffer
}

func openFolder(t *testing.T, name string) *datafolder.Folder {
	t.Helper()
	folder, err := datafolder.Open(t.TempDir(), name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { folder.Close() })
	return folder
}

func startMember(t *testing.T) *testMember {
	t.Helper()
	m := &testMember{t: t, folder: openFolder(t, "n1"), now: time.Now(), logged: &bytes.Buffer{}}
	saved, err := foundCluster(m.folder, IssuedLifetime)
	if err != nil {
		t.Fatal(err)
	}
	if m.keys, err = openKeyring(m.folder, saved); err != nil {
		t.Fatal(err)
	}
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { machine.Close() })
	m.log = &localLog{machine: machine}
	m.store = metadata.NewStore(machine, m.log, metadata.StoreConfig{Now: func() time.Time { return m.now }})
	founded, err := m.keys.PendingAuthority()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		m.store.InitCluster(t.Context(), "the-cluster"),
		m.store.PutAuthority(t.Context(), 0, []*atoll.AuthorityCertificate{founded}),
		m.keys.ForgetPendingAuthority(),
	); err != nil {
		t.Fatal(err)
	}
	e := NewEnroller(m.store, m.store.ClusterID, IssuedLifetime, zerolog.New(zerolog.SyncWriter(m.logged)))
	e.Settings = func() map[string]string { return map[string]string{"parity": "1"} }
	e.Dial = new(net.Dialer).DialContext
	port := tls.NewListener(nettest.Listen(t), m.keys.TLS().Server())
	m.address = nettest.Serve(t, port, func(conn net.Conn) {
		e.Serve(conn, netip.MustParseAddr("127.0.0.1"), func() bool { return true })
	})
	return m
}

func (m *testMember) token(uses int, ttl time.Duration) Token {
	m.t.Helper()
	return m.tokenFor("", uses, ttl)
}

// tokenFor makes a token for a member; "" for new nodes.
func (m *testMember) tokenFor(member string, uses int, ttl time.Duration) Token {
	m.t.Helper()
	token := NewToken(HashOfDER(m.store.LocalAuthority().GetCertificates()[0].GetDer()))
	record := &atoll.JoinToken{
		Id: token.ID, Sha256: token.Hash(), CreatedUnixMs: m.now.UnixMilli(), ExpiresUnixMs: m.now.Add(ttl).UnixMilli(), Uses: uint32(uses), Member: member,
	}
	if err := m.store.PutJoinToken(m.t.Context(), record); err != nil {
		m.t.Fatal(err)
	}
	return token
}

// enrolling is a new node with a token.
func (m *testMember) enrolling(name string, token Token) *enrollment {
	m.t.Helper()
	key, err := newKey()
	if err != nil {
		m.t.Fatal(err)
	}
	return &enrollment{
		token: token, addresses: []string{m.address}, node: Certified{Name: name, ID: uuid.New().String()}, key: key,
		dial: (&net.Dialer{}).DialContext, log: zerolog.Nop(),
	}
}

func (m *testMember) ask(e *enrollment) (*atoll.IssuedCertificate, error) {
	return e.ask(m.t.Context(), m.address)
}

func (m *testMember) wantRefusal(e *enrollment, words string) {
	m.t.Helper()
	issued, err := m.ask(e)
	if issued != nil || !errors.Is(err, errRefused) || !strings.Contains(err.Error(), words) {
		m.t.Errorf("certificate %v, error %v; want a refusal that says %q", issued != nil, err, words)
	}
}

func TestEnrolment(t *testing.T) {
	m := startMember(t)
	token := m.token(1, time.Hour)
	e := m.enrolling("n2", token)
	issued, err := m.ask(e)
	if err != nil {
		t.Fatal(err)
	}
	folder := openFolder(t, "n2")
	folder.Identity.ID = e.node.ID
	saved := savedIdentity{Format: credentialsFormat}
	if err := saved.install(issued, e.key); err != nil {
		t.Fatal(err)
	}
	keys, err := openKeyring(folder, saved)
	if err != nil {
		t.Fatal(err)
	}
	own, err := CertifiedNode(keys.TLS().certificate.Load().Leaf)
	if err != nil || own != (Certified{Cluster: DefaultClusterName, Name: "n2", ID: e.node.ID}) {
		t.Errorf("certificate is that of %+v, %v", own, err)
	}
	if lifetime := lifetimeOf(keys.TLS().certificate.Load().Leaf); lifetime != enrolledLifetime {
		t.Errorf("lifetime is %s", lifetime)
	}
	if serverErr, clientErr := handshake(t, m.keys.TLS(), keys.TLS()); serverErr != nil || clientErr != nil {
		t.Errorf("handshake of the new node: server says %v, client says %v", serverErr, clientErr)
	}
	// The answer was lost: the node asks again, and is answered again. Another is not.
	if _, err := m.ask(e); err != nil {
		t.Errorf("second question with the same key: %v", err)
	}
	m.wantRefusal(m.enrolling("n3", token), "used up")
	again := m.enrolling("n2", token)
	again.node.ID = e.node.ID
	m.wantRefusal(again, "used up")
	if bytes.Contains(m.logged.Bytes(), []byte(token.Encode())) || bytes.Contains(m.logged.Bytes(), token.secret) || strings.Contains(m.logged.String(), strings.Split(token.Encode(), ".")[2]) {
		t.Error("the token's secret is in the log")
	}
}

func TestBadTokens(t *testing.T) {
	m := startMember(t)
	good := m.token(1, time.Hour)
	forged := NewToken(good.authority)
	forged.ID = good.ID
	m.wantRefusal(m.enrolling("n2", forged), "does not know this join token")
	m.wantRefusal(m.enrolling("n2", NewToken(good.authority)), "does not know this join token")
	if before := m.log.count(); before != 3 {
		t.Errorf("wrong secrets have cost the log %d entries", before-3)
	}

	revoked := m.token(1, time.Hour)
	if err := m.store.DeleteJoinToken(t.Context(), revoked.ID); err != nil {
		t.Fatal(err)
	}
	m.wantRefusal(m.enrolling("n2", revoked), "does not know this join token")

	expiring := m.token(1, time.Minute)
	m.now = m.now.Add(2 * time.Minute)
	m.wantRefusal(m.enrolling("n2", expiring), "expired at")

	if _, err := m.ask(m.enrolling("n2", good)); err != nil {
		t.Errorf("the good one: %v", err)
	}
}

// What a node says of itself must make sense, whatever token it has.
func TestBadQuestions(t *testing.T) {
	m := startMember(t)
	token := m.token(50, time.Hour)
	for name, spoil := range map[string]func(*enrollment){
		"is not a valid node":                 func(e *enrollment) { e.node.ID = "1" },
		"is not a valid node  ":               func(e *enrollment) { e.node.ID = "urn:uuid:" + e.node.ID },
		"is not a valid node   ":              func(e *enrollment) { e.node.ID = "{" + e.node.ID + "}" },
		"is not a valid node ":                func(e *enrollment) { e.node.Name = "n2/../n1" },
		"data belongs to cluster other":       func(e *enrollment) { e.clusterID = "other" },
		"the cluster has no node with the id": func(e *enrollment) { e.clusterID = "the-cluster" },
	} {
		e := m.enrolling("n2", token)
		spoil(e)
		m.wantRefusal(e, strings.TrimSpace(name))
	}

	member := &atoll.Node{Id: uuid.New().String(), Name: "n5"}
	if err := m.store.PutNode(t.Context(), member, ""); err != nil {
		t.Fatal(err)
	}
	back := m.enrolling("n5", token)
	back.node.ID, back.clusterID = member.Id, "the-cluster"
	m.wantRefusal(back, "atoll node token create --member n5")
	back.token = m.tokenFor("n5", 1, time.Hour)
	if _, err := m.ask(back); err != nil {
		t.Errorf("a member that comes back with its data: %v", err)
	}
	other := m.enrolling("n6", token)
	other.node.ID = member.Id
	m.wantRefusal(other, `has the name "n5"`)
	if err := m.store.SetNodeState(t.Context(), member.Id, atoll.NodeState_NODE_STATE_REMOVED); err != nil {
		t.Fatal(err)
	}
	m.wantRefusal(back, "was removed from the cluster")
}

// Somebody in between has an authority of their own with the same name. They are not told the
// secret, nor anything.
func TestManInTheMiddle(t *testing.T) {
	m, middle := startMember(t), startMember(t)
	e := m.enrolling("n2", m.token(1, time.Hour))
	got := make(chan int, 1)
	listener := nettest.Listen(t)
	forge := func(chain ...[]byte) tls.Certificate {
		own := *middle.keys.TLS().certificate.Load()
		own.Certificate = append([][]byte{own.Certificate[0]}, chain...)
		return own
	}
	authority := m.keys.TLS().certificate.Load().Certificate[1]
	for name, certificate := range map[string]tls.Certificate{
		"their own chain":           *middle.keys.TLS().certificate.Load(),
		"the true authority behind": forge(authority),
		"both authorities":          forge(middle.keys.TLS().certificate.Load().Certificate[1], authority),
		"the true authority alone":  {Certificate: [][]byte{authority}, PrivateKey: middle.keys.TLS().certificate.Load().PrivateKey},
	} {
		go func() { // ends with the connection; the receive below waits for it
			conn, err := listener.Accept()
			if err != nil {
				got <- -1
				return
			}
			defer conn.Close()
			server := tls.Server(conn, &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{certificate}, NextProtos: []string{ProtocolEnroll}})
			content, _ := io.ReadAll(server)
			got <- len(content)
		}()
		_, err := e.ask(t.Context(), listener.Addr().String())
		if err == nil || (!errors.Is(err, errStranger) && name != "the true authority alone") {
			t.Errorf("%s: error is %v", name, err)
		}
		if n := <-got; n != 0 {
			t.Errorf("%s: %d bytes were sent to the man in the middle", name, n)
		}
	}
	if _, err := m.ask(e); err != nil {
		t.Errorf("the token is not good any more: %v", err)
	}
}

// The node keeps trying, since the dead node may be the right one, but says what the other has shown.
func TestDeadAddressHidesNoStranger(t *testing.T) {
	m := startMember(t)
	e := m.enrolling("n2", NewToken(AuthorityHash{1}))
	e.addresses = append(e.addresses, "127.0.0.1:0")
	_, err := e.askAll(t.Context())
	if err == nil || errors.Is(err, errStranger) || !strings.Contains(err.Error(), "you need a new token") {
		t.Errorf("error is %v", err)
	}
}

func TestTokensThatAreNotWhole(t *testing.T) {
	token := NewToken(sha256.Sum256([]byte("authority")))
	text := token.Encode()
	read, err := ParseToken(" " + text + "\n")
	if err != nil || read.ID != token.ID || !bytes.Equal(read.secret, token.secret) || read.authority != token.authority {
		t.Fatalf("token reads back as %v, %v", read, err)
	}
	for n := range text {
		if _, err := ParseToken(text[:n]); err == nil {
			t.Errorf("the first %d characters pass for a token", n)
		} else if n > len(joinTokenPrefix) && !strings.Contains(err.Error(), "incomplete") {
			t.Errorf("the first %d characters: %v", n, err)
		}
		mistyped := []byte(text)
		mistyped[n] ^= 1
		if _, err := ParseToken(string(mistyped)); err == nil {
			t.Errorf("%s passes for %s", mistyped, text)
		}
	}
	secret := strings.Split(text, ".")[2]
	for _, printed := range []string{fmt.Sprint(token), fmt.Sprintf("%v %+v %#v %s", token, token, token, token)} {
		if strings.Contains(printed, secret) || strings.Contains(printed, fmt.Sprint(token.secret)) || strings.Contains(printed, fmt.Sprintf("%x", token.secret)) {
			t.Errorf("the secret is printed: %s", printed)
		}
	}
}

// Whoever asks what is no question, or with wrong secrets again and again, is held off, and keeps
// no node out for longer than that.
func TestEnrolFlood(t *testing.T) {
	needtest.Slow(t, "waits for time-outs of real length")
	m := startMember(t)
	token := m.token(1, time.Hour)
	// One that announces more than there may be.
	conn, err := tls.Dial("tcp", m.address, enrollingTLS(token.authority))
	if err != nil {
		t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := conn.Write(binary.BigEndian.AppendUint32(nil, maxEnrollBytes+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("a message that is too long was answered")
	}
	conn.Close()

	// Wrong secrets: after some the host is not listened to for a while.
	wrong := m.enrolling("n2", NewToken(token.authority))
	refused, cutOff := 0, 0
	deadline := time.Now().Add(30 * time.Second)
	for cutOff < 3 && time.Now().Before(deadline) {
		if _, err := m.ask(wrong); errors.Is(err, errRefused) {
			refused++
		} else if err != nil && refused > 0 {
			cutOff++
		}
	}
	if cutOff < 3 || refused > wrongBurst+5 {
		t.Errorf("%d wrong secrets were answered, %d times cut off", refused, cutOff)
	}
	// The node that has the right one gets in a little later.
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := m.enrolling("n2", token).run(ctx); err != nil {
		t.Errorf("the node with the right secret: %v", err)
	}
}
