package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	maxNameBytes = 64
	// maxRecordBytes bounds an upstream's record, which every node has in memory.
	maxRecordBytes = 32 << 10
	// maxPatterns bounds the work for each pull.
	maxPatterns = 64
)

// Check says what is wrong with an upstream. It connects to nothing, and its errors quote nothing that may be secret.
func Check(upstream *proto.Upstream, guard *outbound.Guard) error {
	switch name := upstream.GetName(); {
	case len(name) > maxNameBytes || strings.Contains(name, "/") || !reference.ValidRepository(name):
		return fmt.Errorf("invalid upstream name: it becomes the prefix of its repositories, as in docker.io/library/alpine: use up to %d lower-case letters and digits, with '.', '_' or '-' between them", maxNameBytes)
	case len(upstream.GetRepositories()) > maxPatterns:
		return fmt.Errorf("an upstream names at most %d repositories: use patterns like library/*", maxPatterns)
	case pb.Size(upstream) > maxRecordBytes:
		return fmt.Errorf("URL, login and CA have more than %d KiB together: give only the CA of the upstream's certificate", maxRecordBytes>>10)
	case upstream.GetNoWatch() && upstream.GetMinAge().GetMs() > 0:
		return errors.New("no-watch: a minimum age needs the watch, which notices what is withdrawn while it waits: turn one of the two off")
	case hostOf(upstream) == Hub || hostOf(upstream) == "hub.docker.com":
		return errors.New("that is Docker Hub's web site: its registry is https://" + hubHost)
	}
	for _, pattern := range upstream.GetRepositories() {
		if pattern == "" || strings.Contains(upstream.GetName(), ".") && strings.HasPrefix(pattern, upstream.GetName()+"/") {
			return fmt.Errorf("repositories: %q is no name at the upstream: give names or patterns without the prefix, like library/*", pattern)
		}
		if _, err := policy.ParseRepositories(pattern); err != nil {
			return fmt.Errorf("repositories: %w", err)
		}
	}
	_, err := outbound.New(clientConfig(upstream, guard, outbound.PasswordFolder{}))
	return cmp.Or(checkPassword(upstream), err)
}
