package policy

import (
	"slices"
	"testing"
)

// TestReadable compares the list with what Rights says of each name.
func TestReadable(t *testing.T) {
	c := Compile(mustParse(t, `
rules:
  - {repositories: [public/**], subjects: [anonymous], rights: [pull]}
  - {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
  - {repositories: ["**"], subjects: ["user:op"], rights: [operate]}
  - {repositories: ["team-*/app", "*/web"], subjects: ["group:dev"], rights: [push]}
  - {repositories: ["team-a", "team-a/**"], subjects: ["robot:ci*"], rights: [delete]}
`))
	names := []string{"app", "public", "public/a", "public/b/c", "publicity", "team-a", "team-a/app", "team-a/web", "team-b/app", "team-b/app/x", "web"}
	for _, test := range []struct {
		who  Subject
		want int
	}{
		{Subject{}, 3},
		{Subject{Kind: User, Name: "root"}, len(names)},
		{Subject{Kind: User, Name: "op"}, 3},
		{Subject{Kind: User, Name: "ann", Groups: []string{"dev"}}, 6},
		{Subject{Kind: Robot, Name: "ci-1"}, 6},
	} {
		var want []string
		for _, name := range names {
			if c.Rights(test.who, name).Has(Pull) {
				want = append(want, name)
			}
		}
		if got := c.Readable(test.who, names); !slices.Equal(got, want) {
			t.Errorf("%+v reads %q, and has rights in %q", test.who, got, want)
		} else if len(got) != test.want {
			t.Errorf("%+v reads %d repositories %q, want %d", test.who, len(got), got, test.want)
		}
	}
}
