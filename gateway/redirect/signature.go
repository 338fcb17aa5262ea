package redirect

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A signed URL allows its bearer to read one blob of one repository until it expires, at any node: GET and HEAD, whole
// or in part. The signature is an HMAC-SHA256 over these, with one of the cluster's keys. Credentials, which some
// clients send along, are ignored.

// Parameters of a signed URL.
const (
	ParamExpires   = "atoll-expires" // Unix seconds
	ParamKey       = "atoll-key"     // id of the key
	ParamSignature = "atoll-signature"
)

// SigningKeys are the cluster's keys for signed URLs.
type SigningKeys interface {
	// SigningKeys returns the keys known to this node, newest first.
	SigningKeys() ([]*proto.SigningKey, error)
	// CatchUpForContent returns once this node knows every key added or ended before the call. Without a quorum it
	// does not fail, but calls metadata.NoteStale.
	CatchUpForContent(ctx context.Context) error
}

// SignBlob returns the query of a URL at which a blob can be read until expires.
func SignBlob(key *proto.SigningKey, repository, digest string, expires time.Time) string {
	unix := expires.Unix()
	return url.Values{
		ParamExpires:   {strconv.FormatInt(unix, 10)},
		ParamKey:       {strconv.FormatUint(uint64(key.GetId()), 10)},
		ParamSignature: {hex.EncodeToString(blobSignature(key.GetSecret(), repository, digest, unix))},
	}.Encode()
}

// blobSignature computes the signature. Each part is prefixed with its length, so that different parts never give the
// same bytes.
func blobSignature(secret []byte, repository, digest string, expiresUnix int64) []byte {
	mac := hmac.New(sha256.New, secret)
	for _, part := range []string{"atoll read blob v1", repository, digest} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write([]byte(part))
	}
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(expiresUnix)))
	return mac.Sum(nil)
}

// IsSigned reports whether a request has a signature.
func IsSigned(query url.Values) bool { return query.Has(ParamSignature) }

// CheckSignature fails with ErrSignature unless the signature allows reading the blob now. It uses the cluster's
// current keys: an ended key is valid on no node. Under a barrier that costs nothing extra, since the look-up of the
// blob catches up as well.
func CheckSignature(ctx context.Context, source SigningKeys, p Pull, now time.Time) error {
	id, errID := strconv.ParseUint(p.Query.Get(ParamKey), 10, 32)
	expires, errExpires := strconv.ParseInt(p.Query.Get(ParamExpires), 10, 64)
	signature, errHex := hex.DecodeString(p.Query.Get(ParamSignature))
	if errID != nil || errExpires != nil || errHex != nil {
		return refusal.New(refusal.ErrSignature, "malformed URL signature: use the URL unchanged", nil)
	}
	if now.Unix() >= expires {
		return refusal.New(refusal.ErrSignature, "the URL has expired: request the blob from the registry again", nil)
	}
	watched, stale := metadata.WatchStale(ctx)
	if err := source.CatchUpForContent(watched); err != nil {
		return fmt.Errorf("look for signing key %d: %w", id, err)
	}
	key, err := signingKey(source, uint32(id))
	if err == nil && key == nil && stale.Happened() {
		err = metadata.ErrUnavailable // the key may be a new one
	}
	if err != nil {
		return fmt.Errorf("look for signing key %d: %w", id, err)
	}
	if key == nil || !hmac.Equal(signature, blobSignature(key.GetSecret(), p.Repository, p.Digest, expires)) {
		return refusal.New(refusal.ErrSignature, "the URL signature is not valid for this blob: request the blob from the registry again", nil)
	}
	return nil
}

// signingKey returns a key known to this node, or nil.
func signingKey(source SigningKeys, id uint32) (*proto.SigningKey, error) {
	keys, err := source.SigningKeys()
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(keys, func(key *proto.SigningKey) bool { return key.GetId() == id }); i >= 0 {
		return keys[i], nil
	}
	return nil, nil
}
