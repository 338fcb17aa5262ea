package standby

import (
	"bufio"
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Partners use these paths of the registry port.
const (
	pathPrefix  = "/standby/"
	pathAsk     = pathPrefix + "v1/ask"
	pathRescued = pathPrefix + "v1/rescued/"
	pathWanted  = pathPrefix + "v1/wanted/"
	pathBlobs   = pathPrefix + "v1/blobs/"
)

const (
	messageType = "application/x-protobuf"
	// maxMessageBytes has room for all rules of a large cluster, which arrive together.
	maxMessageBytes = 256 << 20
	maxErrorBytes   = 4 << 10
	// askTimeout bounds a request without records.
	askTimeout = 10 * time.Second
)

// partner is a client of another cluster.
type partner struct {
	*proto.SitePartner
	// trusted has the CAs with which client was made.
	trusted string
	client  atomic.Pointer[http.Client]
}

func (p *partner) close() { p.client.Load().CloseIdleConnections() }

// checkURL refuses a URL over which others could read the cluster's secrets.
func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || strings.ContainsAny(text, "?#") {
		return api.Invalid("the URL of a site is not valid: give one like https://main.example.net, without a login or a path")
	}
	isLocal := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	if u.Scheme != "https" && (u.Scheme != "http" || !isLocal) {
		return api.Invalid("%s has no TLS, and a standby gets password hashes and keys: give an https URL", text)
	}
	return nil
}

// withOwnCA adds the registry's own CA, which the sites share.
func (s *Site) withOwnCA(ca string) (string, error) {
	record, err := s.Store.RegistryCertificate()
	own := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: record.GetCa()}))
	if len(record.GetCa()) == 0 || strings.Contains(ca, own) {
		return ca, err
	}
	return ca + "\n" + own, err
}

func (s *Site) connect(to *proto.SitePartner) (*partner, error) {
	if err := checkURL(to.GetUrl()); err != nil {
		return nil, err
	}
	p := &partner{SitePartner: to}
	return p, s.renewTrust(p)
}

// renewTrust gives a partner a new client if the registry's CA was replaced.
func (s *Site) renewTrust(p *partner) error {
	ca, err := s.withOwnCA(p.GetCa())
	if err != nil || ca == p.trusted && p.client.Load() != nil {
		return err
	}
	client, err := s.Connect(p.GetUrl(), ca)
	if err != nil {
		return api.Invalid("%s: %v", p.GetUrl(), err)
	}
	p.trusted = ca
	if old := p.client.Swap(client); old != nil {
		old.CloseIdleConnections()
	}
	return nil
}

// askOnce sends one request on a connection of its own.
func (s *Site) askOnce(ctx context.Context, to *proto.SitePartner, request *proto.SiteRequest) (*proto.SiteAnswer, error) {
	p, err := s.connect(to)
	if err != nil {
		return nil, err
	}
	defer p.close()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return p.ask(ctx, request)
}

func (p *partner) ask(ctx context.Context, request *proto.SiteRequest) (*proto.SiteAnswer, error) {
	request.To = p.GetCluster()
	var encoded bytes.Buffer
	if _, err := protodelim.MarshalTo(&encoded, request); err != nil {
		return nil, err
	}
	body, err := p.send(ctx, http.MethodPost, pathAsk, &encoded)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	answer := &proto.SiteAnswer{}
	if err := readMessage(body, answer); err != nil {
		return nil, p.failure("its answer is broken: %v", err)
	}
	return answer, nil
}

func (p *partner) push(ctx context.Context, repository, digest string, content io.ReadCloser) error {
	body, err := p.send(ctx, http.MethodPut, pathRescued+digest+"/"+repository, content)
	if err != nil {
		return err
	}
	return body.Close()
}

func (p *partner) send(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, p.GetUrl()+path, body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+p.GetToken())
	request.Header.Set("Content-Type", messageType)
	response, err := p.client.Load().Do(request)
	if err != nil {
		return nil, p.failure("%s", outbound.Explain(err))
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer p.close() // Its balancer may give the next connection a node that works.
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes)) // Without it, the status has to do.
	said := api.ReadError(text)
	switch {
	case response.StatusCode == http.StatusRequestEntityTooLarge:
		return nil, refused("%s: its balancer refuses so large a request: lift that limit for %s", p.GetUrl(), pathPrefix)
	case said == nil:
		return nil, p.failure("it answered %s: check that it is an atoll cluster of level 4, and that its balancer passes %s on", response.Status, pathPrefix)
	case said.Code == codeRefused:
		return nil, refused("%s: %s", p.GetUrl(), said.Message)
	}
	return nil, p.failure("%s", said.Message)
}

func (p *partner) failure(format string, args ...any) error {
	return &api.Error{Status: http.StatusBadGateway, Code: "site_unreachable", Message: p.GetUrl() + ": " + fmt.Sprintf(format, args...)}
}

// A message has its length in front, since a truncated one would still decode, and a missing record means a deletion.
func readMessage(from io.Reader, into pb.Message) error {
	return protodelim.UnmarshalOptions{MaxSize: maxMessageBytes}.UnmarshalFrom(bufio.NewReader(from), into)
}

// ForwardUse has the primary count the pulls and logins of this node.
func (s *Site) ForwardUse(ctx context.Context, use *proto.SiteUse) error {
	site := s.Store.LocalSite()
	if _, err := s.askOnce(ctx, site.GetPartner(), &proto.SiteRequest{From: s.greeting(site), Use: use}); err != nil {
		return fmt.Errorf("%w: tell the primary: %w", metadata.ErrOutcomeUnknown, err)
	}
	return nil
}
