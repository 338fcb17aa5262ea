package metadata

import (
	"errors"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestReasonOnly(t *testing.T) {
	for _, test := range []struct {
		result       *proto.Result
		is           error
		whole, short string
	}{
		{&proto.Result{Refusal: proto.Refusal_REFUSAL_INVALID, Detail: "no name"}, ErrInvalid, "invalid command: no name", "no name"},
		{&proto.Result{Refusal: proto.Refusal_REFUSAL_INVALID}, ErrInvalid, "invalid command", "invalid command"},
		{&proto.Result{Refusal: proto.Refusal_REFUSAL_TAG_UNKNOWN, Detail: "v1"}, ErrTagUnknown, "tag unknown: v1", "tag unknown: v1"},
	} {
		whole := refusalError(test.result)
		short := ReasonOnly(whole)
		if whole.Error() != test.whole || short.Error() != test.short || !errors.Is(whole, test.is) || !errors.Is(short, test.is) {
			t.Errorf("%v gives %q and %q", test.result, whole, short)
		}
	}
	if err := ReasonOnly(nil); err != nil {
		t.Errorf("no error has become %v", err)
	}
}
