package metadata

import (
	"cmp"
	"errors"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A blob counts for the scopes that have a claim on it. A repository claims a blob from its push until the last manifest
// that refers to it goes, or the link; a deleted manifest claims its blobs while history keeps it. The claims of a scope
// are adjacent, so a few seeks tell who has a blob, however many repositories share it.

// Kinds of claims.
const (
	liveClaim    = "l"
	historyClaim = "h"
)

// claimPath returns what all claims of a scope begin with, after their kind.
func claimPath(scope policy.Scope) string {
	switch {
	case scope == everything:
		return ""
	case scope.Tree:
		return scope.Name + "/"
	}
	return scope.Name + "/\x00"
}

// claimKey returns the key of a deleted manifest's claim or, without a manifest, of the repository's own.
func claimKey(blob, repository, manifest string) []byte {
	if manifest == "" {
		return keyOf(blob, liveClaim+repository+"/", "")
	}
	return keyOf(blob, historyClaim+repository+"/", manifest)
}

// claimLink adds or removes a repository's own claim.
func (c *commandTx) claimLink(repository, blob string, claimed bool) error {
	if c.level < historyLevel {
		return nil
	}
	_, err := c.setClaim(blob, repository, "", claimed)
	return err
}

// claimRenewed counts a blob that a client keeps from collection, unless history does. Otherwise HEADs could hold any
// number of bytes beside a quota.
func (c *commandTx) claimRenewed(repository, blob string) error {
	if c.level < historyLevel {
		return nil
	}
	if kept, err := c.HasPrefix(bucketBlobClaims, keyOf(blob, historyClaim+claimPath(policy.Scope{Name: repository}))); err != nil || kept {
		return err
	}
	return c.claimLink(repository, blob, true)
}

func (c *commandTx) claimOldLink(repository, blob string) error {
	if referenced, err := c.HasPrefix(bucketBlobReferences, keyOf(repository, blob, "")); err != nil || !referenced {
		return err
	}
	return c.claimLink(repository, blob, true)
}

// setClaim adds or removes a claim, and counts the difference.
func (c *commandTx) setClaim(blob, repository, manifest string, claimed bool) (changed bool, err error) {
	key := claimKey(blob, repository, manifest)
	if was, err := c.Has(bucketBlobClaims, key); err != nil || was == claimed {
		return false, err
	}
	var record proto.BlobRecord
	if err := c.MustRecord(bucketBlobs, keyOf(blob), &record); err != nil {
		return false, err
	}
	if err := c.countBlob(blob, repository, -int64(record.GetSize())); err != nil {
		return false, err
	}
	err = c.setMark(bucketBlobClaims, key, claimed)
	return true, errors.Join(err, c.countBlob(blob, repository, int64(record.GetSize())))
}

// countBlob adds size to each counter that has the blob now, of those that a claim in the repository can change.
func (c *commandTx) countBlob(blob, repository string, size int64) error {
	live, liveErr := c.claimsOf(blob, liveClaim)
	history, historyErr := c.claimsOf(blob, historyClaim)
	first := cmp.Or(live.first, history.first)
	if err := errors.Join(liveErr, historyErr); err != nil || first == "" {
		return err
	}
	for _, scope := range scopesOf(repository) {
		if live.anyIn(scope) {
			c.growScope(scope, growth{bytes: size})
		} else if history.anyIn(scope) {
			c.growScope(scope, growth{bytes: size, history: size})
		}
	}
	owner, _, _ := strings.Cut(first, "/\x00")
	for _, scope := range scopesOf(owner) {
		if !live.allIn(scope) || !history.allIn(scope) {
			break
		}
		c.growScope(scope, growth{own: size})
	}
	return errors.Join(live.err, history.err)
}

// claims are those of one kind on one blob.
type claims struct {
	view
	prefix []byte
	// first is the rest of the first key, or empty; several says that others follow.
	first   string
	several bool
	// err is the first error of anyIn and allIn.
	err error
}

func (v view) claimsOf(blob, kind string) (claims, error) {
	prefix := keyOf(blob, kind)
	first, several, err := v.Suffixes(bucketBlobClaims, span{Prefix: prefix}, 1)
	return claims{view: v, prefix: prefix, first: cmp.Or(first...), several: several}, err
}

// after returns the rest of the first key after a path, which first does not come after; empty if there is none.
func (c *claims) after(path string) string {
	if !c.several {
		return ""
	}
	next, _, err := c.Suffixes(bucketBlobClaims, span{Prefix: c.prefix, After: []byte(path)}, 1)
	c.err = cmp.Or(c.err, err)
	return cmp.Or(next...)
}

func (c *claims) anyIn(scope policy.Scope) bool {
	path := claimPath(scope)
	if c.first >= path {
		return c.first != "" && strings.HasPrefix(c.first, path)
	}
	return strings.HasPrefix(c.after(scope.Name+"/"), path)
}

func (c *claims) allIn(scope policy.Scope) bool {
	path := claimPath(scope)
	return c.first == "" || strings.HasPrefix(c.first, path) && c.after(path+"\xff") == ""
}
