package operator

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// RotateAuthority begins to replace the cluster's certificate authority. The leader completes it.
func (o *Operations) RotateAuthority(ctx context.Context) (*cluster.AuthorityStatus, error) {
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
func (o *Operations) Authority() (*cluster.AuthorityStatus, error) {
	record := o.Store.LocalAuthority()
	if record.GetRevision() == 0 {
		return nil, socket.Refusal(identity.ErrNoAuthority.Error())
	}
	nodes := o.Peers.Holdings()
	status := &cluster.AuthorityStatus{State: identity.RotationOf(record).String(), Revision: record.GetRevision()}
	_, status.Waiting = identity.NextAuthority(record, nodes)
	for i, recorded := range record.GetCertificates() {
		certificate, err := x509.ParseCertificate(recorded.GetDer())
		if err != nil {
			return nil, fmt.Errorf("parse the cluster's certificate authority: %w", err)
		}
		fingerprint := identity.HashOf(certificate)
		status.Authorities = append(status.Authorities, cluster.AuthorityInfo{
			Fingerprint: hex.EncodeToString(fingerprint[:]), Signs: i == 0,
			Created: time.UnixMilli(recorded.GetCreatedUnixMs()).UTC(), Expires: certificate.NotAfter,
		})
	}
	for _, node := range nodes {
		info := cluster.HoldingInfo{Node: node.Name, Down: node.Down, Issuer: hex.EncodeToString(node.Issuer)}
		if node.Known {
			info.Expires = &node.Expires
		}
		status.Nodes = append(status.Nodes, info)
	}
	return status, nil
}
