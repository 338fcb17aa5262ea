package seal

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// Each line of a key file is empty, a comment, or one of these words with ids and a secret in Base64.
const (
	keyWord  = "atoll-seal-key"
	lostWord = "atoll-lost-keys"
)

var idForm = regexp.MustCompile(`^[0-9a-f]{12}$`)

type keyFile struct {
	keys      [][]byte
	lost      []string
	authority *proto.AuthorityCertificate
}

// idOf names a key in public. In the file, it is also the key's checksum.
func idOf(key []byte) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(append([]byte(keyWord), key...)))
}

// NewKeyLine returns the line of a new key.
func NewKeyLine() (id, line string) {
	key := newKey()
	return idOf(key), lineOf(key)
}

func lineOf(key []byte) string {
	return fmt.Sprintln(keyWord, idOf(key), base64.StdEncoding.EncodeToString(key))
}

// LostLine returns the line that gives keys up, and brings the CA by which the nodes trust each other again.
func LostLine(ids []string, authority *proto.AuthorityCertificate) (string, error) {
	for _, id := range ids {
		if !idForm.MatchString(id) {
			return "", errors.New("the id of a seal key has 12 hexadecimal digits: copy it from the error of a node that does not start")
		}
	}
	encoded, err := pb.Marshal(authority)
	return fmt.Sprintln(lostWord, strings.Join(ids, ","), base64.StdEncoding.EncodeToString(encoded)), err
}

func parseFile(text string) (*keyFile, error) {
	file := &keyFile{}
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if len(words) > 0 && !strings.HasPrefix(words[0], "#") && !file.add(words) {
			return nil, fmt.Errorf("line %d is damaged, or is not from 'atoll cluster seal keygen': copy the file again", i+1)
		}
	}
	if len(file.keys) == 0 {
		return nil, errors.New("it has no key: copy the file of another node, or make the first with 'atoll cluster seal keygen'")
	}
	return file, nil
}

// add reports whether a line is sound.
func (f *keyFile) add(words []string) bool {
	secret, err := base64.StdEncoding.DecodeString(words[len(words)-1])
	switch {
	case err != nil || len(words) != 3:
		return false
	case words[0] == lostWord:
		f.lost = append(f.lost, strings.Split(words[1], ",")...)
		f.authority = &proto.AuthorityCertificate{}
		return pb.Unmarshal(secret, f.authority) == nil && len(f.authority.GetKey()) > 0
	}
	f.keys = append(f.keys, secret)
	return words[0] == keyWord && len(secret) == keyBytes && words[1] == idOf(secret)
}
