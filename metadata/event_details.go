package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// addDetails adds to a change what only webhooks are told. That doubles its size, so a cluster without any does without.
func (c *commandTx) addDetails(what *proto.Change) error {
	if wanted, err := c.HasPrefix(webhookTable.bucket, nil); err != nil || !wanted || what.GetTagged() {
		return err
	}
	what.Request = c.command.GetClientRequest()
	if what.GetNewDigest() == "" || what.GetAction() == proto.ChangeAction_CHANGE_ACTION_BLOB_MOUNTED {
		return nil
	}
	var manifest proto.Manifest
	_, err := c.Record(bucketManifests, keyOf(what.GetRepository(), what.GetNewDigest()), &manifest)
	what.MediaType, what.Size = manifest.GetMediaType(), manifest.GetSize()
	return err
}

type clientRequestKey struct{}

// WithClientRequest names the request behind the changes made with the returned context.
func WithClientRequest(ctx context.Context, request *proto.ClientRequest) context.Context {
	return context.WithValue(ctx, clientRequestKey{}, request)
}

// ClientRequestOf returns what WithClientRequest has set, or nil.
func ClientRequestOf(ctx context.Context) *proto.ClientRequest {
	request, _ := ctx.Value(clientRequestKey{}).(*proto.ClientRequest)
	return request
}
