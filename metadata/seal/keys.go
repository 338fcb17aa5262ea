// Package seal encrypts secrets with keys that lie outside the data folders. DESIGN.md has the design.
package seal

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/atollregistry/atoll/proto"
)

// keyBytes is the size of seal keys and of data keys.
const keyBytes = 32

// ErrNoKey says that something needs a key which this node does not have.
var ErrNoKey = errors.New("this node lacks the seal key")

// Keys are a node's seal keys. Nil has none. Safe for concurrent use.
type Keys struct {
	file atomic.Pointer[keyFile]
	// known has every key that was ever loaded, by its id, so that a wrong file does not stop a node that runs.
	known sync.Map
}

// Load takes the keys of a file's text. Its errors quote none of that.
func (k *Keys) Load(text string) error {
	file, err := parseFile(text)
	if err != nil {
		return err
	}
	for _, key := range file.keys {
		k.known.Store(idOf(key), key)
	}
	k.file.Store(file)
	return nil
}

func (k *Keys) lastFile() *keyFile {
	if k == nil || k.file.Load() == nil {
		return &keyFile{}
	}
	return k.file.Load()
}

// IDs returns those of the keys in the last file, in its order.
func (k *Keys) IDs() (ids []string) {
	for _, key := range k.lastFile().keys {
		ids = append(ids, idOf(key))
	}
	return ids
}

// Newest returns the last of IDs; empty for none.
func (k *Keys) Newest() string {
	if ids := k.IDs(); len(ids) > 0 {
		return ids[len(ids)-1]
	}
	return ""
}

func (k *Keys) key(id string) ([]byte, error) {
	if k != nil {
		if key, found := k.known.Load(id); found {
			return key.([]byte), nil
		}
	}
	return nil, fmt.Errorf("%w %s: set seal-key-file to a file that has it, or, before you stop any other node, see docs/seal.md#if-the-key-is-lost", ErrNoKey, id)
}

// IsLost reports whether the node lacks a key, and its file says that nobody has it any more.
func (k *Keys) IsLost(id string) bool {
	_, err := k.key(id)
	return err != nil && slices.Contains(k.lastFile().lost, id)
}

// Require fails with ErrNoKey if the node lacks a key that is not given up as lost. An empty id requires nothing.
func (k *Keys) Require(id string) error {
	if id == "" || k.IsLost(id) {
		return nil
	}
	_, err := k.key(id)
	return err
}

// RequireAll is Require for several keys.
func (k *Keys) RequireAll(ids []string) (err error) {
	for _, id := range ids {
		err = cmp.Or(err, k.Require(id))
	}
	return err
}

// Lines returns the text of a file with every key that was ever loaded. The one with the id newest comes last.
func (k *Keys) Lines(newest string) (string, error) {
	last, err := k.key(newest)
	if err != nil {
		return "", err
	}
	var others []string
	for id, key := range k.known.Range {
		if id != newest {
			others = append(others, lineOf(key.([]byte)))
		}
	}
	slices.Sort(others)
	return strings.Join(others, "") + lineOf(last), nil
}

// Authority returns the nodes' CA that takes the place of one whose key is lost. Callers must not change it.
func (k *Keys) Authority() *proto.AuthorityCertificate { return k.lastFile().authority }

// Seal encrypts content with a new data key, and wraps that. The result opens only for the same owner. Error: ErrNoKey.
func (k *Keys) Seal(id, owner string, content []byte) (*proto.Sealed, error) {
	key, err := k.key(id)
	if err != nil {
		return nil, err
	}
	dataKey := newKey()
	return &proto.Sealed{
		KeyId:   id,
		DataKey: gcm(key).Seal(nil, nil, dataKey, nil),
		Content: gcm(dataKey).Seal(nil, nil, content, []byte(owner)),
	}, nil
}

// Open is the inverse of Seal.
func (k *Keys) Open(sealed *proto.Sealed, owner string) ([]byte, error) {
	key, err := k.key(sealed.GetKeyId())
	if err != nil {
		return nil, err
	}
	dataKey, err := gcm(key).Open(nil, nil, sealed.GetDataKey(), nil)
	if err != nil || len(dataKey) != keyBytes {
		return nil, errDamaged
	}
	content, err := gcm(dataKey).Open(nil, nil, sealed.GetContent(), []byte(owner))
	if err != nil {
		return nil, errDamaged
	}
	return content, nil
}

var errDamaged = errors.New("its sealed part is damaged, or belongs to something else")

func newKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // It never fails.
	return key
}

func gcm(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key) // Neither fails for a key of keyBytes.
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}
