package identity

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// maxCallBacks bounds the ports that one preflight tries, and callBackTimeout the time for each.
	maxCallBacks    = 2
	callBackTimeout = 3 * time.Second
)

// Preflight asks the member at an address about its cluster, and lets it connect to the addresses in callBack.
// It takes no use from the token.
func Preflight(ctx context.Context, dial dialer, address string, token Token, callBack ...string) (*atoll.Preflight, error) {
	asking := enrollment{token: token, dial: dial}
	answer, err := asking.exchange(ctx, address, &atoll.EnrollRequest{Preflight: true, CallBack: callBack})
	return answer.GetPreflight(), err
}

// preflight answers a machine that knows a token's secret. While that token admits it, it could learn all this by joining.
func (e *Enroller) preflight(ctx context.Context, request *atoll.EnrollRequest) (*atoll.Preflight, error) {
	if e.Settings == nil || e.Dial == nil {
		return nil, finalRefusal("this node does not check machines before they join: use 'atoll serve' with the token")
	}
	if len(request.GetCallBack()) > maxCallBacks {
		return nil, finalRefusal(fmt.Sprintf("a node checks at most %d ports of a new machine", maxCallBacks))
	}
	tokens, err := e.store.JoinTokens(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(tokens, func(token *atoll.JoinToken) bool { return admits(token, request) }) {
		return &atoll.Preflight{ClusterId: e.clusterID(), TokenEnded: true}, nil
	}
	answer := &atoll.Preflight{ClusterId: e.clusterID(), Settings: e.Settings(), Unreachable: map[string]string{}, SealKeyId: e.store.LocalSealing().GetKeyId()}
	for _, node := range e.store.LocalNodes() {
		if node.State != atoll.NodeState_NODE_STATE_REMOVED {
			answer.Nodes = append(answer.Nodes, node)
		}
	}
	record, err := e.store.RegistryCertificate()
	if err != nil {
		return nil, err
	}
	if ca, err := x509.ParseCertificate(record.GetCa()); err == nil {
		answer.RegistryDomains = ca.PermittedDNSDomains
	}
	e.log.Info().Str("token", request.GetTokenId()).Strs("ports", request.GetCallBack()).Msg("checking a machine that is about to join")
	for _, address := range request.GetCallBack() {
		if err := e.callBack(ctx, address); err != nil {
			answer.Unreachable[address] = err.Error()
		}
	}
	answer.NowUnixMs = time.Now().UnixMilli()
	return answer, nil
}

// admits reports whether a token is that of a request, and still valid.
func admits(token *atoll.JoinToken, request *atoll.EnrollRequest) bool {
	return token.Id == request.GetTokenId() && time.Now().UnixMilli() < token.ExpiresUnixMs && token.Uses > 0
}

func (e *Enroller) callBack(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, callBackTimeout)
	defer cancel()
	conn, err := e.Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
