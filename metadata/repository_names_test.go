package metadata

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func openLevel2(t *testing.T) *Store {
	t.Helper()
	s, _ := openEmptyStore(t, StoreConfig{})
	if err := s.InitCluster(t.Context(), "the-cluster"); err != nil {
		t.Fatal(err)
	}
	joinNodes(t, s, "n1")
	t.Cleanup(func() { checkInvariants(t, s.machine) })
	return s
}

// TestRepositoryNames holds the list in memory against the state, while repositories come and go and commands are refused.
func TestRepositoryNames(t *testing.T) {
	s, random := openLevel2(t), rand.New(rand.NewPCG(1, 2))
	for i := range 300 {
		name := fmt.Sprintf("r%02d", random.IntN(40))
		switch random.IntN(4) {
		case 0:
			if err := s.DeleteRepository(t.Context(), name); err != nil && !errors.Is(err, ErrRepositoryUnknown) {
				t.Fatal(err)
			}
		case 1: // refused after the repository was created
			pushBlob(t, s, "z", "blob", "n1")
			put := &proto.PutManifest{Repository: name, Manifest: manifestOf("m"), Tags: []string{"v1"}}
			put.Manifest.Blobs = []*proto.Descriptor{{Digest: digestOf("blob")}}
			if err := s.PutManifest(t.Context(), put); err != nil && !errors.Is(err, ErrReferenceUnknown) {
				t.Fatal(err)
			}
		default:
			pushBlob(t, s, name, "blob", "n1")
		}
		if i == 150 {
			s.machine.names.forget()
		}
		if i%3 == 0 {
			continue // so that several changes come together
		}
		names, err := s.RepositoryNames(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		want, _, err := s.Repositories(t.Context(), "", maxPage)
		if err != nil || !slices.Equal(names, want) {
			t.Fatalf("after %d steps: %v\nlist  %q\nstate %q", i, err, names, want)
		}
	}
}

func TestChangeNames(t *testing.T) {
	for _, test := range []struct{ names, changes, want string }{
		{"", "", ""},
		{"", "+a", "a"},
		{"b", "+a +c", "a b c"},
		{"a b c", "-b", "a c"},
		{"a b c", "-a -b -c", ""},
		{"a", "+a -x", "a"},
		{"a", "-b +b", "a b"},
		{"a", "+b -b", "a"},
	} {
		var changes []nameChange
		for change := range strings.FieldsSeq(test.changes) {
			changes = append(changes, nameChange{change[1:], change[0] == '+'})
		}
		names := strings.Fields(test.names)
		if got := strings.Join(changeNames(names, changes), " "); got != test.want || strings.Join(names, " ") != test.names {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

// TestNotedNamesAreBounded: a node that was asked once does not keep every change for ever.
func TestNotedNamesAreBounded(t *testing.T) {
	n := &repositoryNames{}
	n.keep([]string{"a"}, n.watch())
	for range maxNotedNames + 1 {
		n.note([]nameChange{{"b", true}})
	}
	if n.current() != nil || len(n.noted) != 0 {
		t.Errorf("%d changes are kept", len(n.noted))
	}
}

// TestDeleteLargeRepository deletes one that is more than one command may do, and one with an immutable tag not at all.
func TestDeleteLargeRepository(t *testing.T) {
	needtest.Long(t, "fills a large repository")
	s := openLevel2(t)
	for i := range 60 {
		put := &proto.PutManifest{Repository: "app", Manifest: manifestOf(fmt.Sprint(i))}
		for j := range 60 {
			put.Tags = append(put.Tags, fmt.Sprintf("v%d-%d", i, j))
		}
		if err := s.PutManifest(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}
	rules := func(text string) {
		t.Helper()
		parsed, err := policy.Parse([]byte(text))
		if err == nil {
			err = s.PutPolicy(t.Context(), s.LocalPolicy().Revision(), parsed)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	rules(`{rules: [], immutable: [{repositories: ["**"], tags: ["v59-59"]}]}`)
	if err := s.DeleteRepository(t.Context(), "app"); !errors.Is(err, ErrTagImmutable) {
		t.Errorf("with an immutable tag: %v", err)
	}
	if infos, err := s.RepositoryInfos(t.Context(), []string{"app", "none", "\x00"}, 4000); err != nil || len(infos) != 1 || infos[0].Tags != 3600 || infos[0].MoreTags {
		t.Errorf("it has %+v, %v", infos, err)
	}
	rules(`{rules: []}`)
	before, _ := s.machine.Applied()
	if err := s.DeleteRepository(t.Context(), "app"); err != nil {
		t.Fatal(err)
	}
	if after, _ := s.machine.Applied(); after-before < 2 {
		t.Error("it was deleted by one command: the test needs a larger one")
	}
	if _, _, err := s.Tags(t.Context(), "app", "", 1); !errors.Is(err, ErrRepositoryUnknown) {
		t.Errorf("it is still there: %v", err)
	}
}

// TestNewestTags goes through tags by time, page by page, beside repositories whose names begin alike.
func TestNewestTags(t *testing.T) {
	clock := time.UnixMilli(1000)
	s, _ := openEmptyStore(t, StoreConfig{Now: func() time.Time { return clock }})
	if _, _, err := s.TagPage(t.Context(), "app", TagPage{Newest: true, Limit: 1}); !errors.Is(err, ErrLevel) {
		t.Errorf("before level 2: %v", err)
	}
	if err := s.InitCluster(t.Context(), "the-cluster"); err != nil {
		t.Fatal(err)
	}
	for i, tag := range []string{"c", "a", "d", "b", "a"} {
		clock = clock.Add(time.Second)
		for _, repository := range []string{"ap", "app", "app-1", "apq"} {
			if err := s.PutManifest(t.Context(), &proto.PutManifest{Repository: repository, Manifest: manifestOf(fmt.Sprint(i)), Tags: []string{tag}}); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, repository := range []string{"ap", "app", "apq"} { // one in the middle, the first, and the last of all
		var names []string
		for after := ""; ; {
			tags, next, err := s.TagPage(t.Context(), repository, TagPage{Newest: true, Limit: 1, After: after})
			if err != nil {
				t.Fatal(err)
			}
			for _, tag := range tags {
				names = append(names, tag.Name)
			}
			if after = next; after == "" {
				break
			}
		}
		if got := strings.Join(names, " "); got != "a b d c" {
			t.Errorf("%s has %q", repository, got)
		}
	}
}

// TestRepositoryNamesAtOnce has several create repositories and look for them at once: each sees what it has made.
func TestRepositoryNamesAtOnce(t *testing.T) {
	s := openLevel2(t)
	var group errgroup.Group
	for worker := range 4 {
		group.Go(func() error {
			for i := range 50 {
				name, content := fmt.Sprintf("r%d-%d", worker, i), fmt.Sprintf("%d-%d", worker, i)
				err := s.CommitBlob(t.Context(), &proto.CommitBlob{Repository: name, Digest: digestOf(content), Size: uint64(len(content)), Extents: []*proto.Extent{inlineOf(content, content)}})
				if err != nil {
					return err
				}
				names, err := s.RepositoryNames(t.Context())
				if _, found := slices.BinarySearch(names, name); err != nil || !found {
					return fmt.Errorf("%s is not among %d names: %w", name, len(names), err)
				}
				if i == 25 {
					s.machine.names.forget()
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Error(err)
	}
}
