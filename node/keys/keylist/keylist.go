// Package keylist finds the keys and secrets that somebody would get with a node's disk.
package keylist

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/keys/registryca"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	rotateKeys        = "atoll cluster keys rotate"
	rotateNodeCA      = "atoll cluster ca rotate --wait"
	replaceRegistryCA = "atoll cluster ca registry --replace"
)

// Sources are the places that have keys.
type Sources struct {
	Store  *metadata.Store
	Config *settings.Config
	// Holdings returns the nodes' certificates.
	Holdings func() []identity.Holding
	// Issuer is nil unless registry.tls.issue is set.
	Issuer *registryca.Issuer
}

// List returns a page of the keys. Without a quorum, it has what this node last knew.
func (s Sources) List(ctx context.Context, page *api.Page) (none api.List[keys.Key], err error) {
	if err := s.Store.CatchUpForContent(ctx); err != nil {
		return none, err
	}
	signing, err := s.signingKeys()
	if err != nil {
		return none, fmt.Errorf("list the keys of redirects: %w", err)
	}
	registry, err := s.registryKeys()
	if err != nil {
		return none, fmt.Errorf("list the keys of the registry's certificate: %w", err)
	}
	all := slices.Concat(signing, registry, s.nodeKeys(), s.edgeKeys(), s.standbyTokens(), s.outboundSecrets(), secretFiles(s.Config))
	slices.SortFunc(all, func(a, b keys.Key) int { return strings.Compare(cursor(a), cursor(b)) })
	return api.PageOf(*page, all, cursor, func(key keys.Key) (keys.Key, error) { return key, nil })
}

func cursor(key keys.Key) string { return key.Kind + " " + key.Name + " " + key.Node }

// timeOf returns nil for a time that was not recorded.
func timeOf(unixMs int64) *time.Time {
	if unixMs <= 0 {
		return nil
	}
	return new(time.UnixMilli(unixMs).UTC())
}

func shortFingerprint(certificate []byte) string {
	return fmt.Sprintf("%.6x", identity.HashOfDER(certificate))
}

func (s Sources) signingKeys() (found []keys.Key, err error) {
	for _, key := range s.Store.TokenKeys() {
		found = append(found, keys.Key{Kind: "token", Name: fmt.Sprint(key.GetId()), Created: timeOf(key.GetCreatedUnixMs()), Replace: rotateKeys})
	}
	redirects, err := s.Store.SigningKeys()
	for _, key := range redirects {
		found = append(found, keys.Key{Kind: "redirect", Name: fmt.Sprint(key.GetId()), Created: timeOf(key.GetCreatedUnixMs()), Replace: rotateKeys})
	}
	return found, err
}

func (s Sources) nodeKeys() (found []keys.Key) {
	for _, ca := range s.Store.LocalAuthority().GetCertificates() {
		found = append(found, keys.Key{Kind: "node-ca", Name: shortFingerprint(ca.GetDer()), Created: timeOf(ca.GetCreatedUnixMs()), Replace: rotateNodeCA})
	}
	if len(found) == 0 { // The certificates are from files.
		return nil
	}
	for _, node := range s.Holdings() {
		found = append(found, keys.Key{Kind: "node", Node: node.Name, Created: timeOf(node.Issued.UnixMilli()), Replace: rotateNodeCA})
	}
	return found
}

func (s Sources) registryKeys() (found []keys.Key, err error) {
	record, err := s.Store.RegistryCertificate()
	if err != nil {
		return nil, err
	}
	if len(record.GetAccountKey()) > 0 {
		found = append(found, keys.Key{Kind: "acme-account", Created: timeOf(record.GetAccountCreatedUnixMs()), Replace: rotateKeys})
	}
	if chain := record.GetChain(); len(chain) > 0 {
		leaf, err := x509.ParseCertificate(chain[0])
		if err != nil {
			return nil, err
		}
		found = append(found, keys.Key{Kind: "acme-certificate", Name: shortFingerprint(leaf.Raw), Created: &leaf.NotBefore, Replace: rotateKeys})
	}
	if len(record.GetCa()) == 0 {
		return found, nil
	}
	ca, err := x509.ParseCertificate(record.GetCa())
	if err != nil {
		return nil, err
	}
	found = append(found, keys.Key{Kind: "registry-ca", Name: shortFingerprint(ca.Raw), Created: new(registryca.Created(ca)), Replace: replaceRegistryCA})
	if s.Issuer == nil {
		return found, nil
	}
	issued, err := s.Issuer.GetCertificate(nil)
	if err != nil {
		return nil, err
	}
	created := registryca.Created(issued.Leaf)
	return append(found, keys.Key{Kind: "registry-certificate", Node: s.Config.Name, Created: &created, Replace: replaceRegistryCA}), nil
}

func (s Sources) edgeKeys() (found []keys.Key) {
	for _, group := range s.Store.LocalEdgeGroups() {
		rotate := "atoll edge group rotate " + group.GetName()
		found = append(found, keys.Key{Kind: "edge-group", Name: group.GetName(), Created: timeOf(group.GetKeyCreatedUnixMs()), Replace: rotate})
		if len(group.GetRetiredKeys()) > 0 {
			found = append(found, keys.Key{Kind: "edge-group-retired", Name: group.GetName(), Replace: rotate + " --revoke"})
		}
	}
	return found
}

// standbyTokens are on the disks of every site that has followed with them.
func (s Sources) standbyTokens() (found []keys.Key) {
	for _, token := range s.Store.LocalStandbyTokens() {
		replace := "follow with a new 'atoll standby token', then run 'atoll standby remove " + token.GetName() + "'"
		found = append(found, keys.Key{Kind: "standby", Name: token.GetName(), Created: timeOf(token.GetCreatedUnixMs()), Replace: replace})
	}
	return found
}

// outboundSecrets are what the cluster shows to other servers. They were made elsewhere, so their age is not known.
func (s Sources) outboundSecrets() (found []keys.Key) {
	add := func(kind, name, flags string) {
		found = append(found, keys.Key{Kind: kind, Name: name, Replace: fmt.Sprintf("atoll %s change %s %s", kind, name, flags)})
	}
	for _, upstream := range s.Store.LocalUpstreams() {
		if upstream.GetPassword() != "" {
			add("upstream", upstream.GetName(), "--password-file FILE")
		}
	}
	for _, mirror := range s.Store.LocalMirrors() {
		if mirror.GetPassword() != "" {
			add("mirror", mirror.GetName(), "--password-file FILE")
		}
	}
	for _, issuer := range s.Store.LocalIssuers() {
		if issuer.GetToken() != "" {
			add("issuer", issuer.GetName(), "--token-file FILE")
		}
	}
	for _, hook := range s.Store.LocalWebhooks() {
		flags := "--url URL" // Many endpoints have their secret in it.
		if hook.GetSecret() != "" {
			flags += " --secret-file FILE"
		}
		if len(hook.GetHeaders()) > 0 {
			flags += " --header NAME=VALUE"
		}
		add("webhook", hook.GetName(), flags)
	}
	return found
}
