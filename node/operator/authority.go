package operator

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/identity"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/operator/trail"
	atoll "github.com/atollregistry/atoll/proto"
)

// AuthorityStatus describes the cluster's certificate authority, as one node sees it.
type AuthorityStatus struct {
	// State is settled, spreading while the nodes learn to trust a new authority, or
	// renewing while they get certificates from it.
	State    string `json:"state"`
	Revision uint64 `json:"revision"`
	// Authorities are all trusted ones; the first signs.
	Authorities []AuthorityInfo `json:"authorities"`
	Nodes       []HoldingInfo   `json:"nodes"`
	// Waiting says what the next step of a rotation waits for.
	Waiting []string `json:"waiting,omitempty"`
}

// AuthorityInfo is one certificate of the authority.
type AuthorityInfo struct {
	// Fingerprint is the SHA-256 of the certificate, in hex.
	Fingerprint string    `json:"fingerprint"`
	Signs       bool      `json:"signs"`
	Created     time.Time `json:"created"`
	Expires     time.Time `json:"expires"`
}

// HoldingInfo describes one node's certificate as far as it is known.
type HoldingInfo struct {
	Node string `json:"node"`
	// Issuer is the fingerprint of the authority that signed it; empty if unknown.
	Issuer  string     `json:"issuer,omitempty"`
	Expires *time.Time `json:"expires,omitempty"`
	// Down says that the node is down, so that the rotation does not wait for it.
	Down bool `json:"down,omitempty"`
}

// RotateAuthority begins to replace the cluster's certificate authority. The leader completes it.
func (o *Operations) RotateAuthority(ctx context.Context) (*AuthorityStatus, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	fingerprint, err := o.rotateAuthority(ctx)
	o.RecordChange(ctx, "ca rotate", fingerprint, "", err)
	if err != nil {
		return nil, err
	}
	return o.Authority()
}

// rotateAuthority adds a new authority, which no node trusts yet, and returns its
// fingerprint.
func (o *Operations) rotateAuthority(ctx context.Context) (string, error) {
	if err := o.Store.CatchUp(ctx); err != nil {
		return "", err
	}
	record := o.Store.LocalAuthority()
	authority, err := identity.ParseAuthority(record)
	if errors.Is(err, identity.ErrNoAuthority) {
		return "", socket.Refusal(err.Error())
	}
	if err != nil {
		return "", err
	}
	if state := identity.RotationOf(record); state != identity.RotationSettled {
		return "", socket.Refusal(fmt.Sprintf("the certificate authority is already being rotated (%s): 'atoll cluster ca status' shows what it waits for", state))
	}
	made, err := authority.MakeSuccessor()
	if err != nil {
		return "", err
	}
	err = o.Store.PutAuthority(ctx, record.GetRevision(), []*atoll.AuthorityCertificate{record.GetCertificates()[0], made})
	if errors.Is(err, metadata.ErrChanged) {
		return "", socket.Refusal("somebody else has just begun to rotate the certificate authority: see 'atoll cluster ca status'")
	}
	if err != nil {
		return "", err
	}
	fingerprint := identity.HashOfDER(made.GetDer())
	return hex.EncodeToString(fingerprint[:]), trail.AfterChange(o.Store.CatchUp(ctx)) // so that the status shows the change
}

// Authority describes the cluster's certificate authority from this node's state. It needs no quorum.
func (o *Operations) Authority() (*AuthorityStatus, error) {
	record := o.Store.LocalAuthority()
	if record.GetRevision() == 0 {
		return nil, socket.Refusal(identity.ErrNoAuthority.Error())
	}
	nodes := o.Peers.Holdings()
	status := &AuthorityStatus{State: identity.RotationOf(record).String(), Revision: record.GetRevision()}
	_, status.Waiting = identity.NextAuthority(record, nodes)
	for i, recorded := range record.GetCertificates() {
		certificate, err := x509.ParseCertificate(recorded.GetDer())
		if err != nil {
			return nil, fmt.Errorf("parse the cluster's certificate authority: %w", err)
		}
		fingerprint := identity.HashOf(certificate)
		status.Authorities = append(status.Authorities, AuthorityInfo{
			Fingerprint: hex.EncodeToString(fingerprint[:]), Signs: i == 0,
			Created: time.UnixMilli(recorded.GetCreatedUnixMs()).UTC(), Expires: certificate.NotAfter,
		})
	}
	for _, node := range nodes {
		info := HoldingInfo{Node: node.Name, Down: node.Down, Issuer: hex.EncodeToString(node.Issuer)}
		if node.Known {
			info.Expires = &node.Expires
		}
		status.Nodes = append(status.Nodes, info)
	}
	return status, nil
}
