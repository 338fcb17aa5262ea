package metadata

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"time"
	"uuid"
)

// An upload gets a record only with its first bytes, so that beginning one costs no command. Until then its id proves
// that it was begun. The id is a UUID of version 8 (RFC 9562, section 5.8):
//
//	bits
//	  48  time of the beginning, in Unix milliseconds
//	   4  version
//	  12  random
//	   2  variant
//	  38  random
//	  24  check: beginning of the SHA-256 of the 104 bits before, repository and owner
//
// The check keeps an id that was made up, or begun in another repository or by another owner, from being taken for an
// upload here. It is no secret: whoever may push to a repository may begin uploads there.
const (
	uploadTimeBytes  = 6
	uploadCheckBytes = 3
	uploadIDVersion  = 8
)

// newUploadID returns the id of an upload that the owner begins now.
func newUploadID(repository, owner string, now time.Time) string {
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:], uint64(now.UnixMilli())<<(64-8*uploadTimeBytes))
	_, _ = rand.Read(id[uploadTimeBytes:]) // never fails, by its documentation
	id[6] = uploadIDVersion<<4 | id[6]&0x0f
	id[8] = 0x80 | id[8]&0x3f
	check := uploadCheck(id, repository, owner)
	copy(id[len(id)-uploadCheckBytes:], check[:])
	return id.String()
}

// uploadBegun returns when the owner began this upload to the repository, in Unix milliseconds; ok is false if the id
// is not one of theirs.
func uploadBegun(id, repository, owner string) (unixMS int64, ok bool) {
	parsed, err := uuid.Parse(id)
	if err != nil || parsed.String() != id || parsed[6]>>4 != uploadIDVersion {
		return 0, false
	}
	if [uploadCheckBytes]byte(parsed[len(parsed)-uploadCheckBytes:]) != uploadCheck(parsed, repository, owner) {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(parsed[:]) >> (64 - 8*uploadTimeBytes)), true
}

func uploadCheck(id uuid.UUID, repository, owner string) (check [uploadCheckBytes]byte) {
	digest := sha256.New()
	digest.Write(id[:len(id)-uploadCheckBytes])
	digest.Write([]byte(repository + "\x00" + owner))
	copy(check[:], digest.Sum(nil))
	return check
}

// mayBegin reports whether an upload without a record can still get one: its id is the owner's, and younger than
// ageLimitMS milliseconds. An id from the future was made on a node whose clock is ahead, and counts as new.
func mayBegin(id, repository, owner string, nowUnixMS int64, ageLimitMS uint64) bool {
	begun, ok := uploadBegun(id, repository, owner)
	return ok && (begun > nowUnixMS || uint64(nowUnixMS-begun) < ageLimitMS)
}
