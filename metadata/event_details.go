package metadata

import "github.com/atollregistry/atoll/proto"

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
