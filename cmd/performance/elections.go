package main

import (
	"bytes"
	"io"
	"os"
)

// wonMessage is in the log of a node that has won an election.
const wonMessage = "leadership won"

// newElections counts those that nodes have won since the last call.
func (c *cluster) newElections() (won int, err error) {
	for _, n := range c.nodes {
		lines, err := n.newLines()
		if err != nil {
			return 0, err
		}
		won += bytes.Count(lines, []byte(wonMessage))
	}
	return won, nil
}

// newLines returns the whole lines that the node has logged since the last call.
func (n *node) newLines() ([]byte, error) {
	file, err := os.Open(n.log)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if _, err := file.Seek(n.logRead, io.SeekStart); err != nil {
		return nil, err
	}
	lines, err := io.ReadAll(file)
	lines = lines[:bytes.LastIndexByte(lines, '\n')+1]
	n.logRead += int64(len(lines))
	return lines, err
}
