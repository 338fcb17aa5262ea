package sealing

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// exposedNotice is how long the cluster's status mentions exposed secrets. Some can't be replaced, such as most URLs of webhooks.
const exposedNotice = 30 * 24 * time.Hour

// Register adds the routes to the API.
func (s *Sealer) Register(g api.Group) {
	keys.GetSealing.Handle(g, func(ctx context.Context, _ *api.None) (keys.Sealing, error) {
		if err := s.Store.CatchUpForContent(ctx); err != nil {
			return keys.Sealing{}, err
		}
		return s.status()
	})
	keys.RotateSealKey.Handle(g, func(ctx context.Context, _ *api.None) (keys.Sealing, error) {
		if err := s.rotate(ctx); err != nil {
			return keys.Sealing{}, err
		}
		return s.status()
	})
}

// rotate names the last key of this node's file as the next one. If that is the current key, it calls a rotation off.
func (s *Sealer) rotate(ctx context.Context) error {
	refuse := func(message string) error {
		return &api.Error{Status: http.StatusConflict, Code: "no_new_seal_key", Message: message}
	}
	if err := s.Store.CatchUp(ctx); err != nil {
		return err
	}
	sealing := pb.CloneOf(s.Store.LocalSealing())
	if sealing == nil || s.File == nil {
		return refuse("the secrets are not sealed yet: set seal-key-file on all nodes (docs/seal.md#turn-it-on)")
	}
	s.File.Reload()
	newest := s.Store.SealKeys().Newest()
	switch {
	case s.File.Problem() != "":
		return refuse(s.File.Problem())
	case newest != sealing.GetKeyId():
		sealing.NextKeyId = newest
	case sealing.GetNextKeyId() != "":
		sealing.NextKeyId = ""
	default:
		return refuse("the last key in this node's seal-key-file is in use already: add one with 'atoll cluster seal keygen --add FILE'")
	}
	err := s.Store.PutSealing(ctx, sealing, nil)
	api.Record(ctx, "seal key", newest, err)
	return err
}

func (s *Sealer) status() (keys.Sealing, error) {
	secrets, err := s.Store.LocalSecrets() // They are read first, so that the revision covers them.
	sealing, members := s.Store.LocalSealing(), s.Peers.Members()
	status := keys.Sealing{
		Sealed: sealing != nil, Key: sealing.GetKeyId(), NextKey: s.nextKey(sealing), KeySince: api.OptionalTime(sealing.GetKeySinceUnixMs()),
	}
	if status.NextKey != "" {
		status.Waiting = s.obstacles(status.NextKey, members)
	}
	for _, member := range members {
		report, answers := s.reportOf(member)
		status.Nodes = append(status.Nodes, keys.SealNode{Name: member.GetName(), Answers: answers, Keys: report.GetKeyIds()})
		if status.NextKey == "" && report.GetDurableRevision() < sealing.GetRevision() {
			status.Waiting = append(status.Waiting, fmt.Sprintf("node %s has not confirmed that its disk has the last change", member.GetName()))
		}
	}
	s.judge(secrets, &status)
	certificate, certificateErr := s.Store.RegistryCertificate()
	if awaited := certificate.GetAwaitedCa(); awaited != nil {
		shown, _ := Describe(metadata.StoredSecret{Holder: awaited, KeyID: awaited.GetSealed().GetKeyId()})
		status.Lost = append(status.Lost, shown)
	}
	status.Settled = status.Sealed && status.NextKey == "" && len(status.Waiting) == 0
	return status, cmp.Or(err, certificateErr)
}

// judge adds the secrets that wait for the leader or for an operator.
func (s *Sealer) judge(secrets []metadata.StoredSecret, status *keys.Sealing) {
	if s.Store.SealKeys().IsLost(status.Key) {
		status.Waiting = append(status.Waiting, lostKey(status.Key))
		return
	}
	status.Waiting = append(status.Waiting, lacking(status)...)
	due := 0
	for _, secret := range secrets {
		shown, isOwn := Describe(secret)
		isOpen := secret.Holder.GetSealed() == nil
		switch {
		case isOpen && !status.Sealed:
		case secret.KeyID != status.Key && (isOpen || isOwn && s.Store.SealKeys().IsLost(secret.KeyID)):
			due++
		case !isOpen:
			status.Lost = append(status.Lost, shown)
		case secret.Exposed && !isPublic(secret.Holder):
			status.Exposed = append(status.Exposed, shown)
		}
	}
	status.Lost = slices.Compact(status.Lost)
	status.Exposed = slices.Compact(status.Exposed)
	if due > 0 {
		status.Waiting = append(status.Waiting, fmt.Sprintf("the leader has yet to seal %d of the records with the key", due))
	}
}

// isPublic is true for settings whose source of advisories can have no token.
func isPublic(holder seal.Holder) bool {
	settings, is := holder.(*proto.Settings)
	return is && seal.ShownSource(settings.GetAdvisoriesSource()) == settings.GetAdvisoriesSource()
}

func lostKey(id string) string {
	return fmt.Sprintf("the seal key %s is lost, so clients can't log in: once all nodes run, 'atoll cluster seal rotate' replaces it", id)
}

// Describe names a secret for operators, and says whether the cluster has made it.
func Describe(secret metadata.StoredSecret) (_ keys.SealedSecret, isOwn bool) {
	named := func(kind, name, replace string) keys.SealedSecret {
		return keys.SealedSecret{Kind: kind, Name: name, SealKey: secret.KeyID, Replace: "atoll " + strings.Replace(replace, "NAME", name, 1)}
	}
	switch holder := secret.Holder.(type) {
	case *proto.AuthorityCertificate:
		return named("node-ca", "", "cluster ca rotate --wait"), true
	case *proto.TokenKey:
		return named("token", "", "cluster keys rotate"), true
	case *proto.SigningKey:
		return named("redirect", "", "cluster keys rotate"), true
	case *proto.RegistryCertificate:
		if len(holder.GetCa()) == 0 {
			return named("acme-certificate", "", "cluster keys rotate"), true
		}
		return named("registry-ca", "", "cluster ca registry --replace"), true
	case *proto.EdgeGroup:
		return named("edge-group", holder.GetName(), "edge group rotate NAME --revoke"), true
	case *proto.Upstream:
		return named("upstream", holder.GetName(), "upstream change NAME --password-file FILE"), false
	case *proto.Mirror:
		return named("mirror", holder.GetName(), "mirror change NAME --password-file FILE"), false
	case *proto.Issuer:
		return named("issuer", holder.GetName(), "issuer change NAME --token-file FILE"), false
	case *proto.Webhook:
		return named("webhook", holder.GetName(), "webhook change NAME --url URL --secret-file FILE --header KEY=VALUE"), false
	case *proto.Settings:
		return named("setting", "advisories.source", "cluster settings set NAME URL"), false
	case *proto.SitePartner:
		return named("standby", holder.GetUrl(), "standby follow NAME --token-file FILE"), false
	}
	return named(string(pb.MessageName(secret.Holder).Name()), "", "cluster keys list"), false
}

// Problems returns the lines for the cluster's status.
func (s *Sealer) Problems(context.Context) (problems, notes []string, _ error) {
	status, err := s.status()
	if s.Store.SealKeys().IsLost(status.Key) {
		return []string{lostKey(status.Key)}, nil, err
	}
	if status.NextKey != "" && len(status.Waiting) > 0 {
		notes = append(notes, fmt.Sprintf("the seal key %s is not in use yet, since %s", status.NextKey, status.Waiting[0]))
	}
	if len(status.Lost) > 0 {
		notes = append(notes, fmt.Sprintf("secrets are missing or can't be opened, such as that of %s: "+
			"enter those again that 'atoll cluster seal status' lists", status.Lost[0]))
	}
	if len(status.Exposed) > 0 && time.Since(time.UnixMilli(s.Store.LocalSealing().GetSinceUnixMs())) < exposedNotice {
		notes = append(notes, "old copies of some secrets remain in the clear: replace those that 'atoll cluster seal status' lists")
	}
	return lacking(&status), notes, err
}

// lacking returns a line for each node that has the cluster's key only in its memory.
func lacking(status *keys.Sealing) (lines []string) {
	for _, node := range status.Nodes {
		if status.Sealed && node.Answers && !slices.Contains(node.Keys, status.Key) {
			lines = append(lines, fmt.Sprintf("node %s would not start again, since its seal-key-file lacks the key %s: put that back, "+
				"or get it from the node's memory with 'atoll cluster seal save FILE'", node.Name, status.Key))
		}
	}
	return lines
}
