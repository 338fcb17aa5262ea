package metadata

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const subjectsFile = "testdata/subjects.list"

// dependency says that the files of one subject use a name that those of another declare.
type dependency struct{ user, used string }

// subjectOf returns the first word of a source file's name.
func subjectOf(file string) string {
	subject, _, _ := strings.Cut(strings.TrimSuffix(file, ".go"), "_")
	return subject
}

// findDependencies returns an example of each dependency in the package.
func findDependencies(t *testing.T) map[dependency]string {
	names, err := filepath.Glob("*.go")
	noError(t, err)
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
			noError(t, err)
			files = append(files, file)
		}
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	withoutImports := types.Config{Error: func(error) {}} // Only the package's own names matter.
	own, _ := withoutImports.Check("metadata", positions, files, info)
	found := map[dependency]string{}
	for use, declared := range info.Uses {
		at := positions.Position(use.Pos())
		d := dependency{subjectOf(at.Filename), subjectOf(positions.Position(declared.Pos()).Filename)}
		if declared.Pkg() == own && d.user != d.used {
			found[d] = at.String() + " uses " + use.Name
		}
	}
	return found
}

func TestSubjectsUseOnlyWhatIsListed(t *testing.T) {
	list, err := os.ReadFile(subjectsFile)
	noError(t, err)
	unlisted := findDependencies(t)
	for line := range strings.Lines(string(list)) {
		user, allUsed, _ := strings.Cut(line, ":")
		for used := range strings.FieldsSeq(allUsed) {
			if unlisted[dependency{user, used}] == "" {
				t.Errorf("%s no longer uses %s: remove that from %s", user, used, subjectsFile)
			}
			delete(unlisted, dependency{user, used})
		}
	}
	for d, example := range unlisted {
		t.Errorf("%s now depends on %s (%s): avoid that, or add it to %s", d.user, d.used, example, subjectsFile)
	}
}
