package harbor

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// FuzzAnswersOfHarbor gives all paged lists one answer, and all other requests another. Any error is right, but no panic.
func FuzzAnswersOfHarbor(f *testing.F) {
	const record = `{"auth_mode":"db_auth","sysadmin_flag":true}`
	for _, header := range []string{"X-Total-Count: 1", "X-Total-Count: -1\r\nSet-Cookie: sid=", `Link: <>; rel="next"`} {
		for _, list := range []string{
			`[null]`, `[{"name":"team","project_id":1,"id":-1,"metadata":{"retention_id":"1"}}]`,
			`[{"name":"team/app","digest":"sha256:","tags":[null],"references":[{}],"permissions":[{"access":[null]}]}]`,
		} {
			f.Add(header, list, record)
		}
	}
	f.Fuzz(func(t *testing.T, header, list, other string) {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // The server's goroutines end.
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			server := registrytest.Answering(func(r *http.Request) string {
				time.Sleep(time.Second)
				head := "HTTP/1.0 200 OK\r\n" + header + "\r\n\r\n"
				if r.URL.Query().Has("page") || strings.HasSuffix(r.URL.Path, "/immutabletagrules") {
					return head + list
				}
				return head + other
			})
			c, err := Connect(ctx, outbound.Config{URL: "http://harbor.invalid", User: "admin", Password: "secret", Dial: server})
			if err != nil {
				return
			}
			defer c.Close()
			_, _ = c.Translate(ctx, Options{})
			if images, err := c.Images(ctx, nil, func(string) {}); err == nil {
				_, _ = images.Uses(ctx, "team/app")
				_, _ = images.Resolve(ctx, "team/app", "1")
			}
		})
	})
}
