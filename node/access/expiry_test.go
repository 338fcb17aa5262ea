package access

import (
	"strconv"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestExpiriesOf(t *testing.T) {
	const robot, user, never = atoll.AccountKind_ACCOUNT_KIND_ROBOT, atoll.AccountKind_ACCOUNT_KIND_USER, 999
	now := time.Unix(2e9, 0)
	for name, c := range map[string]struct {
		kind     atoll.AccountKind
		disabled bool
		days     []int  // until each secret expires
		want     string // the numbers of those that are due
	}{
		"in 15 days":                     {robot, false, []int{15}, ""},
		"in 14 days":                     {robot, false, []int{14}, "0"},
		"rotated":                        {robot, false, []int{1, 90}, ""},
		"rotated to one without an end":  {robot, false, []int{1, never}, ""},
		"rotated to a short one":         {robot, false, []int{1, 7}, "1"},
		"locked out":                     {robot, false, []int{-13}, "0"},
		"forgotten":                      {robot, false, []int{-14}, ""},
		"disabled":                       {robot, true, []int{1}, ""},
		"revoked":                        {robot, false, nil, ""},
		"each of a user's until it ends": {user, false, []int{-1, 1, 14, 15, never}, "12"},
	} {
		account := &atoll.Account{Kind: c.kind, Disabled: c.disabled}
		for i, days := range c.days {
			secret := &atoll.AccountSecret{Id: strconv.Itoa(i)}
			if days != never {
				secret.ExpiresUnixMs = now.Add(time.Duration(days) * 24 * time.Hour).UnixMilli()
			}
			account.Secrets = append(account.Secrets, secret)
		}
		got := ""
		for _, e := range expiriesOf(account, now) {
			got += e.secret
		}
		if got != c.want {
			t.Errorf("%s: secrets %q are due, want %q", name, got, c.want)
		}
	}
}
