package place

import (
	"bytes"
	"context"
	"crypto/fips140"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// Each file of an encrypted place is an age file for one X25519 identity. Its public key is written nowhere, and age's files do
// not reveal it. So a file that decrypts was written by somebody who has the key file, and its header says in which role.

const (
	// markFile is the first file of an encrypted place. It tells a wrong key before anything else is there.
	markFile = "encrypted.age"
	markText = "This is an encrypted backup of an atoll cluster.\n"
	ageMagic = "age-encryption.org/"
	// An age file has its content in chunks of chunkBytes, each with a tag (https://age-encryption.org/v1, "Payload").
	chunkBytes, tagBytes = 64 << 10, 16
	// namesInfo derives the key for names from the identity. Changing it would lose the blobs of all backups.
	namesInfo = "atoll backup file names 1"
)

// Errors about the key.
var (
	errNoKey    = errors.New("the backup is encrypted: give its key with --key-file, or as backup.key-file for the schedule")
	errPlain    = errors.New("a key is given, but the backup there is not encrypted: leave the key out to read it, and start encrypted backups in a new, empty place")
	errWrongKey = errors.New("the key is not the one that the backup was encrypted with: give that key; backups with a new key start in a new, empty place")
)

type key struct {
	identity *age.X25519Identity
	names    []byte
	// headerBytes is what a file has before its first chunk.
	headerBytes int64
}

// ErrUnapproved refuses keys under GODEBUG=fips140=only.
var ErrUnapproved = errors.New("FIPS 140-3 does not approve the encryption of backups: " +
	"let the storage encrypt new ones, and read old ones without GODEBUG=fips140=only (docs/fips.md)")

// NewKey writes a new key to a file that does not exist yet.
func NewKey(path string) error {
	if fips140.Enforced() {
		return ErrUnapproved
	}
	// Backups must open without atoll, and the age of today's distributions does not know the hybrid keys.
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // See above.
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists, and may be the only key of some backups: name a new file", path)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "# The secret key of atoll's backups. Without it they can't be restored.\n%s\n", identity)
	if err := errors.Join(err, file.Sync(), file.Close(), durable.SyncFolder(filepath.Dir(path))); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// readKey reads a file of NewKey or age-keygen. Its errors quote nothing of it.
func readKey(path string) (*key, error) {
	if fips140.Enforced() {
		return nil, ErrUnapproved
	}
	text, err := textfile.ReadText(path)
	if err != nil {
		return nil, fmt.Errorf("read the key file: %w", err)
	}
	var lines []string
	for line := range strings.Lines(text) {
		line = textfile.Trim(line)
		if textfile.IsQuoted(line) {
			return nil, fmt.Errorf("the key in %s %w", path, textfile.ErrQuoted)
		}
		if line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	if len(lines) == 1 && strings.HasPrefix(lines[0], "age1") {
		return nil, fmt.Errorf("%s has a public key, and backups need the secret one, which begins with AGE-SECRET-KEY-1", path)
	}
	if len(lines) > 1 && strings.HasPrefix(lines[0], "AGE-SECRET-KEY-") && strings.HasPrefix(lines[1], "AGE-SECRET-KEY-") {
		return nil, fmt.Errorf("%s has several keys, and a backup has one: give a file with one line that begins with AGE-SECRET-KEY-1", path)
	}
	k := &key{}
	if k.identity, err = age.ParseX25519Identity(strings.Join(lines, "\n")); err != nil {
		const form = "it must have one line that begins with AGE-SECRET-KEY-1, as 'atoll backup keygen' writes it"
		return nil, textfile.Explain(text, fmt.Errorf("%s has no key, or a damaged one: %s", path, form))
	}
	if k.names, err = hkdf.Key(sha256.New, []byte(k.identity.String()), nil, namesInfo, sha256.Size); err != nil {
		return nil, err
	}
	empty, _, err := k.encrypt(markFile, strings.NewReader(""), 0)
	if err != nil {
		return nil, err
	}
	size, err := io.Copy(io.Discard, empty)
	k.headerBytes = size - tagBytes
	return k, err
}

// hide returns a keyed hash.
func (k *key) hide(digest string) string {
	mac := hmac.New(sha256.New, k.names)
	mac.Write([]byte(digest))
	return hex.EncodeToString(mac.Sum(nil))
}

func (k *key) encrypt(name string, content io.Reader, size int64) (encrypted io.Reader, encryptedSize int64, err error) {
	encrypted, err = age.EncryptReader(content, k.identity.Recipient(), roleOf(name))
	return encrypted, k.headerBytes + size + tagBytes*max(1, (size+chunkBytes-1)/chunkBytes), err
}

// plainSize undoes what encrypt does to a size.
func (k *key) plainSize(size int64) int64 {
	size -= k.headerBytes
	return max(0, size-tagBytes*((size+chunkBytes+tagBytes-1)/(chunkBytes+tagBytes)))
}

func (k *key) decrypt(name string, encrypted io.ReadCloser, size int64) (io.ReadCloser, int64, error) {
	content, err := age.Decrypt(encrypted, identityFor{k.identity, roleOf(name)})
	if err != nil {
		encrypted.Close()
		if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
			err = errWrongKey
		}
		return nil, 0, fmt.Errorf("decrypt %s: %w", name, err)
	}
	return struct {
		io.Reader
		io.Closer
	}{content, encrypted}, k.plainSize(size), nil
}

// HasKey reports whether the place encrypts its files.
func (p *Place) HasKey() bool { return p.key != nil }

// IsEncrypted reports whether a file that begins so is an encrypted one.
func IsEncrypted(head []byte) bool { return bytes.HasPrefix(head, []byte(ageMagic)) }

// CheckKeyOf fails if a file is encrypted and the place has no key or another one, or if it is plain and the place has a key.
// Error: fs.ErrNotExist.
func (p *Place) CheckKeyOf(ctx context.Context, name string) error {
	content, _, err := p.store.open(ctx, name)
	if err != nil {
		return err
	}
	defer content.Close()
	head, err := io.ReadAll(io.LimitReader(content, int64(len(ageMagic))))
	switch encrypted := IsEncrypted(head); {
	case err != nil || !encrypted && p.key == nil:
		return err
	case p.key == nil:
		return errNoKey
	case !encrypted:
		return errPlain
	}
	_, _, err = p.key.decrypt(name, io.NopCloser(io.MultiReader(bytes.NewReader(head), content)), 0)
	if errors.Is(err, errWrongKey) {
		return errWrongKey
	}
	return err
}

// CheckKey is CheckKeyOf for the whole place, which may be empty. other is a file that stands in if the mark is lost or damaged.
func (p *Place) CheckKey(ctx context.Context, other string) error {
	markErr := p.CheckKeyOf(ctx, markFile)
	if markErr == nil && p.key == nil {
		return errNoKey // The mark is damaged.
	}
	if markErr == nil || errors.Is(markErr, ErrUnreachable) || errors.Is(markErr, errNoKey) {
		return markErr
	}
	switch err := p.CheckKeyOf(ctx, other); {
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrUnreadable):
		return err
	case !errors.Is(markErr, fs.ErrNotExist):
		return markErr
	}
	return nil
}

// CheckWritable is CheckKey for a writer. It also refuses a key for a place that is neither encrypted nor empty.
func (p *Place) CheckWritable(ctx context.Context, other string) error {
	if err := p.CheckKey(ctx, other); err != nil || p.key == nil {
		return err
	}
	files, err := p.store.top(ctx)
	if err != nil || slices.ContainsFunc(files, func(f File) bool { return f.Name == markFile || f.Name == other }) {
		return err
	}
	for _, file := range files {
		if !strings.HasPrefix(file.Name, ".") && file.Name != "lost+found/" {
			return fmt.Errorf("encrypted backups start in a new, empty place, and this one has %s: name another", file.Name)
		}
	}
	return nil
}

// Mark marks an encrypted place as such, after CheckWritable and before its first file. It replaces a damaged mark.
func (p *Place) Mark(ctx context.Context) error {
	if p.key == nil {
		return nil
	}
	if err := p.CheckKeyOf(ctx, markFile); err == nil || errors.Is(err, ErrUnreachable) {
		return err
	}
	return p.Write(ctx, markFile, int64(len(markText)), strings.NewReader(markText))
}
