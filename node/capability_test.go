package node

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/metadata"
)

func TestOneFailingCapabilityHidesNoOther(t *testing.T) {
	broken := errors.New("broken")
	all := capabilities{
		{problems: func(context.Context) ([]string, []string, error) { return nil, nil, broken }},
		{},
		{manual: "docs/backup.md", problems: func(context.Context) ([]string, []string, error) { return []string{"problem"}, []string{"note"}, nil }},
	}
	problems, notes, err := all.problems(t.Context())
	if !slices.Equal(problems, []string{"problem (docs/backup.md)"}) || !slices.Equal(notes, []string{"note"}) || !errors.Is(err, broken) {
		t.Errorf("problems %q, notes %q, error %v", problems, notes, err)
	}
}

func TestAnUnknownDefinitionIsNotDropped(t *testing.T) {
	restored := 0
	all := capabilities{{}, {restorers: map[string]restorer{"known": func(context.Context, []byte) error { restored++; return nil }}}}
	if err := all.restore(t.Context(), "known", nil); err != nil || restored != 1 {
		t.Errorf("a known kind was restored %d times: %v", restored, err)
	}
	for _, kind := range []string{"newer", ""} {
		if err := all.restore(t.Context(), kind, nil); !errors.Is(err, metadata.ErrInvalid) {
			t.Errorf("kind %q: %v", kind, err)
		}
	}
}
