package headers

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

func TestPrecondition(t *testing.T) {
	many := strings.Repeat(`"x", `, MaxETags)
	for _, test := range []struct {
		match, noneMatch []string
		want             *proto.Precondition
	}{
		{nil, nil, nil},
		{[]string{"*"}, nil, &proto.Precondition{Exists: true}},
		{[]string{" * "}, nil, &proto.Precondition{Exists: true}},
		{nil, []string{"*"}, &proto.Precondition{Missing: true}},
		{[]string{`"a"`}, nil, &proto.Precondition{Exists: true, Digests: []string{"a"}}},
		{[]string{`"a","b"`, ` "c" , , "d",`}, nil, &proto.Precondition{Exists: true, Digests: []string{"a", "b", "c", "d"}}},
		{[]string{`"a,b"`}, nil, &proto.Precondition{Exists: true, Digests: []string{"a,b"}}},
		{[]string{`W/"a"`}, nil, &proto.Precondition{Exists: true, Digests: []string{"never"}}},
		{[]string{`""`}, nil, &proto.Precondition{Exists: true, Digests: []string{"never"}}},
		{nil, []string{`"a", W/"b"`}, &proto.Precondition{NotDigests: []string{"a", "b"}}},
		{nil, []string{`""`}, nil},
		{[]string{`"a"`}, []string{"*"}, &proto.Precondition{Exists: true, Missing: true, Digests: []string{"a"}}},
		{[]string{many}, nil, &proto.Precondition{Exists: true, Digests: slices.Repeat([]string{"x"}, MaxETags)}},
	} {
		got, err := Precondition(http.Header{"If-Match": test.match, "If-None-Match": test.noneMatch})
		same := err == nil && (got == nil) == (test.want == nil) && got.GetExists() == test.want.GetExists() && got.GetMissing() == test.want.GetMissing() &&
			slices.Equal(got.GetDigests(), test.want.GetDigests()) && slices.Equal(got.GetNotDigests(), test.want.GetNotDigests())
		if !same {
			t.Errorf("If-Match %q, If-None-Match %q: got %v, %v", test.match, test.noneMatch, got, err)
		}
	}
	for _, header := range []string{
		"", " ", ",", "a", `"a`, `a"`, `"a"b`, `"a" "b"`, `w/"a"`, `W/a`, `W/`, `"a", *`, `*, "a"`, "**", `"a` + "\x00" + `"`, `"a b"`, `'a'`, many + `"x"`,
	} {
		for _, name := range []string{"If-Match", "If-None-Match"} {
			if got, err := Precondition(http.Header{name: {header}}); !errors.Is(err, refusal.ErrPreconditionInvalid) {
				t.Errorf("%s %q: got %v, %v", name, header, got, err)
			}
		}
	}
}

// FuzzPrecondition: a header is never read as no condition, unless it always holds.
func FuzzPrecondition(f *testing.F) {
	f.Add(`"a", W/"b"`)
	f.Add("*")
	f.Add(`W/` + strings.Repeat(`"a",`, 10_000) + `"b"`)
	f.Fuzz(func(t *testing.T, header string) {
		alloctest.Limit(t, 100*len(header))
		wanted, err := Precondition(http.Header{"If-Match": {header}})
		if err == nil && !wanted.GetExists() {
			t.Errorf("%q is no condition", header)
		}
		if slices.Contains(wanted.GetDigests(), "") {
			t.Errorf("%q matches what does not exist", header)
		}
	})
}
