package contents

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/atollregistry/atoll/consensus/util/brief"
)

const (
	// maxConfigBytes is the size of the largest config that is read. Most have a few KiB.
	maxConfigBytes = 1 << 20
	// maxConfigValues bounds the values in it: small ones take many times their size in memory.
	maxConfigValues = 50_000
	// maxPathBytes bounds the path of a wrong value in a message. It has the config's own keys.
	maxPathBytes = 100
)

// Config says how to run an image.
type Config struct {
	Created       string            `json:"created,omitempty" doc:"As the image says."`
	Author        string            `json:"author,omitempty"`
	Entrypoint    []string          `json:"entrypoint,omitempty"`
	Command       []string          `json:"command,omitempty"`
	Environment   []string          `json:"environment,omitempty" doc:"Each is NAME=value."`
	User          string            `json:"user,omitempty"`
	Directory     string            `json:"directory,omitempty" doc:"Where the program starts."`
	Ports         []string          `json:"ports,omitempty" doc:"The ports that the program listens on, such as 80/tcp."`
	Volumes       []string          `json:"volumes,omitempty"`
	StopSignal    string            `json:"stop_signal,omitempty"`
	HealthCommand []string          `json:"health_command,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
}

// Step is a step of an image's build.
type Step struct {
	Command string `json:"command" doc:"What made the layer, or changed the config."`
	Created string `json:"created,omitempty"`
	Comment string `json:"comment,omitempty"`
	// Layer is the number of the layer that it made, from 1; 0 for none.
	Layer int `json:"layer,omitempty" doc:"The number of the layer that it made, from 1. There is none if it changed only the config."`
}

// configJSON is an image's config as the OCI image specification has it.
type configJSON struct {
	platformJSON
	Created string `json:"created"`
	Author  string `json:"author"`
	Config  struct {
		User         string                     `json:"User"`
		ExposedPorts map[string]json.RawMessage `json:"ExposedPorts"`
		Env          []string                   `json:"Env"`
		Entrypoint   []string                   `json:"Entrypoint"`
		Cmd          []string                   `json:"Cmd"`
		Volumes      map[string]json.RawMessage `json:"Volumes"`
		WorkingDir   string                     `json:"WorkingDir"`
		Labels       map[string]string          `json:"Labels"`
		StopSignal   string                     `json:"StopSignal"`
		Healthcheck  struct{ Test []string }    `json:"Healthcheck"`
	} `json:"config"`
	History []struct {
		Created    string `json:"created"`
		CreatedBy  string `json:"created_by"`
		Comment    string `json:"comment"`
		EmptyLayer bool   `json:"empty_layer"`
	} `json:"history"`
}

// parsedConfig is what a config says.
type parsedConfig struct {
	platform platformJSON
	config   *Config
	steps    []Step
}

// parseConfig reads a config, of an image with so many layers. Anybody can push anything as a config. If a part of it has the wrong
// type, the rest counts, and problem says what is wrong.
func parseConfig(content []byte, layers int) (parsed parsedConfig, problem string) {
	if values := bytes.Count(content, []byte(",")); values > maxConfigValues {
		return parsed, fmt.Sprintf("the config has more than %d values, and is not shown", maxConfigValues)
	}
	var c configJSON
	var mistyped *json.UnmarshalTypeError
	if err := json.Unmarshal(content, &c); errors.As(err, &mistyped) {
		problem = fmt.Sprintf("a part of the config is not shown: %s is of the wrong type", brief.Text(mistyped.Field, maxPathBytes, "..."))
	} else if err != nil {
		return parsed, "the config is no JSON: " + err.Error()
	}
	parsed.platform = c.platformJSON
	parsed.config = &Config{
		Created: c.Created, Author: c.Author, Entrypoint: c.Config.Entrypoint, Command: c.Config.Cmd, Environment: c.Config.Env,
		User: c.Config.User, Directory: c.Config.WorkingDir, Ports: slices.Sorted(maps.Keys(c.Config.ExposedPorts)),
		Volumes: slices.Sorted(maps.Keys(c.Config.Volumes)), StopSignal: c.Config.StopSignal, HealthCommand: c.Config.Healthcheck.Test,
		Labels: c.Config.Labels,
	}
	made := 0
	for _, entry := range c.History {
		step := Step{Command: entry.CreatedBy, Created: entry.Created, Comment: entry.Comment}
		if !entry.EmptyLayer {
			made++
			step.Layer = made
		}
		parsed.steps = append(parsed.steps, step)
	}
	if made != layers { // Some tools write a history of some layers only: which, nobody knows.
		for i := range parsed.steps {
			parsed.steps[i].Layer = 0
		}
	}
	return parsed, problem
}
