package seal

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/proto"
)

type fieldNames = []protoreflect.Name

// holders has the secret fields of each message, and the field that tells it from others of its type. Sealed content is bound to the
// message's name and to that field, so neither may ever change.
var holders = map[protoreflect.Name]struct {
	identity protoreflect.Name
	secrets  fieldNames
}{
	"AuthorityCertificate": {"der", fieldNames{"key"}},
	"EdgeGroup":            {"name", fieldNames{"seed", "retired_keys"}},
	"Issuer":               {"name", fieldNames{"token"}},
	"Mirror":               {"name", fieldNames{"password"}},
	"RegistryCertificate":  {"", fieldNames{"account_key", "key", "ca_key"}},
	"Sealing":              {"", fieldNames{"exposed"}},
	"Settings":             {"", fieldNames{"advisories_source"}},
	"SigningKey":           {"id", fieldNames{"secret"}},
	"SitePartner":          {"", fieldNames{"token"}},
	"TokenKey":             {"id", fieldNames{"seed"}},
	"Upstream":             {"name", fieldNames{"password"}},
	"Webhook":              {"name", fieldNames{"url", "headers", "secret"}},
}

// SecretFields returns the names of all fields that are secrets, like Webhook.url.
func SecretFields() (names []string) {
	for message, holder := range holders {
		for _, field := range holder.secrets {
			names = append(names, fmt.Sprintf("%s.%s", message, field))
		}
	}
	return names
}

// Holder is a message with secret fields.
type Holder interface {
	pb.Message
	GetSealed() *proto.Sealed
}

// holding caches the results of CanHold.
var holding sync.Map

// CanHold reports whether messages of a type can be or contain a Holder.
func CanHold(message protoreflect.MessageDescriptor) bool {
	can, known := holding.Load(message)
	if !known {
		can = reachesHolder(message, nil)
		holding.Store(message, can)
	}
	return can.(bool)
}

func reachesHolder(message protoreflect.MessageDescriptor, above []protoreflect.MessageDescriptor) bool {
	if message == nil || slices.Contains(above, message) {
		return false
	}
	_, reaches := holders[message.Name()]
	for i := range message.Fields().Len() {
		reaches = reaches || reachesHolder(message.Fields().Get(i).Message(), append(above, message))
	}
	return reaches
}

// Holders returns those in a message, or the message itself if it is one.
func Holders(message pb.Message) (found []Holder) {
	if holder, is := message.(Holder); is {
		return []Holder{holder}
	}
	for field, value := range message.ProtoReflect().Range {
		switch {
		case field.IsMap() || !CanHold(field.Message()): // No map holds messages.
		case field.IsList():
			for i := range value.List().Len() {
				found = append(found, Holders(value.List().Get(i).Message().Interface())...)
			}
		default:
			found = append(found, Holders(value.Message().Interface())...)
		}
	}
	return found
}

func fieldOf(m protoreflect.Message, name protoreflect.Name) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByName(name)
}

// ownerOf returns what a holder's sealed content is bound to.
func ownerOf(m protoreflect.Message) string {
	name := m.Descriptor().Name()
	if identity := holders[name].identity; identity != "" {
		return fmt.Sprintf("%s %x", name, m.Get(fieldOf(m, identity)).Interface())
	}
	return string(name)
}

// clearSecrets returns the encoding of each secret field that is set.
func clearSecrets(m protoreflect.Message) (encoded [][]byte, _ error) {
	for _, name := range holders[m.Descriptor().Name()].secrets {
		field := fieldOf(m, name)
		if !m.Has(field) {
			continue
		}
		alone := m.New()
		alone.Set(field, m.Get(field))
		secret, err := pb.MarshalOptions{Deterministic: true}.Marshal(alone.Interface())
		if err != nil {
			return nil, fmt.Errorf("encode %s: %w", field.FullName(), err)
		}
		encoded = append(encoded, secret)
	}
	return encoded, nil
}

// Fingerprints returns one for each secret that a decoded holder has in the clear. Guesses can be tested against them.
func Fingerprints(holder Holder) (prints []uint64) {
	secrets, _ := clearSecrets(holder.ProtoReflect()) // What was decoded can be encoded.
	for _, secret := range secrets {
		sum := sha256.Sum256(secret)
		prints = append(prints, binary.BigEndian.Uint64(sum[:]))
	}
	return prints
}

// SealFields seals the secrets that a message has in the clear. They replace what their holder has had sealed, which was lost. With an
// empty id, they stay in the clear. Error: ErrNoKey.
func (k *Keys) SealFields(id string, message pb.Message) error {
	for _, holder := range Holders(message) {
		if err := k.sealHolder(id, holder.ProtoReflect()); err != nil {
			return err
		}
	}
	return nil
}

func (k *Keys) sealHolder(id string, m protoreflect.Message) error {
	secrets, err := clearSecrets(m)
	if err != nil || len(secrets) == 0 {
		return err
	}
	if id == "" {
		m.Clear(fieldOf(m, "sealed"))
		return nil
	}
	sealed, err := k.Seal(id, ownerOf(m), slices.Concat(secrets...))
	if err != nil {
		return err
	}
	replaceSecrets(m, sealed)
	return nil
}

func replaceSecrets(m protoreflect.Message, sealed *proto.Sealed) {
	for _, name := range holders[m.Descriptor().Name()].secrets {
		m.Clear(fieldOf(m, name))
	}
	m.Set(fieldOf(m, "sealed"), protoreflect.ValueOfMessage(sealed.ProtoReflect()))
}

// LeftOut stands in the place of a seal key's id for secrets that a backup has left out. No key opens them, so they are treated as
// any whose key is missing, until somebody enters them again.
const LeftOut = "none"

// LeaveOut takes the secrets from a holder that has them in the clear.
func LeaveOut(holder Holder) {
	if len(Fingerprints(holder)) > 0 {
		replaceSecrets(holder.ProtoReflect(), &proto.Sealed{KeyId: LeftOut})
	}
}

// OpenFields is the inverse of SealFields. A holder that can't be opened stays sealed, and its secret fields stay empty.
func (k *Keys) OpenFields(message pb.Message) {
	for _, holder := range Holders(message) {
		if holder.GetSealed() == nil {
			continue
		}
		m := holder.ProtoReflect()
		secrets, err := k.Open(holder.GetSealed(), ownerOf(m))
		if err == nil && (pb.UnmarshalOptions{Merge: true}).Unmarshal(secrets, holder) == nil {
			m.Clear(fieldOf(m, "sealed"))
		}
	}
}

// FillIn gives a holder that is still sealed the secrets that another copy of it has in the clear.
func FillIn(message, other pb.Message) {
	if holder, is := message.(Holder); !is || holder.GetSealed() == nil {
		return
	}
	m, from := message.ProtoReflect(), other.ProtoReflect()
	for _, name := range holders[m.Descriptor().Name()].secrets {
		if field := fieldOf(m, name); from.Has(field) {
			m.Set(field, from.Get(field))
		}
	}
}
