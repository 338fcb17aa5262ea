package rescue

import (
	"errors"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestContrast(t *testing.T) {
	day := int64(24 * 60 * 60 * 1000)
	plain, changed := &proto.Settings{}, &proto.Settings{Redundancy: proto.Redundancy_REDUNDANCY_ZONE, HistoryMs: &day}
	for _, test := range [][2]string{
		{contrastAccounts(&proto.Account{Groups: []string{"a", "b"}}, nil), "old state: user, enabled, groups a,b, no description; cluster: no such account"},
		{contrastAccounts(nil, &proto.Account{}), "old state: no such account; cluster: user, enabled, no groups, no description"},
		{contrastAccounts(&proto.Account{Disabled: true}, &proto.Account{}), "old state: disabled; cluster: enabled"},
		{contrastAccounts(&proto.Account{PasswordHash: []byte("x")}, &proto.Account{}), "old state: one password; cluster: another password"},
		{contrastAccounts(&proto.Account{Generation: 2}, &proto.Account{}), "the old state and the cluster agree"},
		{contrastAccounts(nil, nil), "the old state and the cluster agree"},
		{contrastSettings([]string{"redundancy", "reencode"}, changed, plain), "old state: redundancy zone; cluster: redundancy auto"},
		{contrastSettings([]string{"retention.history"}, changed, nil), "old state: retention.history 1d; cluster: retention.history not set"},
		{contrastSettings([]string{"restore"}, changed, plain), ""},
	} {
		if got, want := test[0], test[1]; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestShardsOfSilentNodesAreNotGone(t *testing.T) {
	if err := tooFewShards([]string{"n2"}); errors.Is(err, errShardsGone) || !strings.Contains(err.Error(), "start n2") {
		t.Error(err)
	}
}
