package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// fromHosts matches the packets of other hosts, and not those of clients.
const fromHosts = "iif eth0 ip saddr != " + subnet + "254 "

// filter gives all hosts a rule of nft(8) for the packets that arrive from other hosts. If it drops one, the sender is not told.
func (w *network) filter(ctx context.Context, rule string) error {
	var commands []string
	for i := range w.keepers {
		commands = append(commands, w.inside(i)+"nft 'table ip lab { chain arriving { type filter hook input priority 0; "+fromHosts+rule+"; }; }'")
	}
	return runAll(ctx, commands)
}

// countedBytes adds up what the rule "counter" has seen at all hosts.
func (w *network) countedBytes(ctx context.Context) (sum float64, err error) {
	for i := range w.keepers {
		bytes, err := numberAfter(ctx, " bytes ", w.inside(i)+"nft list table ip lab")
		if err != nil {
			return 0, err
		}
		sum += bytes
	}
	return sum, nil
}

// sentBytes returns what each host has sent over its link.
func (w *network) sentBytes(ctx context.Context) ([]float64, error) {
	var sent []float64
	for i := range w.keepers {
		bytes, err := numberAfter(ctx, "Sent ", w.inside(i)+"tc -s qdisc show dev eth0")
		if err != nil {
			return nil, err
		}
		sent = append(sent, bytes)
	}
	return sent, nil
}

// numberAfter runs a command, and returns the number that follows a label in its output.
func numberAfter(ctx context.Context, label, command string) (number float64, err error) {
	out, err := exec.CommandContext(ctx, "sh", "-c", command).CombinedOutput()
	if err == nil {
		_, rest, _ := strings.Cut(string(out), label)
		_, err = fmt.Sscan(rest, &number)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w: %s", command, err, out)
	}
	return number, nil
}
