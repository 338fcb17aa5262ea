package contents

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// ArtifactModel is what a model says about itself.
type ArtifactModel struct {
	Packaging    string `json:"packaging,omitempty" doc:"ModelPack, Docker, Ollama or KitOps. Absent for plain files."`
	Format       string `json:"format,omitempty" doc:"That of the weights, such as GGUF, Safetensors or ONNX."`
	Architecture string `json:"architecture,omitempty"`
	Parameters   string `json:"parameters,omitempty" doc:"How many it has, such as 8B."`
	Quantization string `json:"quantization,omitempty"`
	License      string `json:"license,omitempty"`
}

// maxModelConfigBytes is the size of the largest config of a model that is read. Docker's have all metadata of a GGUF file.
const maxModelConfigBytes = 256 << 10

// modelJSON has the keys of all conventions, which don't collide.
type modelJSON struct {
	// Config is that of ModelPack or Docker, and Descriptor of ModelPack.
	Config     struct{ Format, Architecture, ParamSize, Parameters, Quantization string }
	Descriptor struct{ Licenses []string }
	// These are Ollama's.
	Format       string `json:"model_format"`
	Family       string `json:"model_family"`
	Parameters   string `json:"model_type"`
	Quantization string `json:"file_type"`
	// Model and Package are from a Kitfile.
	Model   struct{ Format, Framework, License string }
	Package struct{ License string }
}

func (u *unpacker) readModel(ctx context.Context) {
	var formats []string
	for _, layer := range u.manifest.Layers {
		if format := layer.WeightsFormat(); format != "" && !slices.Contains(formats, format) {
			formats = append(formats, format)
		}
	}
	m := &ArtifactModel{Packaging: u.manifest.Packaging(), Format: strings.Join(formats, ", ")}
	if u.Model = m; m.Packaging == "" {
		return
	}
	u.unpack(ctx, "the model's config", u.manifest.Config.Digest, maxModelConfigBytes, func(content []byte) error {
		var said modelJSON
		err := json.Unmarshal(content, &said)
		m.Format = cmp.Or(m.Format, said.Config.Format, said.Format, said.Model.Format, said.Model.Framework)
		m.Architecture = cmp.Or(said.Config.Architecture, said.Family)
		m.Parameters = cmp.Or(said.Config.ParamSize, said.Config.Parameters, said.Parameters)
		m.Quantization = cmp.Or(said.Config.Quantization, said.Quantization)
		m.License = cmp.Or(strings.Join(said.Descriptor.Licenses, ", "), said.Model.License, said.Package.License)
		if _, mistyped := errors.AsType[*json.UnmarshalTypeError](err); mistyped {
			return nil // The other values count.
		}
		return err
	})
}
