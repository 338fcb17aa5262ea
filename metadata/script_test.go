package metadata

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/proto"
)

var rewrite = flag.Bool("rewrite", false, "write what the state machine answers into testdata")

// TestScripts runs the files in testdata. A file is a list of steps, each with
// what it must print behind a line of dashes, up to an empty line. A step is
//
//	dump [bucket ...]    prints records
//	at MILLISECONDS      sets the clock that commands are stamped with
//	repeat N COMMAND     applies a command N times, with a number in the place of each $
//	definitions          prints what a restore would hand to the capabilities
//	hash                 prints a hash of all state hashes so far. At released levels, only an edit of the script may change it
//	anything else        is a command, a proto.Command in text form
//
// @{TEXT} stands for the SHA-256 digest of TEXT, and &{NAME REPOSITORY OWNER} for the id of an upload to the
// repository by an owner, if there is one, on the way in and out. Lines that begin with # say what it is about.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts in testdata", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			content := filetest.Read(t, file)
			s := &script{t: t, machine: openMachine(t, t.TempDir()), now: 1000, names: map[string]string{}}
			actual := s.run(content)
			checkInvariants(t, s.machine)
			switch {
			case actual == content:
			case *rewrite:
				filetest.Write(t, file, actual)
			default:
				t.Errorf("%s: output differs (go test -run TestScripts -rewrite, then look at the diff):\n%s",
					file, firstDifference(content, actual))
			}
		})
	}
}

type script struct {
	t       *testing.T
	machine *Machine
	last    uint64
	now     int64
	// names are the texts of digests and of ids of uploads.
	names map[string]string
	// hashes has the state hash after each command.
	hashes []byte
}

// run returns the script with what its steps print now.
func (s *script) run(content string) string {
	var out []string
	for block := range strings.SplitSeq(strings.TrimRight(content, "\n"), "\n\n") {
		var comments, input []string
		for line := range strings.SplitSeq(block, "\n") {
			if line == "----" {
				break
			}
			if strings.HasPrefix(line, "#") {
				comments = append(comments, line)
			} else {
				input = append(input, line)
			}
		}
		block := append(comments, input...)
		if len(input) > 0 {
			block = append(block, "----", s.withNames(strings.TrimRight(s.step(s.withValues(strings.Join(input, "\n"))), "\n")))
		}
		out = append(out, strings.Join(block, "\n"))
	}
	return strings.Join(out, "\n\n") + "\n"
}

var (
	digestInScript = regexp.MustCompile(`@\{[^}]*\}`)
	uploadInScript = regexp.MustCompile(`&\{([^} ]*) ([^} ]*) ?([^}]*)\}`)
)

// withValues puts digests and ids of uploads in the places of their names.
func (s *script) withValues(text string) string {
	text = uploadInScript.ReplaceAllStringFunc(text, func(name string) string {
		parts := uploadInScript.FindStringSubmatch(name)
		id := uploadID(parts[1], parts[2], parts[3])
		s.names[id] = name
		return id
	})
	return digestInScript.ReplaceAllStringFunc(text, func(name string) string {
		digest := digestOf(name[2 : len(name)-1])
		s.names[digest] = name
		return digest
	})
}

func (s *script) withNames(text string) string {
	for value, name := range s.names {
		text = strings.ReplaceAll(text, value, name)
	}
	return text
}

func (s *script) step(input string) string {
	words := strings.Fields(input)
	switch words[0] {
	case "dump":
		return dump(s.t, s.machine, words[1:]...)
	case "at":
		if _, err := fmt.Sscan(words[1], &s.now); err != nil {
			s.t.Fatal(err)
		}
		return "ok"
	case "repeat":
		return s.repeat(words[1], strings.Join(words[2:], " "))
	case "definitions":
		return s.definitions()
	case "hash":
		return fmt.Sprintf("%.16x", sha256.Sum256(s.hashes))
	default:
		return s.apply(input)
	}
}

func (s *script) repeat(times, input string) string {
	count, err := strconv.Atoi(times)
	noError(s.t, err)
	for i := range count {
		result := s.resultOf(strings.ReplaceAll(input, "$", strconv.Itoa(i)))
		if result.GetRefusal() != proto.Refusal_REFUSAL_UNSPECIFIED {
			return fmt.Sprintf("after %d: %s", i, formatMessage(result.ProtoReflect()))
		}
	}
	return "ok"
}

func (s *script) definitions() string {
	all, err := NewStore(s.machine, noLog{}, StoreConfig{}).Definitions()
	noError(s.t, err)
	var out strings.Builder
	for _, d := range all {
		fmt.Fprintf(&out, "%s %s = %q\n", d.Kind, d.Name, d.Record)
	}
	return out.String()
}

// resultOf applies a command.
func (s *script) resultOf(input string) *proto.Result {
	s.last++
	command := &proto.Command{RequestId: requestID(s.last), TimeUnixMs: s.now}
	var given proto.Command
	if err := prototext.Unmarshal([]byte(input), &given); err != nil {
		s.t.Fatalf("%s: %v", input, err)
	}
	pb.Merge(command, &given)
	results, err := s.machine.Apply([]consensus.Entry{entryOf(s.t, s.last, command)})
	if err != nil {
		s.t.Fatalf("%s: %v", input, err)
	}
	var result proto.Result
	if err := pb.Unmarshal(results[0], &result); err != nil {
		s.t.Fatal(err)
	}
	_, hash := s.machine.StateHash()
	s.hashes = append(s.hashes, hash...)
	return &result
}

func (s *script) apply(input string) string {
	before, undone := dump(s.t, s.machine), s.machine.at.Load().Hash
	result := s.resultOf(input)
	if result.GetRefusal() != proto.Refusal_REFUSAL_UNSPECIFIED && withoutRequests(before) != withoutRequests(dump(s.t, s.machine)) {
		s.t.Errorf("%s: was refused and changed the state (hash before: %x)", input, undone)
	}
	if text := formatMessage(result.ProtoReflect()); text != "{}" {
		return text
	}
	return "ok"
}

// withoutRequests takes the answers to requests off a dump.
func withoutRequests(dump string) string {
	before, _, _ := strings.Cut(dump, string(bucketRequests)+":\n")
	return before
}

func firstDifference(expected, actual string) string {
	e, a := strings.Split(expected, "\n"), strings.Split(actual, "\n")
	for i := range min(len(e), len(a)) {
		if e[i] != a[i] {
			return fmt.Sprintf("line %d\n- %s\n+ %s", i+1, e[i], a[i])
		}
	}
	return fmt.Sprintf("%d lines, now %d", len(e), len(a))
}
