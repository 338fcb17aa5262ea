package login

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/bcrypt"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Htpasswd is a file with users and bcrypt hashes, as "htpasswd -B" writes it. It may be changed while in use, and
// should be the same on all nodes.
type Htpasswd struct {
	*follow.Files
	file string
	// users are the hashes by name.
	users atomic.Pointer[map[string][]byte]
	// content is the content of the file in use.
	content []byte
}

// maxHtpasswdCost limits the work for one login, which doubles with each step.
const maxHtpasswdCost = 14

// OpenHtpasswd reads the file. It fails if the file cannot be read or has an invalid line. The result can be used even then: it has no
// users until it has followed a sound file.
func OpenHtpasswd(file string, logger zerolog.Logger) (*Htpasswd, error) {
	h := &Htpasswd{file: file}
	h.Files = follow.New("password file", logger, h.load, func(e *zerolog.Event) {
		e.Str("file", h.file).Int("users", len(*h.users.Load()))
	})
	h.users.Store(&map[string][]byte{})
	return h, h.Open()
}

func (h *Htpasswd) load() (changed bool, err error) {
	content, err := outside.Read(h.file, textfile.Read)
	if err != nil {
		return false, fmt.Errorf("read password file: %w", err)
	}
	if h.content != nil && bytes.Equal(content, h.content) {
		return false, nil
	}
	users, err := parseHtpasswd(content)
	if err != nil {
		return false, fmt.Errorf("use password file %s: %w", h.file, err)
	}
	h.content = content
	h.users.Store(&users)
	return true, nil
}

// parseHtpasswd parses lines of NAME:HASH. Like Apache it ignores what follows the hash. Errors never
// quote a hash.
func parseHtpasswd(content []byte) (map[string][]byte, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	users := make(map[string][]byte)
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = textfile.Trim(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, hash, found := strings.Cut(line, ":")
		name, hash = textfile.Trim(name), textfile.Trim(hash)
		if slices.ContainsFunc([]string{line, name, hash}, textfile.IsQuoted) {
			return nil, fmt.Errorf("line %d, or a part of it, %w", number, textfile.ErrQuoted)
		}
		if !found || name == "" || len(name) > MaxNameBytes {
			return nil, textfile.Explain(text, fmt.Errorf("line %d is not NAME:HASH", number))
		}
		if users[name] != nil {
			return nil, fmt.Errorf("line %d: duplicate user %q", number, name)
		}
		parsed, err := parseHash(hash)
		if err != nil {
			return nil, fmt.Errorf("line %d: the hash of user %q %w", number, name, err)
		}
		users[name] = parsed
	}
	return users, nil
}

// bcryptBytes is the length of a hash.
const bcryptBytes = 60

// parseHash parses a bcrypt hash.
func parseHash(text string) ([]byte, error) {
	text, _, _ = strings.Cut(text, ":")
	hash := []byte(text)
	cost, err := bcrypt.Cost(hash)
	switch {
	case strings.HasPrefix(text, "$$"):
		return nil, errors.New("has its dollar signs doubled, as only compose files need them: write $ for each $$")
	case err != nil:
		return nil, errors.New("is not bcrypt: create it with htpasswd -B, and escape its dollar signs in shells and compose files")
	case len(hash) > bcryptBytes && !strings.ContainsAny(text[bcryptBytes:bcryptBytes+1], " \t#"):
		return nil, errors.New("is followed by other text: give each user a line")
	case cost > maxHtpasswdCost:
		return nil, fmt.Errorf("has cost %d, more than %d", cost, maxHtpasswdCost)
	}
	return hash[:min(len(hash), bcryptBytes)], nil
}

// hash returns a user's hash; nil for an unknown user. h may be nil, without a file.
func (h *Htpasswd) hash(name string) []byte {
	if h == nil {
		return nil
	}
	return (*h.users.Load())[name]
}

// Hidden returns the users of the file that an account with this name hides, in order. h may be nil, without a file.
func (h *Htpasswd) Hidden(account string) (names []string) {
	if h == nil {
		return nil
	}
	for name := range *h.users.Load() {
		if folded, _ := policy.FoldName(name); folded == account {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// maxCost returns the highest bcrypt cost in the file; 0 without users.
func (h *Htpasswd) maxCost() (highest int) {
	if h == nil {
		return 0
	}
	for _, hash := range *h.users.Load() {
		cost, _ := bcrypt.Cost(hash) // validated by parseHtpasswd
		highest = max(highest, cost)
	}
	return highest
}

// generationOf derives a generation from a hash: it changes with the password.
func generationOf(hash []byte) uint64 {
	sum := sha256.Sum256(hash)
	return binary.BigEndian.Uint64(sum[:])
}

// Lists reports whether the file has a line for a name. h may be nil.
func (h *Htpasswd) Lists(name string) bool { return h.hash(name) != nil }

// Names returns the users of the file, in order. h may be nil.
func (h *Htpasswd) Names() []string {
	if h == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(*h.users.Load()))
}
