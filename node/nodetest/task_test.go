package nodetest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// ask puts a question to the API of a member, and returns the status and the error's code, if any.
func (m *Member) ask(method, path string, into any) (status int, code string) {
	m.cluster.t.Helper()
	response, content, err := m.Do(method, "/api/v1"+path, nil, nil)
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	var refused struct{ Code string }
	if response.StatusCode >= http.StatusBadRequest {
		into = &refused
	}
	if err := json.Unmarshal(content, into); err != nil {
		m.cluster.t.Fatalf("%s %s on %s: %v: %s", method, path, m.Config.Name, err, content)
	}
	return response.StatusCode, refused.Code
}

// A task runs on the node that was asked, and any other tells of it, and ends it.
func TestTasks(t *testing.T) { nettest.Run(t, testTasks) }

func testTasks(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
	if _, err := c.PushBlob("app", Bytes(1, 4<<20), c.Members...); err != nil {
		t.Fatal(err)
	}
	first, second, third := c.Members[0], c.Members[1], c.Members[2]
	begin := func(rate string) string {
		t.Helper()
		var begun tasks.Task
		status, code := first.ask(http.MethodPost, "/tasks/verify?rate="+rate, &begun)
		if status != http.StatusOK || begun.Node != first.Config.Name || begun.State != tasks.TaskRunning {
			t.Fatalf("begun is %+v, %d %s", begun, status, code)
		}
		return begun.ID
	}
	await := func(id, state string) (task tasks.Task) {
		t.Helper()
		c.Eventually(FormTimeout, "the task is "+state, func() error {
			status, code := third.ask(http.MethodGet, "/tasks/"+id, &task)
			if status != http.StatusOK || task.State != state {
				return fmt.Errorf("%d %s: %+v", status, code, task)
			}
			return nil
		})
		return task
	}
	task := await(begin("0"), tasks.TaskDone)
	if task.Blobs != 1 || task.Bytes != 4<<20 || task.Faults != 0 || task.Ended == nil {
		t.Errorf("the task is %+v", task)
	}

	slow := begin("1000") // which would take an hour
	for _, m := range c.Members {
		var list struct {
			Items []tasks.Task
			Next  string
		}
		if m.ask(http.MethodGet, "/tasks?limit=1", &list); len(list.Items) != 1 || list.Items[0].ID != slow || list.Next == "" {
			t.Errorf("%s lists %+v", m.Config.Name, list)
		}
		after := list.Next
		if m.ask(http.MethodGet, "/tasks?after="+url.QueryEscape(after), &list); len(list.Items) != 1 ||
			list.Items[0].State != tasks.TaskDone {
			t.Errorf("%s lists %+v after %s", m.Config.Name, list, after)
		}
	}
	if status, code := second.ask(http.MethodDelete, "/tasks/"+slow, &struct{}{}); status != http.StatusOK {
		t.Errorf("the end of a task on another node: %d %s", status, code)
	}
	await(slow, tasks.TaskCancelled)

	// With its node a task is gone, and everybody says so.
	slow = begin("1000")
	first.Crash()
	if status, code := second.ask(http.MethodGet, "/tasks/"+slow, nil); status != http.StatusServiceUnavailable || code != "node_unavailable" {
		t.Errorf("a task of a dead node: %d %s", status, code)
	}
	first.Start()
	first.WaitReady()
	c.Eventually(FormTimeout, "the node says that the task is gone", func() error {
		if status, code := second.ask(http.MethodGet, "/tasks/"+slow, &struct{}{}); status != http.StatusNotFound || code != "task_unknown" {
			return fmt.Errorf("%d %s", status, code)
		}
		return nil
	})
	if status, code := second.ask(http.MethodGet, "/tasks/n9.nothing", nil); status != http.StatusNotFound || code != "task_unknown" {
		t.Errorf("a task that there never was: %d %s", status, code)
	}
	c.Check()
}

// Any node tells whether another one can be stopped, and has it hand over leadership.
func TestStopCheckOfAnotherNode(t *testing.T) { nettest.Run(t, testStopCheckOfAnotherNode) }

func testStopCheckOfAnotherNode(t *testing.T) {
	c := Start(t, 3)
	leader := c.Leader()
	var others []*Member
	for _, m := range c.Members {
		if m != leader {
			others = append(others, m)
		}
	}
	data, name := others[0].Config.Home(), leader.Config.Name
	c.Eventually(FormTimeout, "the leader can be stopped", func() error {
		check, err := remote.Call(t.Context(), data, cluster.CheckStop, cluster.CheckStopInput{Node: name})
		if err == nil && (!check.Ready || check.Node != name) {
			err = fmt.Errorf("%+v", check)
		}
		return err
	})
	if now := c.Leader(); now == leader {
		t.Errorf("%s still leads", name)
	}
	others[1].Crash()
	check, err := remote.Call(t.Context(), data, cluster.CheckStop, cluster.CheckStopInput{Node: name})
	if err != nil || check.Ready {
		t.Errorf("while another is down: %+v, %v", check, err)
	}
	_, err = remote.Call(t.Context(), data, cluster.CheckStop, cluster.CheckStopInput{Node: others[1].Config.Name})
	wantError(t, err, "does not answer")
	_, err = remote.Call(t.Context(), data, cluster.CheckStop, cluster.CheckStopInput{Node: "n9"})
	wantError(t, err, `no node "n9"`)
	others[1].Start()
	others[1].WaitReady()
	c.Check()
}

// Without logins everybody on this machine operates the cluster, if the node is set so, and no page of another site does.
func TestEverybodyOperates(t *testing.T) { nettest.Run(t, testEverybodyOperates) }

func testEverybodyOperates(t *testing.T) {
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
	m := c.Members[0]
	for _, test := range []struct {
		method, path string
		header       http.Header
		want         int
	}{
		{http.MethodGet, "/api/v1/status", nil, http.StatusOK},
		{http.MethodPost, "/api/v1/scrub", nil, http.StatusOK},
		{http.MethodGet, "/ui/cluster", nil, http.StatusOK},
		{http.MethodPost, "/api/v1/scrub", http.Header{"Sec-Fetch-Site": {"cross-site"}}, http.StatusForbidden},
		{http.MethodPost, "/ui/cluster", http.Header{"Sec-Fetch-Site": {"cross-site"}}, http.StatusForbidden},
		{http.MethodPost, "/api/v1/scrub", http.Header{"Origin": {"http://other.example"}}, http.StatusForbidden},
	} {
		m.wantStatus(test.want, test.method, test.path, nil, test.header)
	}
	closed := m.Config
	closed.Registry.Listen = "0.0.0.0:5000"
	if err := closed.Validate(); err == nil {
		t.Error("everybody operates a cluster that others can reach")
	}
	m.Stop()
	m.Config.Auth.EverybodyOperates = false
	m.Start()
	m.WaitReady()
	m.wantStatus(http.StatusForbidden, http.MethodGet, "/api/v1/status", nil, nil)
	c.Check()
}

// verifyByTask returns what a verification by the API finds, as another node tells it.
func (c *Cluster) verifyByTask() (bad []string) {
	c.t.Helper()
	var task tasks.Task
	c.Members[0].ask(http.MethodPost, "/tasks/verify", &task)
	c.Eventually(settleTimeout, "everything is read", func() error {
		if c.Members[1].ask(http.MethodGet, "/tasks/"+task.ID, &task); task.State != tasks.TaskDone {
			return fmt.Errorf("the task is %+v", task)
		}
		return nil
	})
	var faults struct{ Items []tasks.VerifyFault }
	c.Members[1].ask(http.MethodGet, "/tasks/"+task.ID+"/faults", &faults)
	for _, fault := range faults.Items {
		bad = append(bad, fault.Digest)
	}
	if uint64(len(bad)) != task.Faults {
		c.t.Errorf("the task has %d faults, and lists %v", task.Faults, faults)
	}
	return bad
}

// testTaskPages has a node read everything, and another one show what came of it.
func testTaskPages(v *visitor) {
	v.logIn("root")
	v.want(200, v.open("tasks"), "No tasks")
	v.inspect("tasks-none")
	v.want(200, v.press("[value=verify]"), "Verification started", "verify on n", "root", "none")
	v.inspect("tasks")
	v.want(404, v.open("tasks?of=n1.nothing"), "no such task")
}
