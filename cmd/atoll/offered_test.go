package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// What the releases offer is in offeredFile, one thing a line. Scripts, programs and settings are written against it, so it
// is there in every later release, with the same type and meaning. The files offered_*_test.go make the same list of this
// program. What is new needs no entry until it is released.
const offeredFile = "testdata/offered.txt"

// correctedFile has what had to be another thing than it was: results that were wrong.
const correctedFile = "testdata/corrected.txt"

var updateOffered = flag.Bool("update", false, "add what is new to "+offeredFile)

// offers are what a program offers: things by their names, with what each is. Some are
// no more than there.
type offers map[string]string

// add adds a thing, of which there may be one only.
func (o offers) add(t *testing.T, name, is string) {
	t.Helper()
	if was, found := o[name]; found && was != is {
		t.Errorf("%s is both %q and %q", name, was, is)
	}
	o[name] = is
}

func TestOffered(t *testing.T) {
	today := offers{}
	offeredCommands(t, today)
	offeredSettings(t, today)
	offeredExitCodes(today)
	offeredJSON(t, today)
	offeredPages(t, today)
	offeredByNode(t, today)
	offeredMetricNames(t, today)
	comments, offered := readOffers(t, offeredFile)
	if *updateOffered && !t.Failed() {
		writeOffers(t, offeredFile, comments, offered, today)
		return
	}
	if len(offered) == 0 {
		t.Fatalf("%s lists nothing", offeredFile)
	}
	_, corrected := readOffers(t, correctedFile)
	for _, fault := range brokenOffers(offered, corrected, today) {
		t.Error(fault)
	}
}

// brokenOffers says what of the things offered is missing today, or is something else.
// What is new is no fault.
func brokenOffers(offered, corrected, today offers) (faults []string) {
	for _, name := range slices.Sorted(maps.Keys(corrected)) {
		if was, found := offered[name]; !found || was == corrected[name] {
			faults = append(faults, fmt.Sprintf("%s: %s corrects nothing there: take the line out", name, correctedFile))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		want := offered[name]
		if right, found := corrected[name]; found {
			want = right
		}
		switch is, found := today[name]; {
		case !found && want == "":
			faults = append(faults, fmt.Sprintf("%s: is missing. What a release has offered stays", name))
		case !found:
			faults = append(faults, fmt.Sprintf("%s: is missing, and was %q. What a release has offered stays", name, want))
		case is != want:
			faults = append(faults, fmt.Sprintf("%s: was %q, and is %q now. What a release has offered stays as it is; if it was wrong, %s can say so", name, want, is, correctedFile))
		}
	}
	return faults
}

func TestBrokenOffers(t *testing.T) {
	offered := offers{"flag --a": "text", "route GET /b": ""}
	for _, test := range []struct {
		name             string
		corrected, today offers
		want             []string
	}{
		{"the same", nil, offers{"flag --a": "text", "route GET /b": ""}, nil},
		{"more", nil, offers{"flag --a": "text", "route GET /b": "", "flag --c": "number"}, nil},
		{"missing", nil, offers{"flag --a": "text"}, []string{"route GET /b: is missing."}},
		{"missing with its type", nil, offers{"route GET /b": ""}, []string{`flag --a: is missing, and was "text".`}},
		{"changed", nil, offers{"flag --a": "number", "route GET /b": ""}, []string{`flag --a: was "text", and is "number" now.`}},
		{"corrected", offers{"flag --a": "number"}, offers{"flag --a": "number", "route GET /b": ""}, nil},
		{"corrected otherwise", offers{"flag --a": "number"}, offers{"flag --a": "list", "route GET /b": ""}, []string{`flag --a: was "number", and is "list" now.`}},
		{"corrected and missing", offers{"flag --a": "number"}, offers{"route GET /b": ""}, []string{`flag --a: is missing, and was "number".`}},
		{"nothing to correct", offers{"flag --a": "text", "flag --c": "text"}, offers{"flag --a": "text", "route GET /b": ""}, []string{"flag --a: testdata/", "flag --c: testdata/"}},
		{"nothing at all", nil, nil, []string{"flag --a: is missing", "route GET /b: is missing"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := brokenOffers(offered, test.corrected, test.today)
			if !slices.EqualFunc(got, test.want, strings.HasPrefix) {
				t.Errorf("faults are %q, want those that begin with %q", got, test.want)
			}
		})
	}
}

// readOffers reads a list, and the comments at its top.
func readOffers(t *testing.T, path string) (comments string, listed offers) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	listed = offers{}
	for line := range strings.Lines(string(content)) {
		switch name, is, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); {
		case strings.HasPrefix(line, "#"):
			if len(listed) == 0 {
				comments += line
			}
		case name != "":
			listed.add(t, name, is)
		}
	}
	return comments, listed
}

// writeOffers adds what is new today, and takes nothing away. Things of one kind stand
// together.
func writeOffers(t *testing.T, path, comments string, offered, today offers) {
	t.Helper()
	all := maps.Clone(today)
	maps.Copy(all, offered)
	var text strings.Builder
	text.WriteString(comments)
	last := ""
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if kind, _, _ := strings.Cut(name, " "); kind != last {
			text.WriteString("\n")
			last = kind
		}
		text.WriteString(name)
		if all[name] != "" {
			text.WriteString(": " + all[name])
		}
		text.WriteString("\n")
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// An update adds, and changes or takes away nothing.
func TestWriteOffers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "offered.txt")
	writeOffers(t, path, "# comment\n", offers{"flag --a": "text", "flag --b": "text"}, offers{"flag --a": "number", "route GET /c": ""})
	content, err := os.ReadFile(path)
	if want := "# comment\n\nflag --a: text\nflag --b: text\n\nroute GET /c\n"; err != nil || string(content) != want {
		t.Errorf("written is %q, %v, want %q", content, err, want)
	}
	comments, listed := readOffers(t, path)
	if want := (offers{"flag --a": "text", "flag --b": "text", "route GET /c": ""}); comments != "# comment\n" || !maps.Equal(listed, want) {
		t.Errorf("read is %q, %v", comments, listed)
	}
}
