package identity

import (
	"encoding/json"
	"slices"

	"github.com/atollregistry/atoll/node/datafolder"
	atoll "github.com/atollregistry/atoll/proto"
)

// secrets returns the fields that are sealed, in their stored order.
func (c *savedIdentity) secrets() *[3]*string {
	return &[3]*string{&c.Key, &c.RequestedKey, &c.AuthorityKey}
}

// seal gives the credentials the form in which they are written.
func (c *savedIdentity) seal(folder *datafolder.Folder) error {
	if c.sealKey == "" {
		return nil
	}
	secrets, err := json.Marshal(c.secrets())
	if err != nil {
		return err
	}
	for _, secret := range c.secrets() {
		*secret = ""
	}
	c.Format = sealedFormat
	c.Sealed, err = folder.SealKeys.Seal(c.sealKey, "node "+folder.Identity.ID, secrets)
	return err
}

// open is the inverse of seal. If the seal key is lost, the node gets a certificate from the CA that all nodes have in their new key file.
func (c *savedIdentity) open(folder *datafolder.Folder) error {
	sealed := c.Sealed
	c.Format = credentialsFormat
	c.Sealed = nil
	c.sealKey = sealed.GetKeyId()
	if folder.SealKeys.IsLost(c.sealKey) {
		return c.replaceLost(folder)
	}
	secrets, err := folder.SealKeys.Open(sealed, "node "+folder.Identity.ID)
	if err != nil {
		return err
	}
	return json.Unmarshal(secrets, c.secrets())
}

func (c *savedIdentity) replaceLost(folder *datafolder.Folder) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	self := &atoll.Node{Id: folder.Identity.ID, Name: folder.Identity.Name}
	authority := &atoll.ClusterAuthority{Revision: max(1, c.Revision), Certificates: []*atoll.AuthorityCertificate{folder.SealKeys.Authority()}}
	issued, err := signOwn(self, authority, IssuedLifetime, key.Public())
	if err != nil {
		return err
	}
	return c.install(issued, key)
}

// isLost reports whether an authority is about to be replaced, because its seal key is lost.
func (k *Keyring) isLost(record *atoll.ClusterAuthority) bool {
	return slices.ContainsFunc(record.GetCertificates(), func(certificate *atoll.AuthorityCertificate) bool {
		return k.folder.SealKeys.IsLost(certificate.GetSealed().GetKeyId())
	})
}

// SealWith stores the node's keys under a seal key from now on, or in the clear if its id is empty.
func (k *Keyring) SealWith(id string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.saved.sealKey == id {
		return nil
	}
	next := k.saved
	next.sealKey = id
	return k.save(next)
}
