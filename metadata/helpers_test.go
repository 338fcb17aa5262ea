package metadata

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"sort"
	"strings"
	"sync"
	"testing"
	"uuid"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/node/nodetest/ramdisk"
	"github.com/atollregistry/atoll/proto"
)

func TestMain(m *testing.M) {
	ramdisk.Use()
	os.Exit(m.Run())
}

func openMachine(t testing.TB, dir string) *Machine {
	t.Helper()
	m, err := OpenMachine(MachineConfig{Dir: dir, Logger: zerolog.New(zerolog.NewTestWriter(t))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

// createUpload begins an upload that has a record and no bytes.
func createUpload(ctx context.Context, s *Store, repository, owner string, ownerLimit int) (*proto.Upload, error) {
	id, err := s.NewUpload(ctx, repository, owner, ownerLimit)
	if err != nil {
		return nil, err
	}
	err = s.ExtendUpload(ctx, &proto.ExtendUpload{
		Id: id, Repository: repository, Begin: &proto.UploadBegin{Owner: owner, OwnerLimit: uint32(ownerLimit)},
	})
	if err != nil {
		return nil, err
	}
	return s.Upload(ctx, repository, id, owner)
}

// begin is a command that begins an upload.
func begin(id, repository, owner string, ownerLimit uint32) *proto.Command {
	return &proto.Command{Body: &proto.Command_ExtendUpload{ExtendUpload: &proto.ExtendUpload{
		Id: id, Repository: repository, Begin: &proto.UploadBegin{Owner: owner, OwnerLimit: ownerLimit, AgeLimitMs: math.MaxInt64},
	}}}
}

// uploadID returns an id of an upload that the owner began, the same for the same name. It was begun in 1970.
func uploadID(name, repository, owner string) string { return uploadIDAt(0, name, repository, owner) }

// uploadIDAt is uploadID for an upload that was begun then.
func uploadIDAt(unixMS int64, name, repository, owner string) string {
	sum := sha256.Sum256([]byte(name))
	id := uuid.UUID(sum[:16])
	copy(id[:], binary.BigEndian.AppendUint64(nil, uint64(unixMS))[8-uploadTimeBytes:])
	id[6], id[8] = uploadIDVersion<<4, 0x80
	check := uploadCheck(id, repository, owner)
	copy(id[len(id)-uploadCheckBytes:], check[:])
	return id.String()
}

// localLog is a log of one node: what is proposed is applied at once.
type localLog struct {
	mu      sync.Mutex
	machine *Machine
	last    uint64
}

func (l *localLog) Propose(_ context.Context, command []byte) ([]byte, uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last++
	results, err := l.machine.Apply([]consensus.Entry{{Index: l.last, Term: 1, Data: command}})
	if err != nil {
		return nil, 0, err
	}
	return results[0], l.last, nil
}

func (l *localLog) ReadIndex(context.Context) error { return nil }

// openStore returns a store on a cluster of one node, at the lowest level that is served.
func openStore(t testing.TB, cfg StoreConfig) (*Store, *localLog) {
	t.Helper()
	s, log := openEmptyStore(t, cfg)
	raiseTo(t, s, ServedLevel)
	return s, log
}

// openEmptyStore returns a store whose log is empty, and so has the oldest level.
func openEmptyStore(t testing.TB, cfg StoreConfig) (*Store, *localLog) {
	t.Helper()
	log := &localLog{machine: openMachine(t, t.TempDir())}
	return storeOfAnyRelease(log.machine, log, cfg), log
}

// storeOfAnyRelease is NewStore for tests of what older releases have stored. Below ServedLevel it leaves out the fields
// that today's Store adds by itself, and that the release of that level did not know.
func storeOfAnyRelease(m *Machine, log Log, cfg StoreConfig) *Store {
	s := NewStore(m, log, cfg)
	s.checkLevel = func(command *proto.Command, level uint32) error {
		leaveOut := func(message pb.Message, names ...protoreflect.Name) {
			for _, name := range names {
				field := message.ProtoReflect().Descriptor().Fields().ByName(name)
				if fieldLevels[field.FullName()] > level && message.ProtoReflect().Has(field) {
					message.ProtoReflect().Clear(field)
				}
			}
		}
		leaveOut(command, "makes_room")
		leaveOut(command.GetExtendUpload().GetBegin(), "rest_limit_ms")
		leaveOut(command.GetCheckpoint(), "outages")
		leaveOut(command.GetRestoreTag(), "earlier")
		leaveOut(command.GetExpire(), "days_before_unix_ms", "changes_before_unix_ms", "events_before_unix_ms",
			"history_before_unix_ms", "sessions_before_unix_ms")
		for _, pull := range command.GetCountPulls().GetPulls() {
			leaveOut(pull, "accounts")
		}
		return checkLevel(command, level)
	}
	return s
}

// expireWithUntagged is ExpireAll as the releases below RunningLevel have done it, whose logs Apply still replays.
func expireWithUntagged(ctx context.Context, s *Store) (int, error) {
	return s.expireBefore(ctx, s.expireNow(), math.MaxInt)
}

// joinNodes makes nodes of the given ids members.
func joinNodes(t testing.TB, s *Store, ids ...string) {
	t.Helper()
	for _, id := range ids {
		if err := s.PutNode(t.Context(), &proto.Node{Id: id, Name: "name-of-" + id}, ""); err != nil {
			t.Fatal(err)
		}
	}
}

// extentOf returns an extent mirrored on the holders.
func extentOf(id string, size uint64, holders ...string) *proto.Extent {
	return &proto.Extent{
		Id: fmt.Appendf(nil, "%-16s", id), Size: size, Holders: holders,
		Layout: &proto.Layout{DataShards: 1, ParityShards: uint32(len(holders) - 1), CellBytes: 4096},
	}
}

// inlineOf returns an inline extent.
func inlineOf(id, content string) *proto.Extent {
	return &proto.Extent{Id: fmt.Appendf(nil, "%-16s", id), Size: uint64(len(content)), Content: []byte(content)}
}

func digestOf(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "sha256:" + hex.EncodeToString(sum[:])
}

// pushBlob commits a blob of one extent whose id is its content.
func pushBlob(t testing.TB, s *Store, repository, content string, holders ...string) string {
	t.Helper()
	err := s.CommitBlob(t.Context(), &proto.CommitBlob{
		Repository: repository, Digest: digestOf(content), Size: 7,
		Extents: []*proto.Extent{extentOf(content, 7, holders...)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return digestOf(content)
}

func manifestOf(content string) *proto.Manifest {
	return &proto.Manifest{
		Digest: digestOf(content), MediaType: "application/vnd.oci.image.manifest.v1+json",
		Size: uint64(len(content)), Content: []byte(content),
	}
}

// entryOf encodes a command as a log entry.
func entryOf(t testing.TB, logIndex uint64, command *proto.Command) consensus.Entry {
	t.Helper()
	data, err := encodeCommand(command)
	if err != nil {
		t.Fatal(err)
	}
	return consensus.Entry{Index: logIndex, Term: 1, Data: data}
}

// requestID makes ids that are all different and easy to read in a dump.
func requestID(n uint64) []byte { return fmt.Appendf(nil, "request-%08d", n) }

// dump writes the state's records, those of the given buckets only if there are
// any given.
func dump(t testing.TB, m *Machine, only ...string) string {
	t.Helper()
	var out strings.Builder
	err := m.view(func(v view) error {
		for _, b := range dumpOrder(m.Level()) {
			if len(only) > 0 && !strings.Contains(" "+strings.Join(only, " ")+" ", " "+string(b)+" ") {
				continue
			}
			header := fmt.Sprintf("%s:\n", b)
			err := v.Scan(b, span{}, func(key, value []byte) error {
				out.WriteString(header)
				header = ""
				_, err := fmt.Fprintf(&out, "  %s = %s\n", formatKey(b, key), formatValue(t, b, key, value))
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func formatKey(b bucket, key []byte) string {
	prefix := ""
	switch b {
	case bucketSigningKeys, bucketTokenKeys:
		return fmt.Sprint(binary.BigEndian.Uint32(key))
	case bucketRequestOrder:
		return fmt.Sprint(binary.BigEndian.Uint64(key))
	case bucketChanges, bucketChangeRuns:
		return fmt.Sprint(binary.BigEndian.Uint64(key), " ", binary.BigEndian.Uint32(key[8:]))
	case bucketUploadExtents:
		id, offset := key[:len(key)-9], key[len(key)-8:]
		return fmt.Sprintf("%s %d", id, binary.BigEndian.Uint64(offset))
	case bucketRefusedEvents:
		name, place, _ := bytes.Cut(key, []byte{separator})
		return string(name) + " " + formatKey(bucketChanges, place)
	case bucketListingOrders:
		if string(key[:1]) != queuePrefix {
			return fmt.Sprintf("%s %d %s", key[:1], ^binary.BigEndian.Uint64(key[1:]), key[9:])
		}
	case bucketTagsByVersion:
		parts := strings.Split(string(key), "\x00")
		return parts[0] + " " + parts[2]
	case bucketOwnerUploads, bucketTagsByTime:
		owner, rest, _ := bytes.Cut(key, []byte{separator})
		return formatTimeKey(string(owner)+" ", rest)
	case bucketUnreferenced, bucketUnreferencedLinks, bucketUntagged, bucketUsageDays:
		return formatTimeKey(prefix, key)
	case bucketUploadsByTime:
		prefix, key = string(key[:1])+" ", key[1:]
		return formatTimeKey(prefix, key)
	}
	return strings.TrimSpace(string(bytes.ReplaceAll(key, []byte{separator}, []byte(" "))))
}

func formatTimeKey(prefix string, key []byte) string {
	unixMS, id, err := splitTimeKey(key)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s%d %s", prefix, unixMS, strings.ReplaceAll(id, "\x00", " "))
}

func formatValue(t testing.TB, b bucket, key, value []byte) string {
	t.Helper()
	kind, _ := kindOfRecord(b, key)
	switch {
	case kind.Message != nil:
		m := kind.Message.ProtoReflect().New()
		noError(t, state.Decode(b, key, value, m.Interface()))
		return formatMessage(m)
	case b == bucketUploadsByOwner, b == bucketCluster && len(value) == 8:
		return fmt.Sprint(binary.BigEndian.Uint64(value))
	}
	return fmt.Sprintf("%q", value)
}

// formatMessage writes a message on one line, with its fields in order. The
// library's own text form differs between builds on purpose.
func formatMessage(m protoreflect.Message) string {
	var fields []string
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		number := fmt.Sprintf("%04d", field.Number())
		switch {
		case field.IsList():
			var items []string
			for i := range value.List().Len() {
				items = append(items, formatField(field, value.List().Get(i)))
			}
			fields = append(fields, fmt.Sprintf("%s%s=[%s]", number, field.Name(), strings.Join(items, ",")))
		case field.IsMap():
			var items []string
			value.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				items = append(items, fmt.Sprintf("%s:%q", key, value.String()))
				return true
			})
			sort.Strings(items)
			fields = append(fields, fmt.Sprintf("%s%s={%s}", number, field.Name(), strings.Join(items, ",")))
		default:
			fields = append(fields, fmt.Sprintf("%s%s=%s", number, field.Name(), formatField(field, value)))
		}
		return true
	})
	sort.Strings(fields)
	for i, field := range fields {
		fields[i] = field[4:]
	}
	return "{" + strings.Join(fields, " ") + "}"
}

func formatField(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch field.Kind() {
	case protoreflect.MessageKind:
		return formatMessage(value.Message())
	case protoreflect.BytesKind:
		return fmt.Sprintf("%q", bytes.TrimSpace(value.Bytes()))
	case protoreflect.EnumKind:
		return string(field.Enum().Values().ByNumber(value.Enum()).Name())
	case protoreflect.StringKind:
		return fmt.Sprintf("%q", value.String())
	default:
		return value.String()
	}
}
