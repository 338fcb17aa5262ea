package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/datafolder"
)

// KeyringOpener gets a starting node's certificate from the cluster, unless it already has one.
type KeyringOpener struct {
	Folder *datafolder.Folder
	// Token returns the configured join token; nil if there is none.
	Token func() (*Token, error)
	// Authority is the cluster's CA, if the node has it from its former id. It then needs no token.
	Authority *Authority
	// Bootstrap allows the node to found a cluster.
	Bootstrap bool
	// Join are the members' cluster addresses, maybe including the node's own, Self.
	Join []string
	Self string
	Dial dialer
	// Accepted reports whether a member accepts this node's certificate.
	Accepted func(ctx context.Context, own *TLS) bool
	// Lifetime is that of the certificates that this node signs.
	Lifetime time.Duration
	Log      zerolog.Logger
}

// Open returns the node's credentials. A node without any founds its cluster, or requests a
// certificate with its join token, which may take until ctx ends.
func (o *KeyringOpener) Open(ctx context.Context) (*Keyring, error) {
	saved, err := readCredentials(o.Folder)
	if errors.Is(err, seal.ErrNoKey) && o.hasFailedToJoin() {
		o.Log.Warn().Err(err).Msg("an earlier attempt to join has used another seal key: asking for a new certificate")
		saved, err = newIdentity(o.Folder), nil
		saved.tentative = true
	}
	if err != nil {
		return nil, err
	}
	if saved.GivenUpIn != o.Folder.Identity.ClusterID { // A recovery has made the node's state that of the cluster, or has replaced it.
		saved.GivenUp = ""
	}
	if saved.Certificate == "" {
		saved, err = o.first(ctx, saved)
	} else {
		saved, err = o.later(ctx, saved)
	}
	if err != nil {
		return nil, err
	}
	return openKeyring(o.Folder, saved)
}

// hasFailedToJoin reports whether the node has never finished joining, and has what it takes to try again.
func (o *KeyringOpener) hasFailedToJoin() bool {
	token, _ := o.Token()
	return token != nil && o.Folder.Identity.ClusterID == "" && o.Folder.SealKeys != nil
}

// ErrNoCredentials says that a node has no certificate and no way to get one.
var ErrNoCredentials = errors.New("this node has no certificate yet, and no way to get one: set token to a join token (from 'atoll node token create' on a node of the cluster) and join to a node's address; " +
	"or set bootstrap to form a new cluster of one node; or set cluster.ca, cluster.cert and cluster.key, if the certificates come from 'atoll cluster certs'")

// first gets a certificate for a node that has none.
func (o *KeyringOpener) first(ctx context.Context, saved savedIdentity) (savedIdentity, error) {
	if o.Authority != nil {
		own, err := certifyFolder(o.Folder, o.Authority, o.Lifetime)
		if err != nil {
			return saved, err
		}
		return own, own.write(o.Folder)
	}
	token, err := o.Token()
	if err != nil {
		return saved, err
	}
	if token != nil {
		return o.enroll(ctx, saved, *token, nil)
	}
	if !o.Bootstrap {
		return saved, ErrNoCredentials
	}
	entries, err := os.ReadDir(filepath.Join(o.Folder.Path, datafolder.RaftDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return saved, fmt.Errorf("read data folder: %w", err)
	}
	if o.Folder.Identity.ClusterID != "" || len(entries) > 0 {
		return saved, fmt.Errorf("data folder %s has data but no certificate, and bootstrap needs an empty one: set cluster.ca, cluster.cert and cluster.key if the node used certificates from files, or else a join token", o.Folder.Path)
	}
	for _, address := range o.Join {
		if address != o.Self && Enrolls(ctx, o.Dial, address) {
			return saved, fmt.Errorf("bootstrap forms a new cluster, but a node of an existing one answers at %s, which join lists, and this node's data folder is empty: "+
				"to join that cluster set a join token ('atoll node token create' there); to form another one, remove that address from join", address)
		}
	}
	o.Log.Info().Msg("creating the certificate authority of a new cluster")
	return foundCluster(o.Folder, o.Lifetime)
}

// later is for a node that has a certificate. It only uses a join token if it was away for so long
// that the certificate has expired, or the authority was replaced.
func (o *KeyringOpener) later(ctx context.Context, saved savedIdentity) (savedIdentity, error) {
	token, err := o.Token()
	// A token's file may be removed or emptied after the join.
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, textfile.ErrNoSecret) {
		o.Log.Warn().Err(err).Msg("could not read the join token: starting with the certificate that this node has")
	}
	if err != nil || token == nil {
		return saved, nil
	}
	identity, err := saved.identity(o.Folder)
	if err != nil {
		return saved, err
	}
	certificate := identity.certificate.Load()
	expired := time.Now().After(certificate.Leaf.NotAfter)
	if !expired && issuedBy(certificate) == token.authority {
		return saved, nil
	}
	// A node that accepts the certificate may have missed the same rotation, so that rules out only a leftover token.
	if !expired && !token.isNewerThan(identity) && o.Accepted(ctx, identity) {
		return saved, nil
	}
	ctx, cancel := context.WithTimeout(ctx, enrollAgainTimeout)
	defer cancel()
	// The other nodes may all be down and wait for this one, so it starts without an answer.
	next, err := o.enroll(ctx, saved, *token, identity)
	if errors.Is(err, errRefused) && strings.Contains(err.Error(), removedWords) { // With its old certificate, nobody would tell it so.
		return saved, ErrRemoved
	}
	if err != nil {
		o.Log.Warn().Err(err).Msg("could not get a new certificate with the join token: keeping the old one")
		return saved, nil
	}
	return next, nil
}

// issuedBy returns the authority that signed a certificate issued by the cluster.
func issuedBy(certificate *tls.Certificate) (hash AuthorityHash) {
	if len(certificate.Certificate) > 1 {
		hash = HashOfDER(certificate.Certificate[1])
	}
	return hash
}

// enroll requests a certificate from the cluster, only once if the node can start without. The key is saved before the first
// request: a token for one node is valid for one key. held is nil if the node has no certificate yet.
func (o *KeyringOpener) enroll(ctx context.Context, saved savedIdentity, token Token, held *TLS) (savedIdentity, error) {
	if saved.RequestedKey == "" {
		key, err := newKey()
		if err != nil {
			return saved, err
		}
		encoded, err := keyPEM(key)
		if err != nil {
			return saved, err
		}
		saved.RequestedKey = string(encoded)
		if !saved.tentative {
			err = saved.write(o.Folder)
		}
		if err != nil {
			return saved, err
		}
	}
	key, err := parseKey([]byte(saved.RequestedKey))
	if err != nil {
		return saved, fmt.Errorf("read requested_key of %s: %w", credentialsFile, err)
	}
	e := &enrollment{
		token: token, addresses: o.Join, self: o.Self, clusterID: o.Folder.Identity.ClusterID, key: key, dial: o.Dial, log: o.Log, held: held,
		once: held != nil && !time.Now().After(held.Expires()),
		node: Certified{Name: o.Folder.Identity.Name, ID: o.Folder.Identity.ID},
	}
	issued, err := e.run(ctx)
	if err != nil {
		return saved, fmt.Errorf("join the cluster with %s: %w", token, err)
	}
	next := saved
	next.giveUpTrust(o.Folder.Identity.ClusterID)
	if err := next.install(issued, key); err != nil {
		return saved, err
	}
	next.RequestedKey = saved.RequestedKey // kept to ask again if the node fails to join in time
	identity, err := next.identity(o.Folder)
	if err != nil {
		return saved, fmt.Errorf("join the cluster with %s: %w", token, err)
	}
	if _, err := identity.verify(certificateChain(identity)); err != nil {
		return saved, fmt.Errorf("join the cluster with %s: the issued certificate is not valid: %w", token, err)
	}
	if err := next.write(o.Folder); err != nil {
		return saved, err
	}
	o.Log.Info().Stringer("token", token).Time("expires", identity.certificate.Load().Leaf.NotAfter).Msg("the cluster has issued this node's certificate")
	return next, nil
}
