package identity

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

// How a node gets its first certificate. It connects to the cluster port of any member, with a
// protocol of its own and without a certificate. The server shows its certificate together with
// its authority's. Only if that is the authority named in the token does the node send
// anything: the token's secret, its id and name, and a signing request for a key that never
// leaves it. The answer is the certificate, and the connection ends.

// ProtocolEnroll is the ALPN protocol for enrolling on the cluster port, the only one that
// needs no certificate.
const ProtocolEnroll = "atoll-enroll/1"

const (
	// maxEnrollBytes bounds a message in either direction.
	maxEnrollBytes = 64 << 10
	// enrollAskTimeout bounds an enrolment on the node's side. It is longer than enrollTimeout.
	enrollAskTimeout = 20 * time.Second
	// enrollsTimeout bounds a check whether a node answers at an address.
	enrollsTimeout = 2 * time.Second
	// enrollInterval is the pause between two rounds of requests.
	enrollInterval = time.Second
	// enrollAgainTimeout is how long a node that already has a certificate tries to get a new
	// one with a token, before it starts with the old one.
	enrollAgainTimeout = 30 * time.Second
	// strangePatience is how long a node keeps trying while all that answer belong to another
	// authority than the token's: a rotation may be under way.
	strangePatience = 20 * time.Second
)

// errStranger says that a server is not in the token's cluster. It has not received the
// secret.
var errStranger = errors.New("the node there does not belong to the join token's CA: the address is wrong, or somebody intercepts the connection, " +
	"or the CA was replaced since the token was created, and you need a new token ('atoll node token create'). The token's secret was not sent")

// errLeftover says that a token would take the node back to an authority that was replaced.
var errLeftover = errors.New("the node there has an older CA than this node, and the join token may be from before the rotation, so its secret was not sent. " +
	"If the other nodes were reset to before the rotation, use a new token ('atoll node token create --member NAME' on one of them; docs/tls.md#when-something-is-wrong)")

// dialer opens a TCP connection.
type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// enrollment gets a certificate for a join token.
type enrollment struct {
	token Token
	// addresses are the members' cluster addresses, maybe including the node's own, self.
	addresses []string
	self      string
	node      Certified
	// clusterID is the data folder's; empty for a new node.
	clusterID string
	key       *ecdsa.PrivateKey
	// held is the certificate and trust that the node has so far; nil for a new node.
	held *TLS
	// once limits it to one round of requests.
	once bool
	dial dialer
	log  zerolog.Logger
}

// errRefused says that the cluster has refused the node for good, so that asking again is
// pointless.
var errRefused = errors.New("the cluster rejects the join token")

// run asks until it has a certificate. It fails when ctx ends, with errRefused, or with
// errStranger after strangePatience.
func (e *enrollment) run(ctx context.Context) (*atoll.IssuedCertificate, error) {
	began := time.Now()
	nextLog := began.Add(2 * time.Second)
	for {
		issued, err := e.askAll(ctx)
		if err == nil || e.once || errors.Is(err, errRefused) || errors.Is(err, errStranger) && time.Since(began) > strangePatience {
			return issued, err
		}
		if time.Now().After(nextLog) {
			nextLog = time.Now().Add(complaintInterval)
			e.log.Warn().Err(err).Stringer("token", e.token).Msg("could not get a certificate from the cluster yet, trying again")
		}
		if err := loop.Sleep(ctx, enrollInterval); err != nil {
			return nil, err
		}
	}
}

// askAll asks one node after the other. It returns errStranger if all that answered were
// strangers.
func (e *enrollment) askAll(ctx context.Context) (*atoll.IssuedCertificate, error) {
	var faults []error
	strangers := 0
	for _, address := range e.addresses {
		if address == e.self {
			continue
		}
		issued, err := e.ask(ctx, address)
		if err == nil {
			return issued, nil
		}
		err = fmt.Errorf("ask for a certificate at %s: %w", address, err)
		if errors.Is(err, errRefused) {
			return nil, err
		}
		if errors.Is(err, errStranger) {
			strangers++
		}
		faults = append(faults, err)
	}
	if len(faults) == 0 {
		return nil, fmt.Errorf("%w: join lists no other node: add the cluster address of a member", errRefused)
	}
	err := errors.Join(faults...)
	if strangers > 0 && strangers < len(faults) { // The others may be of the token's cluster, so this is no errStranger.
		return nil, errors.New(err.Error())
	}
	return nil, err
}

// ask asks one node for the certificate.
func (e *enrollment) ask(ctx context.Context, address string) (*atoll.IssuedCertificate, error) {
	request, err := makeRequest(e.key)
	if err != nil {
		return nil, err
	}
	answer, err := e.exchange(ctx, address, &atoll.EnrollRequest{NodeId: e.node.ID, NodeName: e.node.Name, SigningRequest: request, ClusterId: e.clusterID})
	return answer.GetIssued(), err
}

// exchange sends a question with the token to one node. It writes nothing before the handshake is complete, which
// checks the server's certificate.
func (e *enrollment) exchange(ctx context.Context, address string, question *atoll.EnrollRequest) (*atoll.EnrollResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, enrollAskTimeout)
	defer cancel()
	tcp, err := e.dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer tcp.Close()
	stop := context.AfterFunc(ctx, func() { tcp.Close() })
	defer stop()
	conn := tls.Client(tcp, enrollingTLS(e.token.authority))
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	if conn.ConnectionState().NegotiatedProtocol != ProtocolEnroll {
		return nil, errStranger
	}
	if e.undoesRotation(conn.ConnectionState().PeerCertificates) {
		return nil, errLeftover
	}
	question.TokenId, question.Secret = e.token.ID, e.token.secret
	if err := writeMessage(conn, question); err != nil {
		return nil, err
	}
	answer := &atoll.EnrollResponse{}
	if err := readMessage(conn, answer); err != nil {
		return nil, fmt.Errorf("read answer: %w", err)
	}
	switch {
	case answer.GetIssued() != nil, question.GetPreflight() && answer.GetPreflight() != nil:
		return answer, nil
	case answer.GetFinal():
		return nil, fmt.Errorf("%w: %s", errRefused, answer.GetRefusal())
	default:
		return nil, errors.New(answer.GetRefusal())
	}
}

// undoesRotation reports whether the token's authority, which the verified chain has, came before the one that signs, as far as the node knows.
// A thief may have its key. A token that is newer than the node's certificate is exempt: its cluster has lost the rotation.
func (e *enrollment) undoesRotation(chain []*x509.Certificate) bool {
	if e.held == nil || e.token.isNewerThan(e.held) {
		return false
	}
	offered := chain[indexOfAuthority(chain, e.token.authority)]
	signer := e.held.trust.Load().authorities[0]
	return offered.NotAfter.Before(signer.NotAfter) // see MakeSuccessor
}

// enrollingTLS accepts only a node whose certificate is signed by the authority with this hash.
func enrollingTLS(authority AuthorityHash) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		InsecureSkipVerify:     true, // VerifyConnection verifies, by the authority's hash
		NextProtos:             []string{ProtocolEnroll},
		SessionTicketsDisabled: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			chain := state.PeerCertificates
			at := indexOfAuthority(chain, authority)
			if at < 1 {
				return errStranger
			}
			roots := x509.NewCertPool()
			roots.AddCert(chain[at])
			if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}); err != nil {
				return fmt.Errorf("%w: %w", errStranger, err)
			}
			if _, err := CertifiedNode(chain[0]); err != nil {
				return fmt.Errorf("%w: %w", errStranger, err)
			}
			return nil
		},
	}
}

// Enrolls reports whether a node that issues certificates answers at an address, whatever its cluster.
func Enrolls(ctx context.Context, dial dialer, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, enrollsTimeout)
	defer cancel()
	tcp, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer tcp.Close()
	conn := tls.Client(tcp, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, NextProtos: []string{ProtocolEnroll}}) // nothing is sent
	return conn.HandshakeContext(ctx) == nil && conn.ConnectionState().NegotiatedProtocol == ProtocolEnroll
}

// writeMessage writes a message with its length in front.
func writeMessage(w io.Writer, m pb.Message) error {
	encoded, err := pb.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode message: %w", err)
	}
	if len(encoded) > maxEnrollBytes {
		return fmt.Errorf("message of %d bytes is longer than %d", len(encoded), maxEnrollBytes)
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(encoded))), encoded...))
	return err
}

// readMessage reads a message from writeMessage. It allocates memory for what arrives, not for
// the announced length.
func readMessage(r io.Reader, m pb.Message) error {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > maxEnrollBytes {
		return fmt.Errorf("message of %d bytes is longer than %d", size, maxEnrollBytes)
	}
	encoded, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err != nil {
		return err
	}
	if len(encoded) < int(size) {
		return io.ErrUnexpectedEOF
	}
	return pb.Unmarshal(encoded, m)
}
