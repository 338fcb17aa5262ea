package identity

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// enrollTimeout bounds an enrolment on the server's side, including a wait for an election.
	enrollTimeout = 15 * time.Second
	// questionTimeout bounds the wait for the request.
	questionTimeout = 5 * time.Second
	// wrongBurst and wrongPerSecond limit how often a host may send a wrong secret. It can't be
	// guessed anyway; this limits the load.
	wrongBurst     = 10
	wrongPerSecond = 0.2
	// maxWrongHosts bounds the hosts that are remembered for wrong secrets.
	maxWrongHosts = 1024
)

// ErrRemoved ends a node that was removed by an operator or replaced by another one. Its id
// can never be used again.
var ErrRemoved = errors.New(removedWords + ": keep its data folder while the cluster lacks shards; " +
	"to join again as a new node that keeps them, start it with a new join token, or move all but shards out of the folder")

// removedWords begin that refusal in every release. An enrolment has no codes for errors.
const removedWords = "this node was removed from the cluster"

// Enroller issues first certificates to nodes with a join token.
type Enroller struct {
	// Settings returns the settings for a preflight, and Dial makes its calls back. Both are set before Serve.
	Settings func() map[string]string
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)

	store *metadata.Store
	// clusterID returns the id of this node's cluster; empty while it has none.
	clusterID func() string
	// lifetime is that of the certificates that this node signs.
	lifetime time.Duration
	log      zerolog.Logger

	mu sync.Mutex // guards wrong
	// wrong limits the requests of hosts that have sent wrong secrets.
	wrong map[netip.Addr]*rate.Limiter
}

// NewEnroller returns an Enroller that uses the authority and join tokens in the store.
func NewEnroller(store *metadata.Store, clusterID func() string, lifetime time.Duration, log zerolog.Logger) *Enroller {
	return &Enroller{store: store, clusterID: clusterID, lifetime: lifetime, log: log, wrong: make(map[netip.Addr]*rate.Limiter)}
}

// Serve answers one request from a host. It calls begin once it has read the request, and stops if that returns false.
func (e *Enroller) Serve(conn net.Conn, host netip.Addr, begin func() bool) {
	defer conn.Close()
	if !e.mayAsk(host) || conn.SetDeadline(time.Now().Add(questionTimeout)) != nil {
		return
	}
	request := &atoll.EnrollRequest{}
	if err := readMessage(conn, request); err != nil {
		e.log.Debug().Err(err).Stringer("host", host).Msg("no enrolment request on the connection")
		return
	}
	if !begin() || conn.SetDeadline(time.Now().Add(enrollTimeout)) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), enrollTimeout)
	defer cancel()
	answer := e.answer(ctx, host, request)
	if err := writeMessage(conn, answer); err != nil {
		e.log.Info().Err(err).Str("name", printable(request.GetNodeName())).Msg("could not send the certificate; the node will ask again")
	}
}

func (e *Enroller) answer(ctx context.Context, host netip.Addr, request *atoll.EnrollRequest) *atoll.EnrollResponse {
	answer, err := e.enroll(ctx, host, request)
	if answer.GetIssued() != nil {
		e.log.Info().Str("name", request.GetNodeName()).Str("id", request.GetNodeId()).Str("token", request.GetTokenId()).Stringer("host", host).Msg("node enrolled")
	}
	if err == nil {
		return answer
	}
	final, isFinal := errors.AsType[finalRefusal](err)
	e.log.Warn().Err(err).Str("token", printable(request.GetTokenId())).Stringer("host", host).Bool("final", isFinal).Msg("node not enrolled")
	if isFinal {
		return &atoll.EnrollResponse{Refusal: final.Error(), Final: true}
	}
	// Strangers must not learn internal errors.
	return &atoll.EnrollResponse{Refusal: "the cluster can't answer now, try again"}
}

// finalRefusal says why a node is refused for good.
type finalRefusal string

func (r finalRefusal) Error() string { return string(r) }

// enroll checks a request and issues the certificate, or answers a preflight. Without the secret a caller learns only that it is wrong.
func (e *Enroller) enroll(ctx context.Context, host netip.Addr, request *atoll.EnrollRequest) (*atoll.EnrollResponse, error) {
	sum := sha256.Sum256(request.GetSecret())
	known, err := e.store.KnowsJoinToken(ctx, request.GetTokenId(), sum[:])
	if err != nil {
		return nil, err
	}
	if !known {
		e.wasWrong(host)
		return nil, finalRefusal("the cluster does not know this join token: it was revoked, expired long ago, or belongs to another cluster: create a new one with 'atoll node token create'")
	}
	if request.GetPreflight() {
		preflight, err := e.preflight(ctx, request)
		return &atoll.EnrollResponse{Preflight: preflight}, err
	}
	node := Certified{Name: request.GetNodeName(), ID: request.GetNodeId()}
	if !IsNodeName(node.Name) || !isNodeID(node.ID) {
		return nil, finalRefusal(fmt.Sprintf("%q with the id %q is not a valid node", printable(node.Name), printable(node.ID)))
	}
	key, err := RequestedKey(request.GetSigningRequest())
	if err != nil {
		return nil, finalRefusal(err.Error())
	}
	if err := e.checkFolder(ctx, node, request.GetClusterId()); err != nil {
		return nil, err
	}
	encoded, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return nil, err
	}
	keySum := sha256.Sum256(encoded)
	err = e.store.RedeemJoinToken(ctx, request.GetTokenId(), sum[:], &atoll.JoinTokenUse{NodeId: node.ID, NodeName: node.Name, KeySha256: keySum[:]})
	switch {
	case errors.Is(err, metadata.ErrNodeRemoved):
		return nil, finalRefusal(ErrRemoved.Error())
	case errors.Is(err, metadata.ErrJoinToken), errors.Is(err, metadata.ErrNodeNameTaken), errors.Is(err, metadata.ErrInvalid):
		return nil, finalRefusal(err.Error() + ": create a new one with " + e.remedy(node))
	case err != nil:
		return nil, err
	}
	authority, err := ParseAuthority(e.store.LocalAuthority())
	if err != nil {
		return nil, err
	}
	issued, err := authority.Issue(node, min(e.lifetime, enrolledLifetime), key)
	return &atoll.EnrollResponse{Issued: issued}, err
}

// remedy returns the command that creates a suitable token for a node.
func (e *Enroller) remedy(node Certified) string {
	if slices.ContainsFunc(e.store.LocalNodes(), func(n *atoll.Node) bool { return n.Id == node.ID }) {
		return "'atoll node token create --member " + node.Name + "'"
	}
	return "'atoll node token create'"
}

// checkFolder refuses a node with another cluster's data, and one with this cluster's data that
// has no record here: the cluster has lost that, and the node must not act as if it had not. A
// known node with data from before a recovery does get a certificate: it needs one to learn of
// the recovery, and to rejoin.
func (e *Enroller) checkFolder(ctx context.Context, node Certified, folderOf string) error {
	own := e.clusterID()
	if folderOf == "" || own == "" {
		return nil
	}
	wasOwn := slices.ContainsFunc(e.store.Recoveries(), func(r *atoll.Recovery) bool { return r.FormerClusterId == folderOf })
	if folderOf != own && !wasOwn {
		return finalRefusal(fmt.Sprintf("the joining node's data belongs to cluster %s, this is cluster %s: check join, or give it another data folder to join as a new node", folderOf, own))
	}
	nodes, err := e.store.Nodes(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(nodes, func(n *atoll.Node) bool { return n.Id == node.ID }) {
		return finalRefusal(fmt.Sprintf("the cluster has no node with the id %s from the data folder: start node %s with another one to join as a new node, "+
			"and keep this one for 'atoll cluster refill --from'", node.ID, node.Name))
	}
	return nil
}

// mayAsk reports whether a host is below the limit for wrong secrets.
func (e *Enroller) mayAsk(host netip.Addr) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	limit := e.wrong[host]
	return limit == nil || limit.Tokens() >= 1
}

// wasWrong counts a wrong secret from a host.
func (e *Enroller) wasWrong(host netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.wrong[host] == nil {
		if len(e.wrong) >= maxWrongHosts {
			clear(e.wrong) // rather than refuse new hosts
		}
		e.wrong[host] = rate.NewLimiter(wrongPerSecond, wrongBurst)
	}
	e.wrong[host].Allow()
}

// printable truncates a stranger's text for the log.
func printable(text string) string {
	const limit = 64
	if len(text) > limit {
		return text[:limit] + "..."
	}
	return text
}
