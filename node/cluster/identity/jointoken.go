package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"
)

// A join token is one string, in parts separated by dots:
//
//	atoll1      marks a join token
//	ID          names it in lists and logs; 8 letters and digits
//	SECRET      32 random bytes, base64url
//	AUTHORITY   SHA-256 of the authority's certificate, base64url: only its nodes get the secret.
//	            The hash is followed by 8 bytes with the Unix time of the token's creation,
//	            which releases up to 0.5.0 leave out and ignore
//	CHECK       CRC-32 of all before, base64url: tells a truncated or mistyped token from a
//	            wrong one
const joinTokenPrefix = "atoll1."

const (
	joinSecretBytes = 32
	joinTimeBytes   = 8
)

// Token is a join token. Secret: it prints only its id.
type Token struct {
	ID        string
	secret    []byte
	authority AuthorityHash
	// createdUnix is 0 if the token does not say it.
	createdUnix int64
}

// String names the token without revealing it.
func (t Token) String() string { return "join token " + t.ID }

// GoString is String, so that %#v reveals nothing either.
func (t Token) GoString() string { return t.String() }

// NewToken creates a token, which is not valid until the state has it.
func NewToken(authority AuthorityHash) Token { return NewTokenAt(authority, time.Now()) }

// NewTokenAt is NewToken with the cluster's time, in place of this machine's.
func NewTokenAt(authority AuthorityHash, now time.Time) Token {
	var id [5]byte
	_, _ = rand.Read(id[:]) // never fails: see its documentation
	t := Token{ID: strings.ToLower(base32.StdEncoding.EncodeToString(id[:])), secret: make([]byte, joinSecretBytes), authority: authority}
	_, _ = rand.Read(t.secret)
	t.createdUnix = now.Unix()
	return t
}

// Hash returns what the state stores of the secret. A fast hash is enough, since the secret is
// random.
func (t Token) Hash() []byte {
	sum := sha256.Sum256(t.secret)
	return sum[:]
}

// isNewerThan reports whether the token was created after a node's certificate, and so is no leftover.
func (t Token) isNewerThan(held *TLS) bool {
	return t.createdUnix > held.Begins().Add(certificateBackdate).Unix()
}

// Encode returns the token as a string. Secret.
func (t Token) Encode() string {
	authority := binary.BigEndian.AppendUint64(t.authority[:], uint64(t.createdUnix))
	text := joinTokenPrefix + t.ID + "." + base64.RawURLEncoding.EncodeToString(t.secret) + "." + base64.RawURLEncoding.EncodeToString(authority)
	return text + "." + tokenCheck(text)
}

func tokenCheck(text string) string {
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(text))))
}

// ParseToken decodes a token. Its errors don't quote it.
func ParseToken(text string) (Token, error) {
	text = strings.TrimSpace(text)
	if !strings.HasPrefix(text, joinTokenPrefix) {
		return Token{}, fmt.Errorf("not a join token: those begin with %s and come from 'atoll node token create'", joinTokenPrefix)
	}
	checked, check, _ := strings.CutLast(text, ".")
	parts := strings.Split(text, ".")
	if len(parts) != 5 || tokenCheck(checked) != check {
		return Token{}, errors.New("the join token is incomplete or mistyped: copy the whole line that 'atoll node token create' printed")
	}
	t := Token{ID: parts[1]}
	secret, err := base64.RawURLEncoding.DecodeString(parts[2])
	authority, authorityErr := base64.RawURLEncoding.DecodeString(parts[3])
	if err != nil || authorityErr != nil || len(secret) != joinSecretBytes || copy(t.authority[:], authority) != len(t.authority) {
		return Token{}, errors.New("the join token has an unknown form: use the release of atoll that created it")
	}
	t.secret = secret
	if created := authority[len(t.authority):]; len(created) >= joinTimeBytes {
		t.createdUnix = int64(binary.BigEndian.Uint64(created))
	}
	return t, nil
}
