package nodetest

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

func issuing(name string) func(*settings.Config) {
	return func(cfg *settings.Config) {
		cfg.Registry.PlainHTTP = false
		cfg.Registry.TLS.Issue = []string{name}
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// keysIn returns each field of a state whose name says that it is a secret key, by that name. It closes the state.
func keysIn(t *testing.T, state *metadata.Archive) map[string][]byte {
	defer state.Close()
	keys := map[string][]byte{}
	isKey := regexp.MustCompile(`(key|seed|secret)$`)
	collect := func(at protopath.Values) error {
		if value, isBytes := at.Index(-1).Value.Interface().([]byte); isBytes && isKey.MatchString(at.Path.String()) {
			keys[at.Path.String()] = value
		}
		return nil
	}
	for _, kind := range metadata.RecordKinds() {
		mustSucceed(t, state.EachRecord(t.Context(), kind.Bucket, func(key string, value []byte) error {
			if kind.Message == nil || kind.Key != "" && kind.Key != key {
				return nil
			}
			record := kind.Message.ProtoReflect().New()
			return errors.Join(pb.Unmarshal(value, record.Interface()), protorange.Range(record, collect))
		}))
	}
	return keys
}

func TestBackupsHaveOnlyTheKeysThatARestoreNeeds(t *testing.T) {
	needtest.Slow(t, "starts four clusters")
	t.Parallel()
	c := StartWithTokens(t, 1, func(m *Member) { issuing("registry.example")(&m.Config) })
	m, ctx := c.Members[0], t.Context()
	mustSucceed(t, m.running().Metadata().PutEdgeGroup(ctx, metadata.NewEdgeGroup("shops")))
	var keys map[string][]byte
	c.Eventually(FormTimeout, "there are keys for nodes, clients, tokens, redirects and edges", func() error {
		state, err := m.wholeState()
		mustSucceed(t, err)
		if keys = keysIn(t, state); len(keys) < 5 {
			return fmt.Errorf("there are only %v", slices.Sorted(maps.Keys(keys)))
		}
		return nil
	})
	plain := backup.Location{Path: t.TempDir()}
	encrypted := backup.Location{Path: t.TempDir(), KeyFile: filepath.Join(t.TempDir(), "key")}
	mustSucceed(t, backup.NewKey(encrypted.KeyFile))
	for _, to := range []backup.Location{plain, encrypted} {
		summary, err := to.Backup(ctx, m.Config.Home(), true, false)
		mustSucceed(t, err)
		p, err := place.Open(place.Config{Location: to.Path, KeyFile: to.KeyFile})
		mustSucceed(t, err)
		file, _, err := p.Read(ctx, summary.Metadata)
		mustSucceed(t, err)
		stored, err := io.ReadAll(file)
		mustSucceed(t, errors.Join(err, file.Close()))
		state, err := metadata.OpenArchive(t.TempDir(), bytes.NewReader(stored))
		mustSucceed(t, err)
		live := keysIn(t, state)
		for name, key := range keys {
			found := live[name] != nil || bytes.Contains(stored, key) // The latter is for free pages.
			if want := to == encrypted && strings.HasSuffix(name, "RegistryCertificate).ca_key"); found != want {
				t.Errorf("%s should be in the backup with the key file %q: %t", name, to.KeyFile, want)
			}
		}
	}

	trusted, err := cluster.GetRegistryCA.Call(ctx, remote.Sender(m.Config.Home()), api.None{})
	mustSucceed(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(trusted.Certificate))
	for _, test := range []struct {
		from    backup.Location
		name    string
		trusted bool
	}{{encrypted, "registry.example", true}, {encrypted, "drill.test", false}, {plain, "registry.example", false}} {
		next := Start(t, 1, issuing(test.name)).Members[0]
		summary, err := test.from.Restore(ctx, next.Config.Home(), backup.RestoreOptions{})
		mustSucceed(t, err)
		conn, err := tls.Dial("tcp", next.Config.Registry.Listen, &tls.Config{ServerName: test.name, RootCAs: roots})
		if err == nil {
			conn.Close()
		}
		if summary.RegistryCA != test.trusted || (err == nil) != test.trusted {
			t.Errorf("%+v: the restore says %+v, and an old client %v", test, summary, err)
		}
	}
}
