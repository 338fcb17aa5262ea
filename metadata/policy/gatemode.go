package policy

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A gate without a mode enforces. Releases before 0.8.0 let it only report, and have stored such texts. So the mode is written into
// every new text, which then means the same to all releases. A stored gate that still has none is undecided, and goes on reporting.

// StoredText returns a stored text of rules with the mode of each gate, so that it means the same wherever it is given again.
func StoredText(text []byte) []byte {
	return writeModes(text, func(int) string { return modeReport })
}

// UndecidedGates returns the numbers, from 1, of the stored gates that only report because their text has no mode.
func UndecidedGates(stored *proto.Policy) (numbers []int) {
	gates := stored.GetGates()
	if !slices.ContainsFunc(gates, func(gate *proto.Gate) bool { return !gate.GetEnforce() }) {
		return nil
	}
	_, nodes := gateNodes(stored.GetText())
	for i, node := range nodes {
		if i < len(gates) && !gates[i].GetEnforce() && lacksMode(node) {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

// settleModes has those gates without a mode report that did so before, and writes the modes into the text of the rules.
func (d Draft) settleModes(rules *proto.Policy) {
	if len(rules.GetGates()) == 0 {
		return
	}
	undecided := map[string]bool{}
	for _, number := range UndecidedGates(d.Stored) {
		undecided[oneLine(gateNode(d.Stored.GetGates()[number-1]))] = true
	}
	rules.Text = writeModes(rules.GetText(), func(index int) string {
		reporting := pb.CloneOf(rules.Gates[index])
		reporting.Enforce = false
		switch {
		case undecided[oneLine(gateNode(reporting))]:
			rules.Gates[index] = reporting
			return ""
		case d.Reported != nil && d.Reported(reporting):
			rules.Gates[index] = reporting
			return modeReport
		}
		return modeEnforce
	})
}

// writeModes gives each gate without a mode the one that modeOf returns for its index, unless that is empty.
func writeModes(text []byte, modeOf func(index int) string) []byte {
	root, gates := gateNodes(text)
	lines := strings.SplitAfter(string(text), "\n")
	changed := false
	for index, gate := range slices.Backward(gates) { // An insertion moves only what follows it.
		if !lacksMode(gate) {
			continue
		}
		if mode := modeOf(index); mode != "" {
			insertMode(lines, gate, mode)
			gate.Content = slices.Insert(gate.Content, 0, textNode(keyMode, 0), textNode(mode, 0))
			changed = true
		}
	}
	if !changed {
		return text
	}
	written := []byte(strings.Join(lines, ""))
	if again, _ := gateNodes(written); again != nil && oneLine(again) == oneLine(root) {
		return written
	}
	return marshal(root) // The text has a rare layout, which matters less than its modes.
}

// insertMode writes the mode before the first key of a gate, and leaves the layout and the comments of the lines as they are.
func insertMode(lines []string, gate *yaml.Node, mode string) {
	first := gate.Content[0]
	if first.Line > len(lines) {
		return
	}
	line := []rune(lines[first.Line-1])
	column := min(first.Column-1, len(line))
	separator := ", "
	if gate.Style&yaml.FlowStyle == 0 {
		separator = "\n" + strings.Repeat(" ", column)
	}
	lines[first.Line-1] = string(line[:column]) + keyMode + ": " + mode + separator + string(line[column:])
}

// gateNodes returns the root of a text of rules, and its gates. A text that is not valid has neither.
func gateNodes(text []byte) (root *yaml.Node, gates []*yaml.Node) {
	root, err := parseYAML(text)
	if err != nil {
		return nil, nil
	}
	if list := valueOf(root, keyGates); list != nil {
		gates = list.Content
	}
	return root, gates
}

func lacksMode(gate *yaml.Node) bool {
	return gate.Kind == yaml.MappingNode && len(gate.Content) > 0 && valueOf(gate, keyMode) == nil
}

// valueOf returns nil if a mapping lacks the key.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if len(pair) == 2 && pair[0].Value == key {
			return pair[1]
		}
	}
	return nil
}
