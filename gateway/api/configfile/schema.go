package configfile

import "reflect"

type schema = map[string]any

// Schema returns the JSON Schema of a File, for editors.
func Schema() map[string]any {
	s := schemaOf(reflect.TypeFor[File](), nil)
	s["$schema"], s["title"] = "http://json-schema.org/draft-07/schema#", "A file for 'atoll cluster apply'"
	sections := s["properties"].(schema)
	setting := schema{"type": []string{"string", "number", "boolean", "array"}, "items": schema{"type": "string"}}
	sections["settings"].(schema)["additionalProperties"] = setting
	policy := sections["policy"].(schema)
	policy["properties"], policy["required"] = policyKeys(), []string{"rules"}
	return s
}

func schemaOf(t reflect.Type, allowed []string) schema {
	switch t {
	case reflect.TypeFor[Rules]():
		return objectOf(protectionKeys())
	case reflect.TypeFor[Value]():
		return schema{"anyOf": []schema{{"type": []string{"string", "number", "boolean"}}, referenceSchema()}}
	case reflect.TypeFor[Secret]():
		return schema{"anyOf": []schema{{"enum": []string{Hidden}}, referenceSchema()}}
	}
	switch t.Kind() {
	case reflect.Struct:
		s := objectOf(keysSchema(t))
		s["type"] = []string{"object", "null"}
		return s
	case reflect.Map:
		return schema{"type": "object", "additionalProperties": schemaOf(t.Elem(), allowed)}
	case reflect.Slice:
		return listOf(schemaOf(t.Elem(), allowed))
	case reflect.Bool, reflect.Pointer:
		return schema{"type": "boolean"}
	case reflect.Uint64:
		return schema{"type": "integer", "minimum": 0}
	}
	if len(allowed) > 0 {
		return schema{"enum": allowed}
	}
	return schema{"type": []string{"string", "number"}}
}

func keysSchema(t reflect.Type) schema {
	keys := schema{}
	for _, f := range fieldsOf(t) {
		keys[f.key] = described(schemaOf(f.Type, f.allowed()), f.Tag.Get("doc"))
	}
	return keys
}

func referenceSchema() schema {
	s := objectOf(keysSchema(reflect.TypeFor[Value]()))
	s["minProperties"], s["maxProperties"] = 1, 1
	return s
}

func objectOf(keys schema) schema {
	return schema{"type": "object", "properties": keys, "additionalProperties": false}
}

func listOf(entry schema) schema { return schema{"type": "array", "items": entry} }

func described(s schema, description string) schema {
	s["description"] = description
	return s
}

func single(description string) schema {
	return described(schemaOf(reflect.TypeFor[string](), nil), description)
}

func texts(description string, allowed ...string) schema {
	return described(schemaOf(reflect.TypeFor[[]string](), allowed), description)
}

// protectionKeys are what the rules of a project and the policy share. Package policy reads them.
func protectionKeys() schema {
	repositories, tags := texts("Names, or patterns like team/**."), texts("Tags, or patterns like v*.")
	newest := single("How many of the newest tags stay.")
	keep := objectOf(schema{
		"newest": newest, "tags": tags, "labels": texts("Labels whose images stay, as NAME or NAME=VALUE."),
		"newest-of":     described(listOf(objectOf(schema{"tags": tags, "newest": newest})), "The newest of certain tags stay."),
		"pushed-within": single("Tags stay that were pushed within this time, like 30d."),
		"pulled-within": single("Tags stay that were pulled within this time, like 30d."),
		"by-image":      schema{"type": "boolean", "description": "All tags of an image stay if one does, and newest counts images."},
	})
	return schema{
		"immutable": described(listOf(objectOf(schema{"repositories": repositories, "tags": tags})), "Tags that can't be moved or deleted."),
		"retention": described(listOf(objectOf(schema{
			"repositories": repositories, "keep": described(keep, "Which tags stay. The others are deleted."),
			"untagged-after":  single("When images without a tag are deleted, like 7d."),
			"newest-untagged": single("How many of the newest images without a tag stay beyond untagged-after."),
			"expire-by-label": schema{"type": "boolean", "description": "Images can say by a label when they expire."},
		})), "What is deleted automatically."),
		"gates": described(listOf(gateSchema(repositories)), "What an image must pass before it is served."),
	}
}

func gateSchema(repositories schema) schema {
	return objectOf(schema{
		"repositories": repositories, "signed-by": texts("Names of signers."), "attestations": texts("Predicate types that must be attested."),
		"mode": schema{"enum": []string{"report", "enforce"}, "description": "Whether pulls are refused, or only reported. By default enforce."},
		"vulnerabilities": described(objectOf(schema{
			"severity":       schema{"enum": []string{"low", "medium", "high", "critical"}, "description": "The lowest severity that keeps an image out."},
			"fixed":          schema{"type": "boolean", "description": "Only findings count that have a fix."},
			"ignore-unrated": schema{"type": "boolean", "description": "Findings without a severity don't count."},
			"gaps":           schema{"enum": []string{"show", "refuse"}, "description": "Whether any gap keeps an image out. By default show."},
			"statements-by":  texts("The only signers whose OpenVEX statements take findings away."),
		}), "Which findings keep an image out."),
	})
}

func policyKeys() schema {
	keys, repositories := protectionKeys(), texts("Names, or patterns like team/**.")
	keys["rules"] = described(listOf(objectOf(schema{
		"repositories": repositories, "subjects": texts("user:NAME, group:NAME, robot:NAME, authenticated or anonymous."),
		"rights":        texts("What they may do there.", "pull", "push", "delete", "admin", "operate", "report", "bypass-gates"),
		"spare-private": schema{"type": "boolean", "description": "The rule gives nothing in private projects."},

		"outside-projects": schema{"type": "boolean", "description": "The rule gives nothing in any project."},
	})), "Who may do what.")
	keys["quotas"] = described(listOf(objectOf(schema{
		"repositories": repositories, "bytes": single("A size, like 200GiB."), "tags": single("A number of tags."), "warn": single("When to warn, like 85%."),
	})), "Limits of repositories and prefixes.")
	return keys
}
