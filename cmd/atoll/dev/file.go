package dev

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// FileName is the file in the cluster's folder that describes its nodes.
const FileName = "dev.json"

// File is its content. Programs rely on its format.
type File struct {
	// Registry is the balancer's URL.
	Registry string `json:"registry"`
	Nodes    []Node `json:"nodes"`
	Edges    []Edge `json:"edges,omitempty"`
}

// Node describes a node.
type Node struct {
	ID         string `json:"id"`
	PID        int    `json:"pid"`
	Registry   string `json:"registry"`
	Cluster    string `json:"cluster"`
	Operations string `json:"operations"`
	Data       string `json:"data"`
	// Argv starts the node again after it was killed.
	Argv []string `json:"argv"`
}

// Edge describes an edge.
type Edge struct {
	ID string `json:"id"`
	// PID is that of the process which dev has started; absent before that.
	PID        int    `json:"pid,omitempty"`
	Registry   string `json:"registry"`
	Operations string `json:"operations"`
	Data       string `json:"data"`
	// Argv starts the edge again after it was killed.
	Argv []string `json:"argv"`
}

// ReadFile reads the file of the previous start. It is empty for a new folder.
func ReadFile(dir string) (File, error) {
	path := filepath.Join(dir, FileName)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return File{}, nil
	}
	var file File
	if err == nil {
		err = json.Unmarshal(content, &file)
	}
	if err != nil {
		return File{}, fmt.Errorf("read %s: %w", path, err)
	}
	return file, nil
}

// write replaces the file atomically.
func (f File) write(dir string) error {
	path := filepath.Join(dir, FileName)
	content, err := json.MarshalIndent(f, "", "  ")
	if err == nil {
		err = durable.Publish(path, append(content, '\n'), 0o644, os.Rename)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
