package configfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Place is where something stands. Line is 0 for a whole file, and File is empty for what is about all of them.
type Place struct {
	File string
	Line int
}

// String returns FILE:LINE.
func (p Place) String() string {
	if p.Line == 0 {
		return p.File
	}
	return p.File + ":" + strconv.Itoa(p.Line)
}

// Mistake is something wrong in a file.
type Mistake struct {
	Place
	Text string
}

// String returns FILE:LINE: TEXT.
func (m Mistake) String() string { return strings.TrimPrefix(m.Place.String()+": ", ": ") + m.Text }

// Path leads to something in a file by its keys, like projects, web, quota.
type Path []string

// To returns the path to something below.
func (p Path) To(keys ...string) Path { return slices.Concat(p, keys) }

func (p Path) key() string { return strings.Join(p, "\x00") }

// Input is what files say together, and where they say it. A Value that refers to something has its Text, too.
type Input struct {
	File
	// References are those of all files, as ConfigSource.Values names them.
	References []string
	// Unparsed says that a file is no YAML, so that much may be missing.
	Unparsed bool

	mistakes []Mistake
	places   map[string]Place
	// lookalikes are the likely causes of the mistakes, if there are any.
	lookalikes []Mistake
	// damaged has the objects of which a value could not be read.
	damaged map[string]bool
	// ruleLines has, for each of the Rules, the lines of the file by those of their text.
	ruleLines map[string]map[int]int
}

// Has reports whether the files have a key.
func (in *Input) Has(path Path) bool {
	_, found := in.places[path.key()]
	return found
}

// Paths returns the paths to all keys, in no order.
func (in *Input) Paths() (paths []Path) {
	for key := range in.places {
		paths = append(paths, strings.Split(key, "\x00"))
	}
	return paths
}

// Damaged reports whether a value of an object could not be read, so that further checks of it would mislead.
func (in *Input) Damaged(object Path) bool { return in.damaged[object.key()] }

// Place returns where a key stands, or else the nearest one above it.
func (in *Input) Place(path Path) Place {
	for ; len(path) > 0; path = path[:len(path)-1] {
		if place, found := in.places[path.key()]; found {
			return place
		}
	}
	return Place{}
}

// lineNumber begins the errors of those who read YAML.
var lineNumber = regexp.MustCompile(`^(?:yaml: )?line (\d+):? `)

// cutLine returns the line that a message begins with, 0 for none, and its rest.
func cutLine(message string) (int, string) {
	found := lineNumber.FindStringSubmatch(message)
	if found == nil {
		return 0, message
	}
	line, _ := strconv.Atoi(found[1]) // 0 will do for one that is too large.
	if !strings.HasSuffix(found[0], ": ") {
		return line, "this line " + message[len(found[0]):]
	}
	return line, message[len(found[0]):]
}

// Refuse notes each line of an error as a mistake at a key, and reports whether there was one. In Rules, it goes by their lines.
// A line that begins with a key of the object, as in "ttl: ...", is noted at that key.
func (in *Input) Refuse(path Path, err error) bool {
	if err == nil {
		return false
	}
	for message := range strings.SplitSeq(err.Error(), "\n") {
		key, _, _ := strings.Cut(message, ": ")
		place := in.Place(path.To(key))
		if lines := in.ruleLines[path.key()]; lines != nil {
			var line int
			line, message = cutLine(message)
			place.Line = cmp.Or(lines[line], place.Line)
		}
		in.mistakes = append(in.mistakes, Mistake{place, about(path) + message})
	}
	return true
}

// Refusef is Refuse for a sentence.
func (in *Input) Refusef(path Path, format string, args ...any) {
	in.Refuse(path, fmt.Errorf(format, args...))
}

// about names the object that a path leads into, such as "project web: ".
func about(path Path) string {
	switch {
	case len(path) > 1:
		return fmt.Sprintf("%s %.80s: ", strings.TrimSuffix(path[0], "s"), path[1])
	case len(path) == 1:
		return path[0] + ": "
	}
	return ""
}

// Mistakes returns all that were found, by file and line. Their likely causes, such as a tab or a code fence, come first.
func (in *Input) Mistakes() []Mistake {
	if len(in.mistakes) == 0 {
		return nil
	}
	slices.SortStableFunc(in.mistakes, func(a, b Mistake) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line)) })
	in.mistakes = slices.Compact(in.mistakes)
	return slices.Concat(in.lookalikes, in.mistakes)
}
