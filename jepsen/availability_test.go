package main

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/nemesis"
)

// faultOf returns a fault between two seconds.
func faultOf(kind, target string, begin, end int) history.Fault {
	return history.Fault{Kind: kind, Target: target, Begin: time.Duration(begin) * time.Second, End: time.Duration(end) * time.Second}
}

// sentAt returns copies of a request, which were sent at some seconds and took as long as its Return says.
func sentAt(request history.Op, seconds ...int) (ops []history.Op) {
	for _, second := range seconds {
		op := request
		op.Call = time.Duration(second) * time.Second
		op.Return += op.Call
		ops = append(ops, op)
	}
	return ops
}

// answered returns a request to n2 that ended with a status after some seconds.
func answered(workload, kind string, status, seconds int) history.Op {
	op := history.Op{Workload: workload, Kind: kind, Node: "n2", Status: status, Outcome: history.Unknown, Return: time.Duration(seconds) * time.Second}
	if status/100 == 2 {
		op.Outcome = history.OK
	}
	return op
}

func TestOutages(t *testing.T) {
	blocked := faultOf("block-port", "n1", 100, 135)
	full := faultOf("full-link", "n2", 100, 135)
	refused := answered("probes", "put", 503, 1)
	unready := refused
	unready.Unready = true
	for _, test := range []struct {
		name   string
		fault  history.Fault
		ops    []history.Op
		outage bool
	}{
		{"refused after the promised time", blocked, sentAt(refused, 118, 115, 116), true},
		{"refused within it", blocked, sentAt(refused, 101, 105, 110, 114), false},
		{"refused now and then", blocked, append(sentAt(refused, 115, 120, 125), sentAt(answered("probes", "put", 201, 1), 117, 122)...), true},
		{"refused twice", blocked, sentAt(refused, 115, 130), false},
		{"refused by the broken node", faultOf("block-port", "n2", 100, 135), sentAt(refused, 115, 120, 125), false},
		{"refused after the fault", blocked, sentAt(answered("probes", "put", 503, 9), 131, 132, 134), false},
		{"one stall of the machine", blocked, sentAt(answered("probes", "put", 503, 12), 116, 116, 117, 118), false},
		{"slow", blocked, sentAt(answered("probes", "put", 201, 7), 115, 120, 125), false},
		{"held until the fault ends", blocked, sentAt(answered("probes", "put", 201, 19), 117, 120, 125), true},
		{"connections break", blocked, sentAt(answered("probes", "layer", 0, 1), 115, 120, 125), true},
		{"other clients are refused", blocked, sentAt(answered("images", "blob", 429, 1), 115, 120, 125), true},
		{"other clients give up", blocked, sentAt(answered("quorumless", "get", 0, 3), 115, 120, 125), false},
		{"other clients ask wrongly", blocked, sentAt(answered("uploads", "patch", 416, 1), 115, 120, 125), false},
		{"a dead node", faultOf("away", "n1", 100, 135), sentAt(refused, 115, 120, 125), true},
		{"no quorum", faultOf("kill-all", "n1,n3", 100, 135), sentAt(refused, 115, 120, 125), false},
		{"refused on a full link", full, sentAt(refused, 101, 103, 105), true},
		{"unready on a full link", full, sentAt(unready, 101, 103, 105), false},
		{"unready beside a full link", faultOf("full-link", "n1", 100, 135), sentAt(unready, 101, 103, 105), true},
		{"refused before the link is full", full, sentAt(refused, 91, 93, 95), false},
		{"slow tags on a full link", full, sentAt(answered("probes", "put", 201, 15), 101, 103, 105), false},
		{"no tags on a full link", full, sentAt(answered("probes", "put", 0, 20), 101, 103, 105), true},
		{"slow blobs on a full link", full, sentAt(answered("probes", "blob", 0, 20), 101, 103, 105), false},
	} {
		r := testRun(t)
		r.judgeAvailability(evidence{ops: test.ops, faults: []history.Fault{test.fault}})
		if r.verdict.Broken() != test.outage {
			t.Errorf("%s: anomalies %v", test.name, r.verdict.Anomalies)
		}
	}
}

func TestUnreadinessIsBounded(t *testing.T) {
	full := faultOf("full-link", "n2", 100, 135)
	unready := answered("probes", "put", 503, 1)
	unready.Unready = true
	for _, test := range []struct {
		name    string
		faults  []history.Fault
		seconds []int
		outage  bool
	}{
		{"back in time", []history.Fault{full}, []int{130, 140, 145, 149}, false},
		{"back too late", []history.Fault{full}, []int{150, 152, 154}, true},
		{"late before the next fault", []history.Fault{full, faultOf("kill", "n2", 160, 165)}, []int{150, 152, 154}, true},
		{"struck again", []history.Fault{full, faultOf("kill", "n2", 148, 155)}, []int{150, 152, 154}, false},
		{"late after a blocked port", []history.Fault{faultOf("block-port", "n2", 100, 135)}, []int{150, 152, 154}, true},
	} {
		served := answered("probes", "put", 201, 1)
		served.Node = "n1"
		r := testRun(t)
		r.judgeAvailability(evidence{ops: append(sentAt(served, 120), sentAt(unready, test.seconds...)...), faults: test.faults})
		if r.verdict.Broken() != test.outage {
			t.Errorf("%s: anomalies %v", test.name, r.verdict.Anomalies)
		}
	}
}

func TestWhenAvailabilityIsPromised(t *testing.T) {
	blocked := faultOf("block-port", "n1", 100, 135)
	for _, test := range []struct {
		name     string
		nodes    int
		faults   []history.Fault
		promised bool
	}{
		{"between two faults", 3, []history.Fault{faultOf("kill", "n3", 90, 97), blocked, faultOf("kill", "n3", 138, 140)}, true},
		{"with a short fault", 5, []history.Fault{blocked, faultOf("wipe", "n3", 99, 103)}, false},
		{"with a fault that never ends", 5, []history.Fault{blocked, faultOf("kill", "n3", 50, 0)}, false},
		{"after one of three lost its data", 3, []history.Fault{blocked, faultOf("wipe", "n3", 90, 97)}, false},
		{"after one of five did", 5, []history.Fault{blocked, faultOf("wipe", "n3", 90, 97)}, true},
	} {
		ops := sentAt(answered("probes", "put", 503, 1), 120)
		got := availability(evidence{ops: ops, faults: test.faults, nodes: test.nodes})
		if len(got) > 0 != test.promised {
			t.Errorf("%s: judged %v", test.name, got)
		}
	}
}

func TestJudgedFaultsExist(t *testing.T) {
	for _, name := range slices.Concat(absences, longAbsences, impairments) {
		if _, err := nemesis.Find(name); err != nil {
			t.Error(err)
		}
	}
}
