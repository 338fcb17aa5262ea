package simtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// caller is who asks which node. Without a login, that is an operator on the node's socket.
type caller struct {
	at    *machine
	login *login
}

func bySocket(at *machine) caller { return caller{at: at} }

func (c caller) String() string {
	if c.login == nil {
		return "on the socket of " + c.at.name
	}
	return fmt.Sprintf("as %s at %s", c.login.name, c.at.name)
}

// failure is an answer whose status is no success.
type failure struct {
	status int
	text   string
}

func (f *failure) Error() string { return fmt.Sprint(f.status, " ", strings.TrimSpace(f.text)) }

// statusOf returns 0 if no server has answered with a failure.
func statusOf(err error) int {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.status
	}
	return 0
}

func outcomeOf(err error) outcome {
	switch status := statusOf(err); {
	case err == nil:
		return acknowledged
	case status >= http.StatusBadRequest && status < http.StatusInternalServerError:
		return refused
	}
	return unknown
}

// told puts an outcome into words.
func told(err error) string {
	if err == nil {
		return "ok"
	}
	return err.Error()
}

// call asks for a route. Where nothing else can change the dump, a refusal or a dry run must leave it as it was.
func (w *world) call[In, Out any](c caller, op api.Op[In, Out], in In) (*Out, error) {
	if op.Method == http.MethodGet {
		return w.send(c, op, in)
	}
	before := w.calmDump(c.at)
	end := w.stir()
	out, err := w.send(c, op, in)
	end()
	if err == nil {
		w.report.Routes[op.ID]++
	}
	if before == nil || outcomeOf(err) != refused && !isDryRun(op.Request(in)) {
		return out, err
	}
	after := w.calmDump(c.at)
	if after == nil || after.stirs != before.stirs+2 {
		return out, err
	}
	w.report.Taken[checkOfRefusal]++
	if after.text != before.text {
		w.violate(copiesAreEqual, "%s was a dry run or was refused (%s), and has changed the dump: %s", op.ID, told(err), difference(before.text, after.text))
	}
	return out, err
}

func isDryRun(request api.Request) bool {
	body, _ := json.Marshal(request.Body) // It has been sent.
	return request.Query.Has("dry-run") || request.Query.Has("dry_run") || strings.Contains(string(body), `"dry_run":true`)
}

func (w *world) send[In, Out any](c caller, op api.Op[In, Out], in In) (out *Out, err error) {
	server := client.Client{Name: c.at.name, Explain: func(f client.Failure) error { return &failure{f.StatusCode, f.Text} }}
	home := c.at.config.Home()
	server.Base = "http://admin" + api.Prefix
	server.Transport = func(r *http.Request) (*http.Response, error) { return socket.Do(home, r) }
	if c.login != nil {
		server.Base = c.at.config.Registry.URL + api.Prefix
		server.Transport = func(r *http.Request) (*http.Response, error) {
			c.login.sign(r)
			return w.client.Do(r)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	w.unlocked(func() { out, err = op.Call(ctx, server.Call, in) })
	return out, err
}

// dump is a site's configuration, with the world's stirs at that time.
type dump struct {
	text  string
	stirs int
}

// calmDump returns nil unless the dump was made at the primary, while nothing changed it.
func (w *world) calmDump(at *machine) *dump {
	stirs := w.stirs
	if !w.isCalm() || at.site != w.primary {
		return nil
	}
	made, err := w.send(bySocket(at), configfile.DumpConfiguration, api.None{})
	if err != nil || stirs != w.stirs {
		return nil
	}
	return &dump{made.Text, stirs}
}

// These match the lines of a dump that a standby has for itself, and those that a restore pauses. A webhook's URL is a secret, which a
// backup in the clear leaves out, and which a standby keeps if the restored primary lacks it.
var (
	ownSettings = regexp.MustCompile(`(?m)^(settings:.*|  redundancy: .*|    url: .*\(hidden\)|)\n`)
	pauses      = regexp.MustCompile(`(?m)^(settings:.*|  retention.paused: .*|    paused: true|    url: .*\(hidden\)|)\n`)
)

// compareCopy says how the dump of a standby or of a restored site differs from the original, apart from some lines.
func compareCopy(original, copied string, except *regexp.Regexp) error {
	original = except.ReplaceAllString(original, "")
	copied = except.ReplaceAllString(copied, "")
	if original != copied {
		return errors.New("the copy has another dump than the original: " + difference(original, copied))
	}
	return nil
}

// difference returns the first lines in which two texts differ.
func difference(a, b string) string {
	left, right := strings.Split(a, "\n"), strings.Split(b, "\n")
	for len(left) > 0 && len(right) > 0 && left[0] == right[0] {
		left, right = left[1:], right[1:]
	}
	return fmt.Sprintf("%q has become %q", left[:min(len(left), 4)], right[:min(len(right), 4)])
}

// request returns a call whose answer is not needed.
func (s *step) request[In, Out any](c caller, op api.Op[In, Out], in In) func() error {
	return func() error {
		_, err := s.world.call(c, op, in)
		return err
	}
}
