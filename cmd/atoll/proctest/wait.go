// Package proctest is for tests that run processes and wait for what they do.
package proctest

import (
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// Alive reports whether a process runs; one that is dead and not waited for does
// not.
func Alive(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(stat), ") ") // proc(5): the state follows the name
	return !strings.HasPrefix(rest, "Z") && !strings.HasPrefix(rest, "X")
}

// Eventually waits until condition holds, and fails the test when it does not
// within the time given.
func Eventually(t *testing.T, within time.Duration, what string, condition func() bool) {
	t.Helper()
	waittest.ForNil(t, within, what, func() error {
		if !condition() {
			return errors.New("the condition is false")
		}
		return nil
	})
}

// PollInterval is a pause between two checks of a process.
const PollInterval = 100 * time.Millisecond

const (
	// CommandTimeout bounds one client's command, its own retries included.
	CommandTimeout = 3 * time.Minute
	// ReadyTimeout bounds how long a cluster may take to be ready, on a machine
	// that is busy with other tests.
	ReadyTimeout = time.Minute
	// StopTimeout bounds Ctrl-C.
	StopTimeout = 40 * time.Second
)

// HTTPStatus is the answer's status code, 0 without an answer.
func HTTPStatus(t *testing.T, url string) int {
	t.Helper()
	client := http.Client{Timeout: 5 * time.Second}
	answer, err := requesttest.Read(client.Get(url))
	if err != nil {
		return 0
	}
	return answer.StatusCode
}
